package unlockcmd_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
)

const (
	phrase     = "tuba yacht"
	exitLocked = 32 // identity_unavailable
)

func needKeyring(t *testing.T) {
	t.Helper()
	t.Parallel()
	if err := unlock.Check(); err != nil {
		t.Skipf("keyctl is unavailable: %v", err)
	}
}

// locked returns a stage with the encrypted identity ann, whose passphrase is in ~/pass.
func locked(t *testing.T) (s *clitest.Stage, aceID string) {
	t.Helper()
	needKeyring(t)
	s = clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "ann", "--no-publish", "--passphrase-file", s.Write("pass", phrase), "--next-root-out", filepath.Join(s.Dir, "next"))
	aceID = s.Must("identity", "show", "--jq", ".ace_id")
	t.Cleanup(func() {
		_, err := unlock.Forget(aceID)
		clitest.Must(t, err)
	})
	return s, aceID
}

// typing runs a command at a terminal and returns its standard error.
func typing(t *testing.T, s *clitest.Stage, args ...string) string {
	t.Helper()
	var log strings.Builder
	o := s.IO("")
	o.Err, o.InTTY, o.ErrTTY = &log, true, true
	o.Environ = func() []string { return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.Dir} }
	o.Password = func(context.Context) ([]byte, error) { return []byte(phrase), nil }
	if status := clitest.Run(t.Context(), args, o); status != apperr.ExitOK {
		t.Fatalf("%v: status %d: %s", args, status, &log)
	}
	return log.String()
}

func TestUnlockServesCommandsUntilLock(t *testing.T) {
	s, _ := locked(t)
	s.Says(exitLocked, "ace unlock", "contact", "list")
	s.Says(exitLocked, "passphrase is wrong", "unlock", "--passphrase-command", "echo wrong")
	s.Says(apperr.ExitUsage, "at least 1s", "unlock", "--for", "0s")
	if log := typing(t, s, "contact", "list"); !strings.Contains(log, "ace unlock") {
		t.Errorf("the prompt does not offer ace unlock: %s", log)
	}
	s.Says(exitLocked, "needs its passphrase", "contact", "list")

	typing(t, s, "unlock", "--for", "1h")
	s.Must("contact", "list")
	if r := s.Try("doctor"); !strings.Contains(r.Out, "The keys can be unlocked") {
		t.Errorf("ace doctor did not check the keys: %+v", r)
	}
	s.Says(exitLocked, "passphrase is wrong", "contact", "list", "--passphrase-command", "echo wrong")
	for _, want := range []string{"true", "false"} {
		if got := s.Must("lock", "--jq", ".changed"); got != want {
			t.Errorf("changed is %s, want %s", got, want)
		}
	}
	s.Says(exitLocked, "needs its passphrase", "contact", "list")
}

func TestRootKeyStillNeedsThePassphrase(t *testing.T) {
	s, aceID := locked(t)
	typing(t, s, "unlock")
	s.Says(exitLocked, "needs its passphrase", "identity", "delegate", "--no-publish")
	s.Says(exitLocked, "needs its passphrase", "identity", "passphrase", "--remove", "--yes")

	files := &clitest.Pair{Stage: s}
	for name, opens := range map[string]bool{"agent.key": true, "root.key": false} {
		file, err := wire.Parse([]byte(files.File(".local/share/ace/identities/ann/"+name)), wire.MaxJSONDepth)
		clitest.Must(t, err)
		sealed := wire.NewReader(file, name).Base64("sealed", 1, 1024)
		if _, err := suite.Open(unlock.Kept(aceID), sealed, file.Without("sealed").Canonical()); (err == nil) != opens {
			t.Errorf("opening %s with the kept key: %v", name, err)
		}
	}
}

func TestKeyChangesEndUnlock(t *testing.T) {
	t.Parallel()
	for _, command := range []string{
		"passphrase --new-passphrase-file DIR/pass",
		"delegate --no-publish",
		"rotate --no-publish --next-root DIR/next --new-next-root-out DIR/next2",
		"recover --no-publish --next-root DIR/next --new-next-root-out DIR/next2",
		"destroy ann --confirm ann",
	} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			s, aceID := locked(t)
			typing(t, s, "unlock")
			args := strings.Fields(strings.ReplaceAll("identity "+command+" --yes --passphrase-file DIR/pass", "DIR", s.Dir))
			s.Says(apperr.ExitOK, "ace unlock has ended", args...)
			if unlock.Kept(aceID) != nil {
				t.Error("the key is still in the keyring")
			}
		})
	}
}

func TestHandlerRepliesWithTheKeyOfItsListener(t *testing.T) {
	needKeyring(t)
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "identity", "passphrase", "--new-passphrase-command", "echo "+phrase)
	handler := p.Script(`env >env; printf %s "$` + unlock.Variable + `" >id; ace reply "$ACE_MESSAGE_ID" pong`)
	p.Send("ping")
	typing(t, p.Stage, append([]string{"--as", "bob", "listen", "--once", "--exec"}, handler...)...)
	p.Must("--as", "alice", "pull")
	if inbox := p.Must("--as", "alice", "inbox", "list", "--json"); !strings.Contains(inbox, "pong") {
		t.Errorf("no reply: %s", inbox)
	}
	if strings.Contains(p.File("env"), phrase) {
		t.Error("the handler's environment holds the passphrase")
	}
	if id := p.File("id"); id == "" || unlock.Borrowed(p.Bob, id) != nil {
		t.Errorf("the key %q must exist only while the listener runs", id)
	}

	// With every other source, the handler replies too, and cannot use the root key.
	handler = p.Script(`env >env; ace reply "$ACE_MESSAGE_ID" pong && ! ace identity delegate --yes --no-publish`)
	for _, source := range []string{"ACE_PASSPHRASE=" + phrase, "ACE_PASSPHRASE_FILE=" + p.Write("pass", phrase), "ACE_PASSPHRASE_COMMAND=echo " + phrase} {
		p.Send("ping")
		p.Listen([]string{source}, append([]string{"--once", "--exec"}, handler...)...).Ends(apperr.ExitOK)
		if strings.Contains(p.File("env"), "ACE_PASSPHRASE") {
			t.Errorf("the handler's environment holds %s", source)
		}
	}
}

func TestLockNamesIdentitiesThatStayUnlocked(t *testing.T) {
	s, _ := locked(t)
	typing(t, s, "unlock")
	s.Must("init", "--yes", "--name", "bob", "--no-publish")
	s.Says(apperr.ExitOK, "ann is still unlocked", "--as", "bob", "lock")
}

func TestStatusOffersUnlockWhileLocked(t *testing.T) {
	s, _ := locked(t)
	var out strings.Builder
	o := s.IO("")
	o.Out, o.InTTY, o.ErrTTY = &out, true, true
	o.Password = func(context.Context) ([]byte, error) { return []byte(phrase), nil }
	if status := clitest.Run(t.Context(), []string{"status"}, o); status != apperr.ExitOK || !strings.Contains(out.String(), "ace unlock") {
		t.Errorf("status %d: %s", status, &out)
	}
	typing(t, s, "unlock")
	s.Says(apperr.ExitOK, "ace lock", "status")
}

func TestPromptIfTheSharedSourceIsForAnotherIdentity(t *testing.T) {
	s, _ := locked(t)
	other := s.Write("other", "other words")
	s.Must("init", "--yes", "--name", "bob", "--no-publish", "--passphrase-file", other)
	s.Must("config", "set", "passphrase.file", other)
	typing(t, s, "--as", "ann", "contact", "list")
	typing(t, s, "--as", "ann", "unlock")
	s.Must("--as", "ann", "contact", "list")
}

func TestLockInSandboxLocksTheLoginAroundIt(t *testing.T) {
	s, aceID := locked(t)
	if keys, _ := os.ReadFile("/proc/keys"); len(keys) == 0 || exec.Command("unshare", "--user", "--map-root-user", "true").Run() != nil {
		t.Skip("needs user namespaces and /proc/keys")
	}
	typing(t, s, "unlock")
	lock := exec.Command("unshare", "--user", "--map-root-user", "ace", "lock")
	lock.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.Dir}
	out, err := lock.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "ann is locked") || !strings.Contains(string(out), "sandbox") || unlock.Kept(aceID) != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestNewIdentityCanStayUnlocked(t *testing.T) {
	t.Parallel()
	for answer, status := range map[string]int{"\n": apperr.ExitOK, "n\n": exitLocked, "": exitLocked} {
		t.Run(answer, func(t *testing.T) {
			needKeyring(t)
			s := clitest.NewStage(t)
			var log strings.Builder
			o := s.IO("\n" + answer) // the first line chooses no relay
			o.Err, o.InTTY, o.ErrTTY = &log, true, true
			o.Password = func(context.Context) ([]byte, error) { return []byte(phrase), nil }
			args := []string{"init", "--next-root-out", filepath.Join(s.Dir, "next")}
			if got := clitest.Run(t.Context(), args, o); got != apperr.ExitOK || !strings.Contains(log.String(), "Stay unlocked") {
				t.Fatalf("status %d: %s", got, &log)
			}
			defer s.Must("lock")
			if r := s.Try("contact", "list"); r.Status != status {
				t.Errorf("%+v", r)
			}
		})
	}
}
