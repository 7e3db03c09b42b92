package sched

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A key runs one job at first and after a failure, and Width jobs after a success.
func TestWidthAndBacklog(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error][]time.Duration{nil: {0, 1, 1, 1, 2}, errors.New("failed"): {0, 1, 2, 3, 4}} {
		synctest.Test(t, func(t *testing.T) {
			q := New(Config{Slots: 1, Width: 3, Backlog: 4})
			start, began := time.Now(), make([]time.Duration, 5)
			for i := range 6 {
				accepted := q.Submit("key", func() error {
					began[i] = time.Since(start) / time.Second
					time.Sleep(time.Second)
					return failure
				})
				if accepted != (i < 5) {
					t.Errorf("job %d: accepted %t", i, accepted)
				}
			}
			if q.Wait(); !slices.Equal(began, want) {
				t.Errorf("jobs started at %d s, want %d", began, want)
			}
		})
	}
}

// Under a random load, each job runs once and in its key's order, within the limits.
func TestRandomLoad(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			slots := 1 + random.IntN(3)
			q := New(Config{Slots: slots})
			var mu sync.Mutex
			running, ran, submitted := map[string]bool{}, map[string]int{}, map[string]int{}
			for range 100 {
				key, takes := fmt.Sprint(random.IntN(8)), time.Duration(random.IntN(3000))*time.Millisecond
				n := submitted[key]
				submitted[key]++
				q.Submit(key, func() error {
					mu.Lock()
					if running[key] || ran[key] != n || len(running) >= slots {
						t.Errorf("seed %d: job %d of key %s starts after %d, beside %v", seed, n, key, ran[key], running)
					}
					running[key] = true
					mu.Unlock()
					time.Sleep(takes)
					mu.Lock()
					defer mu.Unlock()
					delete(running, key)
					ran[key]++
					return nil
				})
				time.Sleep(time.Duration(random.IntN(1000)) * time.Millisecond)
			}
			if q.Wait(); fmt.Sprint(ran) != fmt.Sprint(submitted) || len(q.keys)+q.active != 0 {
				t.Errorf("seed %d: ran %v of %v", seed, ran, submitted)
			}
		})
	}
}
