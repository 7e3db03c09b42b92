package mcp

import (
	"strings"
	"testing"
	"time"
)

func TestWhichSessionsRun(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(seconds), 0) }
	first, second := strings.Repeat("a", 32), strings.Repeat("b", 32)
	for name, c := range map[string]struct {
		working     bool // the last request of the first ends at 100
		begins, now int  // of the second
		want        bool
	}{
		"reconnecting":                  {false, 50, 109, true},
		"killed while its hook waited":  {false, 50, 110, false},
		"working in another window":     {true, 50, 399, true},
		"silent for five minutes":       {true, 50, 400, false},
		"started at the same time":      {true, 101, 109, true},
		"replaced while it was working": {true, 101, 110, false},
	} {
		h := newHookSessions(at(0))
		if allWait := h.leave(h.enter(first, at(1)), c.working, at(100)); allWait == c.working {
			t.Errorf("%s: all hooks wait: %v", name, allWait)
		}
		if got := h.othersOf(h.enter(second, at(c.begins)), at(c.now)).runs(first); got != c.want {
			t.Errorf("%s: the first runs: %v", name, got)
		}
		if got := h.enter(LatestSession, at(c.now)); got != second {
			t.Errorf("%s: the latest session is %q", name, got)
		}
	}
}
