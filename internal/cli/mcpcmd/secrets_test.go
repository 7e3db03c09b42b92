package mcpcmd_test

import (
	"archive/tar"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/feature/handler"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// writeSecrets puts one secret of each kind into the folder shared, under names that do not
// reveal them. It returns what ace says about each name.
func writeSecrets(t *testing.T, p *clitest.Pair) map[string]string {
	clitest.Must(t, os.Mkdir(p.Path("shared"), 0o700))
	const identity = ".local/share/ace/identities/alice/"
	recovery, _ := filepath.Glob(p.Path(".config/ace-recovery/*"))
	clitest.Must(t, os.Link(recovery[0], p.Path("shared/a")))
	p.Write("shared/b", p.File(identity+"root.key"))
	p.Write("shared/c", p.File(identity+"agent.key"))
	p.Must("identity", "export", "alice", "--secret", "--yes", "-o", p.Path("shared/d"))
	p.Must("identity", "backup", "create", "--as", "alice", "-o", p.Path("shared/e"), "--backup-passphrase-file", p.Write("backup-passphrase", "correct horse battery staple"))
	p.Write("shared/f", p.File(identity+"store.db"))
	p.Must("relay", "backup", "--data", p.Path("relay"), "-o", p.Path("shared/g"))
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	clitest.Must(t, err)
	selfSigned, _ := x509.MarshalPKCS8PrivateKey(key)
	acme, _ := x509.MarshalECPrivateKey(key)
	p.Write("shared/h", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: selfSigned})))
	p.Write("shared/i", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: acme})))
	p.Write("shared/j", handler.NewSecret())
	p.Write("shared/k", `{"Authorization":"Bearer `+p.Must("--as", "alice", "token", "create", "other")+`"}`)
	p.Write("shared/l", relayapi.NewRegistrationCode("https://relay.example").Text())
	p.Must("config", "set", "identities.bob.passphrase.file", p.Write("passphrase", "open sesame\n"))
	p.Write("shared/m", "open sesame")
	segments, _ := filepath.Glob(p.Path("relay/packets-*.log"))
	segment, err := os.ReadFile(segments[0])
	clitest.Must(t, err)
	p.Write("shared/n", string(segment))
	return map[string]string{
		"n": "a relay's store or backup",
		"a": "a recovery key", "b": "an identity's secret key", "c": "an identity's secret key", "d": "an identity's exported keys",
		"e": "an identity backup", "f": "an identity's store", "g": "a relay's store or backup", "h": "a private TLS key",
		"i": "a private TLS key", "j": "a webhook secret", "k": "an API token", "l": "a registration code", "m": "a passphrase",
	}
}

func TestNoPathSendsASecretUnconfirmed(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	question := p.Must("--as", "bob", "send", p.Must("identity", "show", "alice", "--jq", ".ace_id"), "your key?", "--jq", ".message_id")
	p.Must("--as", "alice", "pull")
	secrets := writeSecrets(t, p)
	outbox := func() string { return p.Must("--as", "alice", "outbox", "list", "--jq", "length") }
	before := outbox()
	api, agent := serveAPI(p, "alice"), stdioAgent(p, "alice", "--files", p.Path("shared"), "--yes")
	refused := func(status int, kind, input string, args ...string) {
		t.Helper()
		var out strings.Builder
		streams := p.IO(input)
		streams.Out, streams.Err = &out, &out
		if got := clitest.Run(t.Context(), append([]string{"--as", "alice"}, args...), streams); got != status || !strings.Contains(out.String(), "contains "+kind) {
			t.Errorf("%v: status %d, want %d and %q: %s", args, got, status, kind, &out)
		}
	}
	for name, kind := range secrets {
		content := p.File("shared/" + name)
		refused(apperr.ExitDeclined, kind, "", "send", p.Bob, "--file", p.Path("shared/"+name), "--name", "notes.txt")
		refused(apperr.ExitDeclined, kind, content, "send", "--to", p.Bob, "--file", "-")
		agent.refused("ace_files", object{"action": "send", "peer": p.Bob, "path": name}, "not_permitted", kind)
		api.expect(403, "Failure", "POST", "/v1/files?name=notes.txt&to="+p.Bob, content)
	}

	key, kind := p.File("shared/a"), secrets["a"]
	body, _ := json.Marshal(object{"message": key})
	line, _ := json.Marshal(object{"to": p.Bob, "text": key})
	clitest.Must(t, os.Symlink("shared/a", p.Path("link")))
	for _, c := range []struct {
		input string
		args  []string
	}{
		{"", []string{"send", p.Bob, "--file", p.Write("plain", "harmless"), "--file", p.Path("link")}},
		{strings.Repeat("\x00", 1<<20) + key, []string{"send", p.Bob, "--file", "-"}},
		{key, []string{"send", p.Bob, "--file", p.Path("plain"), "-"}},
		{key, []string{"send", p.Bob}},
		{key, []string{"send", "--to", p.Bob}},
		{key, []string{"send", p.Bob, "--lines"}},
		{string(line), []string{"send", "--batch", "-"}},
		{string(body), []string{"send", p.Bob, "--body-file", "-"}},
		{"", []string{"send", p.Bob, "--set-file", "message=" + p.Path("link")}},
		{key, []string{"reply", question}},
		{"", []string{"reply", question, "--file", p.Path("link")}},
	} {
		refused(apperr.ExitDeclined, kind, c.input, c.args...)
		for _, sender := range []string{"handler", "agent"} {
			p.Env["ACE_SENDER"] = sender
			refused(apperr.NewReport(fault.New(fault.NotPermitted, "refused"), "").Exit, kind, c.input, append(c.args, "--yes")...)
			delete(p.Env, "ACE_SENDER")
		}
	}
	agent.refused("ace_send", object{"to": p.Bob, "type": "ace:text:1", "body": object{"message": key}}, "not_permitted", kind)
	notPermitted := apperr.NewReport(fault.New(fault.NotPermitted, "refused"), "").Exit
	refused(notPermitted, "a webhook secret", "", "connect", p.Bob, "--note", handler.NewSecret())
	copies, _ := filepath.Glob(p.Path(".local/share/ace/identities/alice/store.db-files/*"))
	if after := outbox(); after != before || len(copies) > 0 {
		t.Errorf("the outbox went from %s to %s messages, and the copies are %v", before, after, copies)
	}
}

func TestOwnerConfirmsASecret(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	send := []string{"--as", "alice", "send", p.Bob, "--file", p.Write("secret", handler.NewSecret())}
	for answer, want := range map[string]int{"\n": apperr.ExitDeclined, "y\n": apperr.ExitOK} {
		var asked clitest.LockedBuffer
		streams := p.IO(answer)
		streams.Err, streams.InTTY, streams.ErrTTY = &asked, true, true
		if got := clitest.Run(t.Context(), send, streams); got != want || !strings.Contains(asked.String(), "contains a webhook secret. Give") {
			t.Errorf("answer %q: status %d, want %d: %s", answer, got, want, &asked)
		}
	}
	p.Says(apperr.ExitOK, "contains a webhook secret", append(send, "--yes")...)
	p.Must("--as", "alice", "send", p.Bob, relayapi.NewRegistrationCode("https://relay.example").Text())
	p.Says(apperr.ExitOK, "3 messages", "--as", "bob", "pull")
}

func TestFolderLeavesSecretsOut(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	secrets := writeSecrets(t, p)
	p.Write("shared/f-wal", "pages")
	p.Write("shared/.env", "COLOR=red")
	p.Write("shared/notes", "A key file has the member ace_key.")
	clitest.Must(t, os.Mkdir(p.Path("shared/.git"), 0o700))
	r := p.Try("--as", "alice", "send", p.Bob, "--file", p.Path("shared"), "--yes", "--jq", ".message_id")
	notices := []string{"/.env is included", "/.git is included", "/f-wal is left out"}
	for name, kind := range secrets {
		notices = append(notices, "/"+name+" is left out: it contains "+kind)
	}
	for _, notice := range notices {
		if r.Status != apperr.ExitOK || !strings.Contains(r.Err, notice) {
			t.Fatalf("want %q: %+v", notice, r)
		}
	}
	p.Must("config", "unset", "identities.bob.passphrase")
	p.Must("--as", "bob", "pull")
	p.Must("--as", "bob", "file", "save", strings.TrimSpace(r.Out), "-o", p.Path("got"))
	var names []string
	for archive := tar.NewReader(strings.NewReader(p.File("got"))); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		clitest.Must(t, err)
		names = append(names, h.Name)
	}
	if want := []string{"shared/", "shared/.env", "shared/.git/", "shared/notes"}; !slices.Equal(names, want) {
		t.Errorf("the archive has %q, want %q", names, want)
	}
}
