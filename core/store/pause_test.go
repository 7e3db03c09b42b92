package store

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestPauseWaitsForTransactionsAndDelaysNewOnes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Open(t.Context(), filepath.Join(t.TempDir(), "ace", "store.db"), suite.NewSeed())
		mustSucceed(t, err)
		defer s.Close()
		start := time.Now()
		go s.Update(t.Context(), func(*Tx) error {
			time.Sleep(time.Second)
			return nil
		})
		synctest.Wait()
		resume := s.Pause(t.Context())
		if got := time.Since(start); got != time.Second {
			t.Errorf("Pause returned after %s", got)
		}
		time.AfterFunc(time.Minute, resume)
		mustSucceed(t, s.View(t.Context(), func(*Tx) error { return nil }))
		if got := time.Since(start); got != time.Minute+time.Second {
			t.Errorf("the next transaction ran after %s", got)
		}
	})
}
