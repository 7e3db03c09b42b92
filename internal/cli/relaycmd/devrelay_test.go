package relaycmd

import (
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// The line behind "ace relay serve --dev &" begins before that relay is there.
func TestDevRelayIsAwaited(t *testing.T) {
	s := clitest.NewStage(t)
	next := &clitest.Stage{Env: maps.Clone(s.Env)}
	a := command.NewInvocation(next.IO(""))
	var found string
	var err error
	var search sync.WaitGroup
	search.Go(func() { found, err = a.DevRelays().Await(clitest.Timeout) })
	ready := s.Relay()
	if search.Wait(); err != nil || !strings.Contains(ready, `"url":"`+found+`"`) {
		t.Errorf("found %q, want that of %s: %v", found, ready, err)
	}
}
