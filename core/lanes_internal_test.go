package core

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// served returns when each of three peers was begun with, two at a time and few
// beside, of whom the first two take as many steps of the given length.
func served(t *testing.T, steps int, each time.Duration, beside int) (began [3]time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		e := &Endpoint{config: Config{PeersAtOnce: 2}, aside: make(chan struct{}, beside)}
		start := time.Now()
		var mu sync.Mutex
		wait := e.eachPeer(t.Context(), []string{"0", "1", "2"}, func(_ context.Context, peer string, step func()) error {
			mu.Lock()
			began[peer[0]-'0'] = time.Since(start)
			mu.Unlock()
			if peer == "2" {
				return nil
			}
			for range steps {
				time.Sleep(each)
				step()
			}
			return nil
		})
		if err := wait(); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took != time.Duration(steps)*each {
			t.Errorf("all took %s", took)
		}
		if len(e.aside) != 0 {
			t.Errorf("%d are beside the lanes at the end", len(e.aside))
		}
	})
	return began
}

// TestLanes: a peer has his lane while something is done for him, and a second when
// nothing is, if there is room beside.
func TestLanes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		steps  int
		each   time.Duration
		beside int
		third  time.Duration
	}{
		"many quick steps":         {20, patience / 2, 8, 10 * patience},
		"one that takes long":      {1, 30 * patience, 8, patience},
		"a second that takes long": {2, 10 * patience, 8, patience},
		"no room beside":           {1, 30 * patience, 0, 30 * patience},
	} {
		t.Run(name, func(t *testing.T) {
			if began := served(t, c.steps, c.each, c.beside); began != [3]time.Duration{0, 0, c.third} {
				t.Errorf("begun with at %v", began)
			}
		})
	}
}
