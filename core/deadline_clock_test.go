package core

import (
	"net/http"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

func TestRelayMovesTheDeadlineClockByAtMostFiveMinutes(t *testing.T) {
	const now = 1_800_000_000
	refusal := &fault.Error{Code: fault.RelayRejected, Status: http.StatusUnauthorized, Remote: "stale_timestamp"}

	for offset, want := range map[int64]int64{-86400: -300, -120: -120, 0: 0, 120: 120, 86400: 300} {
		e := &Endpoint{config: Config{Clock: func() int64 { return now }}}
		e.noteRelayDate(time.Unix(now+offset, 0), 0, refusal)

		if got := e.DeadlineClock() - now; got != want {
			t.Errorf("a relay that is %d s ahead moves the clock by %d s, want %d", offset, got, want)
		}
	}
}
