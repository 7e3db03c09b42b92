package messagecmd

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestShareOmitsPostsWithADeadline(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Env["ACE_AS"] = "alice"
	p.Must("send", "team", "hello")
	p.Says(apperr.ExitOK, "valid until", "send", "team", "restart it", "--valid-for", "10m")
	p.Must("--as", "bob", "send", "team", "stop it", "--valid-for", "10m")
	p.Must("pull")

	counts := p.Must("room", "share", "team", "eve", "--last", "5", "--yes", "--jq", ".posts, .left_out")
	if counts != "1\n2" {
		t.Errorf("the numbers of shared and omitted posts are %q", counts)
	}
}

func TestRepeatedRequestCannotGainADeadline(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"

	p.Must("send", p.Bob, "restart it", "--request-id", "r")
	p.Says(apperr.ExitOK, "has no deadline", "send", p.Bob, "restart it", "--request-id", "r", "--valid-for", "10m")
}

func TestAdviceAfterADeadline(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	ask := p.Write("ask.toml", "policy.rules = [{do = 'ask'}]")
	held := p.Must("--config", ask, "send", p.Bob, "stop it", "--valid-for", "1m", "--jq", ".message_id")
	p.Must("send", p.Bob, "restart it", "--valid-for", "1m")

	phrase := "--backup-passphrase-file=" + p.Write("phrase", "a backup phrase")
	backup := filepath.Join(t.TempDir(), "backup")
	p.Must("identity", "backup", "create", "-o", backup, "--include", "store", phrase)

	p.Ahead.Store(120)
	p.Says(apperr.ExitPermanent, "send a new message", "outbox", "approve", held)

	home := "--home=" + filepath.Join(t.TempDir(), "home")
	p.Must(home, "identity", "backup", "restore", backup, "--yes", phrase)
	p.Says(apperr.ExitOK, "may or may not have arrived", home, "pull")
}
