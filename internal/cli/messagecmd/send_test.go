package messagecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestStateAfterWaitIsTextWithAWarning(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := batchPair(t)
	p.Listen(nil)
	if r := sendInput(p, "", "bob", "--wait", "relayed"); !strings.HasPrefix(r.Out, "delivered ") || !strings.Contains(r.Err, "write --wait=relayed") {
		t.Errorf("%+v", r)
	}
}

func TestSendWithoutAPermitNamesTheNextStep(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := batchPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev")
	p.Says(apperr.ExitNotAllowed, "ace --as carol connect "+p.Bob, "--as", "carol", "send", p.Bob, "hello")
	p.Must("--as", "carol", "connect", p.Bob)
	p.Says(apperr.ExitNotAllowed, "ace --as carol wait contact "+p.Bob, "--as", "carol", "send", p.Bob, "hello")
}

// A listener can claim a message just before the command that queued it does.
func TestFirstAttemptWaitsForAnotherClaim(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	p.Env["ACE_CONFIG"] = p.Write("ask.toml", `policy.rules = [{ do = "ask" }]`)
	id := p.Send("hello")
	p.InStore("alice", func(tx *store.Tx) error { return tx.SetClaim(id, time.Now().Unix()+2) })
	if r := p.Try("--as", "alice", "outbox", "approve", id, "--jq", ".state"); r.Out != "relayed\n" || r.Err != "" {
		t.Errorf("%+v", r)
	}
}
