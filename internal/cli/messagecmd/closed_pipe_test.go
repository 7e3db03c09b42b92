package messagecmd_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestAClosedPipeIsNoFailureOfATarget(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	first, second := p.Send("one"), p.Send("two")
	for _, targets := range [][]string{{"--all"}, {first, second}} {
		var stderr strings.Builder
		o := p.IO("")
		o.Out, o.Err = closedPipe{}, &stderr
		status := clitest.Run(t.Context(), append([]string{"--as", "alice", "outbox", "retry"}, targets...), o)
		if status != apperr.ExitOK || stderr.Len() > 0 {
			t.Errorf("retry %v: status %d, with %q", targets, status, stderr.String())
		}
	}
}
