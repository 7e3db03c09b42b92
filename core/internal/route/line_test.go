package route

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// The bytes in flight follow the speed of the line, and a small request never waits.
func TestLineLimitsLargeRequests(t *testing.T) {
	t.Parallel()
	const part = 1 << 20
	for name, c := range map[string]struct {
		measured     time.Duration // for one part
		relays, want int
	}{
		"a slow line":              {time.Minute, 1, 1},
		"a slow line, many relays": {time.Minute, 10, minRelays},
		"a part a second":          {time.Second, 1, 4},
		"a fast line":              {time.Millisecond, 1, 10},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := newLine()
				post := func(relay string, size int, during func()) {
					release, err := l.acquire(t.Context(), relay, size)
					if err != nil {
						t.Error(err)
						return
					}
					during()
					release(true)
				}
				post("0", part, func() { time.Sleep(c.measured) })
				started, end := make(chan bool, 10), make(chan bool)
				var uploads sync.WaitGroup
				for i := range cap(started) {
					uploads.Go(func() { post(fmt.Sprint(i%c.relays), part, func() { started <- true; <-end }) })
				}
				synctest.Wait()
				if len(started) != c.want {
					t.Errorf("%d parts are in flight, want %d", len(started), c.want)
				}
				post("0", smallRequest, func() { close(end) })
				uploads.Wait()
			})
		})
	}
}
