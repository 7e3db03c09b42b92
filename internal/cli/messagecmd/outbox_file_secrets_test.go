package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestApprovalNamesEverySecretOfAFile(t *testing.T) {
	t.Parallel()
	const token = "ghp_" + "aB3dE5gH7jK9mN1pQ2sT4vW6yZ8cF0iL3oR5"
	const inFile = "a GitHub token in line 1 of the file\na GitHub token in line 2 of the file"
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	p.Env["ACE_SENDER"] = "agent"
	log := p.Write("log.txt", token+"\n"+token)

	for _, c := range []struct{ policy, caption, want string }{
		{"policy.rules = [{do = 'ask'}]", "the log", inFile},
		{"policy.secrets = 'ask'", "the log", inFile},
		{"policy.secrets = 'ask'", token, "a GitHub token in line 1 of the caption\n" + inFile},
	} {
		p.Env["ACE_CONFIG"] = p.Write("policy.toml", c.policy)
		held := p.Must("send", p.Bob, c.caption, "--file", log, "--jq", ".message_id")
		if got := p.Must("outbox", "show", held, "--jq", ".secrets[]"); got != c.want {
			t.Errorf("with %s, the secrets are %q, want %q", c.policy, got, c.want)
		}
	}

	large := p.Write("large.txt", token+strings.Repeat(" ", 8<<20))
	held := p.Must("send", p.Bob, "--file", large, "--jq", ".message_id")
	p.Says(apperr.ExitOK, "may have more secrets", "outbox", "show", held)
}
