package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/apperr"
)

func TestStateAfterWaitIsTextWithAWarning(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	p.Listen(nil)
	if r := sendInput(p, "", "bob", "--wait", "relayed"); !strings.HasPrefix(r.Out, "delivered ") || !strings.Contains(r.Err, "write --wait=relayed") {
		t.Errorf("%+v", r)
	}
}

func TestSendWithoutAPermitNamesTheNextStep(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev")
	p.Says(apperr.ExitNotAllowed, "ace connect "+p.Bob, "--as", "carol", "send", p.Bob, "hello")
	p.Must("--as", "carol", "connect", p.Bob)
	p.Says(apperr.ExitNotAllowed, "ace wait contact "+p.Bob, "--as", "carol", "send", p.Bob, "hello")
}
