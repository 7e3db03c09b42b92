package cli

import (
	"maps"
	"strings"
	"sync"
	"testing"
)

// The line behind "ace relay serve --dev &" begins before that relay is there.
func TestDevRelayIsAwaited(t *testing.T) {
	s := newStage(t)
	next := &stage{env: maps.Clone(s.env)}
	a := newInvocation(next.io(""))
	var found string
	var err error
	var search sync.WaitGroup
	search.Go(func() { found, err = a.awaitDevRelay(patience) })
	ready := s.relay()
	if search.Wait(); err != nil || !strings.Contains(ready, `"url":"`+found+`"`) {
		t.Errorf("found %q, want that of %s: %v", found, ready, err)
	}
}
