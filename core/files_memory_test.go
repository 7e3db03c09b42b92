package core_test

import (
	"bytes"
	"context"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A listener that has fallen behind holds two pages of packets, and no decoded copies of
// the parts that it has stored. The test is not parallel, because it measures the heap.
func TestListenerThatFallsBehindHoldsTwoPages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, open())
		for _, a := range []*agent{alice, bob} {
			a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
			a.publish(false)
		}
		befriend(alice, bob)
		var peak atomic.Int64
		bob.reopen(func(c *core.Config) {
			c.Transport = intercepted(func(q *http.Request) error {
				if strings.HasPrefix(q.URL.Path, "/v1/send") { // the receipts of a page
					time.Sleep(time.Millisecond) // the stream reads as far as it may
					peak.Store(max(peak.Load(), liveHeap()))
				}
				return nil
			})
		})
		p := &filePair{t: t, relay: r, alice: alice, bob: bob}
		p.queue(bytes.Repeat([]byte{1}, 18*filepart.Size))
		before := liveHeap()
		listening, stop := context.WithCancel(t.Context())
		defer stop()
		p.must(bob.Listen(listening, func(e core.Event) {
			switch e.Kind {
			case core.EventConnection:
				p.must(alice.SendFiles(t.Context()))
			case core.EventMessage:
				stop()
			}
		}))
		if held := (peak.Load() - before) >> 20; held > 30 {
			t.Errorf("the listener and its relay held %d MiB", held)
		}
	})
}
