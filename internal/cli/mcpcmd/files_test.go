package mcpcmd_test

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFilesStayInsideTheFolder(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	clitest.Must(t, os.MkdirAll(p.Path("shared/in"), 0o700))
	p.Write("shared/report.pdf", "\x00\xff content")
	p.Write("shared/.env", "hidden")
	clitest.Must(t, os.Symlink(p.Write("outside", "private"), p.Path("shared/link")))
	clitest.Must(t, os.Symlink("..", p.Path("shared/up")))
	clitest.Must(t, syscall.Mkfifo(p.Path("shared/pipe"), 0o600))
	alice, bob := stdioAgent(p, "alice", "--files", p.Path("shared"), "--allow-admission"), stdioAgent(p, "bob", "--files", p.Path("shared"))
	alice.call("ace_identity", nil, "filesFolder", p.Path("shared"))

	send := func(path string) object { return object{"action": "send", "peer": p.Bob, "path": path} }
	for path, code := range map[string]string{
		"../outside": "not_permitted", p.Path("outside"): "not_permitted", ".env": "not_permitted",
		"link": "invalid_argument", "up/outside": "invalid_argument", "pipe": "invalid_argument", "in": "invalid_argument", "missing": "invalid_argument",
	} {
		alice.refused("ace_files", send(path), code, path)
	}
	alice.refused("ace_send", object{"to": p.Bob, "type": "file", "body": object{}}, "invalid_argument", "ace_files")
	request := with(with(send("report.pdf"), "idempotencyKey", "k"), "waitSeconds", 55)
	id := alice.call("ace_files", request, "state", "delivered").at("messageId")
	alice.call("ace_files", request, "messageId", id)
	bob.call("ace_inbox", nil, "messages.#", "1", "messages.0.body.name", "report.pdf")

	save := func(path string) object { return object{"action": "save", "messageId": id, "path": path} }
	bob.refused("ace_files", save(""), "invalid_argument", "already exists")
	bob.refused("ace_files", save("link"), "invalid_argument", "already exists")
	bob.refused("ace_files", save("up/escaped"), "invalid_argument", "must stay inside")
	bob.refused("ace_files", save("../escaped"), "not_permitted", "outside")
	bob.call("ace_files", save("in"), "path", p.Path("shared/in/report.pdf"))
	left, err := os.ReadDir(p.Path("shared/in"))
	if clitest.Must(t, err); len(left) != 1 || p.File("shared/in/report.pdf") != "\x00\xff content" || p.File("outside") != "private" || p.File("escaped") != "" {
		t.Errorf("the folder has %v, and the saved file %q", left, p.File("shared/in/report.pdf"))
	}
}

func TestFilesNeedTheOwnersConsent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	clitest.Must(t, os.Mkdir(p.Path("shared"), 0o700))
	p.Says(apperr.ExitUsage, "holds keys or settings", "--as", "bob", "mcp", "--files", p.Dir)
	p.Says(apperr.ExitUsage, "not a folder", "--as", "bob", "mcp", "config", "--files", p.Path("missing"))
	p.Says(apperr.ExitOK, p.Path("shared"), "--as", "bob", "mcp", "config", "--files", p.Path("shared"))
	alice := stdioAgent(p, "alice")
	if list := alice.offered(); strings.Contains(list, "ace_files") || strings.Contains(alice.call("ace_identity", nil).at("profiles"), "file:part") {
		t.Errorf("files or their parts are offered: %s", list)
	}
	alice.refused("ace_send", object{"to": p.Bob, "type": "file", "body": object{}}, "not_permitted", "--files")

	id := p.Must("--as", "alice", "send", p.Bob, "--file", p.Write("note", "withheld"), "--jq", ".message_id")
	bob := stdioAgent(p, "bob", "--files", p.Path("shared"), "--config", p.Write("deny.toml", `policy.rules = [{ direction = "in", do = "deny" }]`))
	p.Must("--as", "alice", "wait", "receipt", id)
	const unknown = "00000000-0000-4000-8000-000000000000"
	withheld, failed := bob.try("ace_files", object{"action": "save", "messageId": id})
	absent, _ := bob.try("ace_files", object{"action": "save", "messageId": unknown})
	if !failed || strings.ReplaceAll(withheld.at("error"), id, unknown) != absent.at("error") {
		t.Errorf("a withheld file gives %v, and an unknown ID %v", withheld.value, absent.value)
	}
}
