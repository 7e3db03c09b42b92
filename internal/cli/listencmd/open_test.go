package listencmd

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// --timeout also limits the wait for the passphrase source.
func TestListenTimeoutWithoutAPassphrase(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	p.Must("init", "--yes", "--no-publish", "--relay", "https://relay.example", "--passphrase-file", p.Write("pass", "tuba yacht\n"))
	l := p.Launch(nil, "ace", "listen", "--json", "--forever", "--timeout", "50ms", "--passphrase-command", "false")
	l.Ends(apperr.ExitDeadline)
	l.Prints(`"event":"error".*passphrase`)
}
