package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestOwnerSeesWhatHappenedSinceTheHold(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, to := range map[string]string{"post": "team", "message": "team/bob"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := clitest.NewRoom(t)
			p.Env["ACE_AS"] = "bob"
			p.Must("--as", "alice", "send", to, "which port?")
			p.Must("pull")
			question := p.Must("inbox", "list", "--jq", ".[0].message_id")
			ask := p.Write("ask.toml", "policy.rules = [{do = 'ask'}]")
			held := p.Must("--config", ask, "reply", question, "8080", "--jq", ".message_id")
			p.Must("--config", ask, "reply", question, "a held answer does not count")
			if shown := p.Must("outbox", "show", held); strings.Contains(shown, "warning") {
				t.Errorf("a new hold has a warning:\n%s", shown)
			}

			p.Must("reply", question, "port 9090")
			p.Must("--as", "alice", "send", to, "never mind")
			p.Must("pull")
			p.Ahead.Store(2*86400 + 60)
			for _, fact := range []string{"written 2 d ago", "is overdue", "which port?", "you: port 9090", "never mind"} {
				p.Says(apperr.ExitOK, fact, "outbox", "show", held)
			}

			p.Ahead.Store(0)
			p.Says(apperr.ExitOK, "already answered", "outbox", "approve", held)
		})
	}
}

func TestCorrectionIsCheckedForSecrets(t *testing.T) {
	t.Parallel()
	const random = "aB3dE5gH7jK9mN1pQ2sT4vW6yZ8cF0iL3oR5"
	const github, npm = "ghp_" + random, "npm_" + random
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	p.Env["ACE_CONFIG"] = p.Write("secrets.toml", "policy.secrets = 'ask'")
	p.Env["ACE_SENDER"] = "agent"
	held := p.Must("send", p.Bob, github+" "+github+"\n"+strings.Repeat(npm+"\n", 21), "--jq", ".message_id")
	delete(p.Env, "ACE_SENDER")

	const want = "a GitHub token in line 1 of the text\nan npm token in line 2 of the text\n3 more secrets"
	if got := p.Must("outbox", "show", held, "--jq", ".secrets[1,2,-1]"); got != want {
		t.Errorf("the secrets are %q", got)
	}

	r := p.Try("outbox", "approve", held, "--text", npm)
	if r.Status != apperr.ExitOK || !strings.Contains(r.Err, "contains an npm token") || strings.Contains(r.Err, "GitHub") {
		t.Errorf("a script gets %+v", r)
	}
}
