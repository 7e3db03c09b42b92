package store

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/sys/lockname"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// openAndAudit opens and closes a store, and reports whether it recorded a loss.
func openAndAudit(t *testing.T, path string) (lost bool, err error) {
	s, err := Open(t.Context(), path, suite.NewSeed())
	if err != nil {
		return false, err
	}
	lost, err = s.AuditLoss(t.Context(), 100)
	return lost, errors.Join(err, s.Close())
}

func TestLostStoreIsDetected(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	empty := func(path string) error { return os.Truncate(path, 0) }
	unmarked := func(path string) error { return os.Remove(markerPath(path)) }
	received := func(path string) error { return os.WriteFile(path+lockname.Receive, nil, 0o600) }
	type steps = []func(string) error
	for name, c := range map[string]struct {
		steps         steps
		refused, lost bool
	}{
		"intact":                   {},
		"emptied":                  {steps: steps{empty}, refused: true},
		"one byte":                 {steps: steps{func(path string) error { return os.Truncate(path, 1) }}, refused: true},
		"removed":                  {steps: steps{os.Remove}, lost: true},
		"crash in first creation":  {steps: steps{empty, unmarked}},
		"crash in second creation": {steps: steps{empty, func(path string) error { return writeMarker(path, markerLost) }}, lost: true},
		"earlier release":          {steps: steps{unmarked, received}},
		"earlier release, emptied": {steps: steps{unmarked, received, empty}, refused: true},
		"earlier release, removed": {steps: steps{unmarked, received, os.Remove}, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "ace", "store.db")
			if lost, err := openAndAudit(t, path); lost || err != nil {
				t.Fatalf("new store: lost %t, %v", lost, err)
			}
			for _, step := range c.steps {
				if err := step(path); err != nil {
					t.Fatal(err)
				}
			}
			for _, wantLost := range []bool{c.lost, false} {
				lost, err := openAndAudit(t, path)
				if lost != wantLost || errors.Is(err, ErrEmptied) != c.refused || err != nil && !c.refused {
					t.Errorf("lost %t, %v", lost, err)
				}
			}
		})
	}
}

// The empty file that one process has just created must not look emptied to another.
func TestRemovedStoreOpenedConcurrently(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "ace", "store.db")
	if _, err := openAndAudit(t, path); errors.Join(err, os.Remove(path)) != nil {
		t.Fatal(err)
	}
	var reports atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			lost, err := openAndAudit(t, path)
			if errors.Is(err, ErrEmptied) {
				t.Error(err)
			}
			if lost {
				reports.Add(1)
			}
		})
	}
	wg.Wait()
	if n := reports.Load(); n != 1 {
		t.Errorf("the loss was reported %d times", n)
	}
}
