package peercmd_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// people returns a stage with a development relay and identities that are closed.
func people(t *testing.T, names ...string) *clitest.Stage {
	s := clitest.NewStage(t)
	s.Relay()
	for _, name := range names {
		s.Must("init", "--yes", "--relay", "dev", "--name", name)
	}
	return s
}

func idOf(s *clitest.Stage, name string) string {
	return s.Must("identity", "show", name, "--jq", ".ace_id")
}

// serve runs a relay for an operator until stop is called or the test ends.
func serve(operator *clitest.Stage, args ...string) (stop func()) {
	operator.Env["ACE_RELAY_TIMEOUTS_SPREAD"] = "1ms" // stop at once
	ctx, cancel := context.WithCancel(context.Background())
	o, out, ended := operator.IO(""), &clitest.LockedBuffer{}, make(chan int, 1)
	o.Out = out
	go func() { ended <- clitest.Run(ctx, append([]string{"relay", "serve"}, args...), o) }()
	stop = sync.OnceFunc(func() { cancel(); <-ended })
	operator.T.Cleanup(stop)
	clitest.Eventually(operator.T, "the relay is ready", func() bool { return strings.Contains(out.String(), "ready") })
	return stop
}

func TestPairWithoutWaiting(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := people(t, "ann", "bob")
	made := s.Must("--as", "ann", "pair", "bob", "--no-wait", "--json")
	r := s.Try("--as", "ann", "pair", "bob", "--no-wait", "--qr")
	link := strings.TrimSpace(r.Out)
	if !strings.Contains(r.Err, "earlier link for bob still works") || !strings.Contains(r.Err, "█▀") || !strings.Contains(made, link[:70]) {
		t.Errorf("%s\n%+v", made, r)
	}
	s.Says(0, "1 unused link", "--as", "ann", "status")
	if diff := s.Must("--as", "ann", "card", "diff") + s.Try("--as", "ann", "doctor").Out; strings.Contains(diff, "card.contact") {
		t.Errorf("the open card is taken for a fault: %s", diff)
	}
	s.Says(11, "bob must run ace join", "--as", "ann", "send", "bob", "hello")
	s.Says(apperr.ExitUsage, "your own link", "--as", "ann", "join", link)

	in := s.IO("Ann wrote:\n> " + link[:50] + "\n> " + link[50:] + "\n")
	if status := clitest.Run(t.Context(), []string{"--as", "bob", "join", "--petname", "ann", "--no-wait"}, in); status != 0 {
		t.Fatalf("status %d", status)
	}
	s.Says(12, "must run ace pull", "--as", "bob", "send", "ann", "hello")
	s.Says(0, "relayed", "--as", "ann", "send", "bob", "hello") // fetches the request
	s.Says(0, "relayed", "--as", "bob", "send", "ann", "hello") // fetches the answer
	s.Says(0, `"bob" (unverified)`, "--as", "ann", "pair", "bob")
	s.Says(0, `"ann" (unverified)`, "--as", "bob", "join", link)
	s.Says(apperr.ExitUsage, "already your contact", "--as", "bob", "pair", "ann")
	s.Says(0, "closed", "--as", "bob", "lookup", "ann", "--jq", ".card.contact")
}

func TestBadLinkNamesItsCauseAndCreatesNothing(t *testing.T) {
	t.Parallel()
	s := people(t, "ann")
	link := s.Must("--as", "ann", "pair", "bob", "--no-wait", "--expires", "1h")
	newcomer := func(status int, cause, link string) {
		t.Helper()
		s.Says(status, cause, "--as", "bob", "join", "--yes", link)
	}
	newcomer(apperr.ExitUsage, "cut off", link[:len(link)-5])
	newcomer(apperr.ExitUsage, "mistyped", strings.Replace(link, "127.0.0.1", "127.0.0.2", 1))
	newcomer(apperr.ExitUsage, "no link", "hello")
	s.Says(0, "cancelled", "--as", "ann", "pair", "--cancel", "bob")
	newcomer(12, "used or cancelled", link)
	s.Says(0, "inviter\tcancelled", "--as", "ann", "pair", "--list")
	s.Ahead.Store(3601)
	newcomer(15, "expired", link)
	if names := s.Must("identity", "list", "--jq", "length"); names != "1" {
		t.Errorf("%s identities", names)
	}
}

func TestSelfSignedRelayIsTrustedByItsKeyAlone(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	operator, ann, bob, address := clitest.NewStage(t), clitest.NewStage(t), clitest.NewStage(t), clitest.FreeAddress(t)
	url := "https://" + address
	stop := serve(operator, "--self-signed", address)
	pinned := func() string { return url + "#" + operator.Must("relay", "status", "--jq", ".certificate.fingerprint") }
	ann.Says(20, "URL#FINGERPRINT", "pair", "--yes", "--relay", url)
	link := ann.Must("pair", "bob", "--yes", "--no-wait", "--relay", pinned())

	// An identity at another relay learns the key from the link.
	bob.Relay()
	bob.Must("init", "--yes", "--relay", "dev")
	bob.Must("join", link, "--petname", "ann", "--no-wait")
	ann.Says(0, "relayed", "send", "bob", "hello")
	backup := filepath.Join(t.TempDir(), "backup")
	ann.Must("pair", "carol", "--no-wait")
	ann.Must("identity", "backup", "create", "--include", "store", "-o", backup, "--backup-passphrase-file", ann.Write("pass", "secret"))
	restored := clitest.NewStage(t)
	restored.Must("identity", "backup", "restore", backup, "--backup-passphrase-file", ann.Write("pass", "secret"), "--yes")
	restored.Says(0, "behind", "identity", "relay", "list")
	restored.Says(0, "inviter\tcancelled", "pair", "--list")

	stop()
	clitest.Must(t, os.Remove(filepath.Join(operator.Dir, ".local/share/ace/relay/self-signed.key")))
	serve(operator, "--self-signed", address)
	ann.Says(20, "but you trust", "pull")

	// A link with the new key changes nothing for an identity that uses the relay.
	link = clitest.NewStage(t).Must("pair", "--yes", "--no-wait", "--relay", pinned())
	ann.Says(20, "ace identity relay trust", "join", link, "--no-wait")
	bob.Says(20, "ace identity relay trust", "join", link, "--no-wait")
	ann.Must("identity", "relay", "trust", pinned())
	ann.Must("pull")
}

func TestLinkWithSpentCode(t *testing.T) {
	t.Parallel()
	operator, ann := clitest.NewStage(t), clitest.NewStage(t)
	serve(operator, "--self-signed", clitest.FreeAddress(t), "--registration", "closed")
	link := ann.Must("pair", "bob", "--yes", "--no-wait", "--registration-code-file", ann.Write("codes", operator.Must("relay", "invite", "--count", "2")))
	clitest.NewStage(t).Must("join", link, "--yes", "--no-wait")
	clitest.NewStage(t).Says(12, "link was already used", "join", link, "--yes", "--no-wait") // the card is still open
}

func TestJoinFromSelfSignedRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	member := func() (s *clitest.Stage, url string) {
		operator, address := clitest.NewStage(t), clitest.FreeAddress(t)
		serve(operator, "--self-signed", address)
		s, url = clitest.NewStage(t), "https://"+address
		s.Must("init", "--yes", "--allow-loopback", "--relay", url+"#"+operator.Must("relay", "status", "--jq", ".certificate.fingerprint"))
		s.Env["ACE_ALLOW_LOOPBACK"] = "1"
		return s, url
	}
	ann, annRelay := member()
	bob, _ := member()
	bob.Says(0, "ace identity relay add "+annRelay, "join", ann.Must("pair", "bob", "--no-wait"), "--petname", "ann", "--no-wait")
	bob.Must("identity", "relay", "add", annRelay)
	ann.Must("pull")
	bob.Must("pull")
	bob.Says(0, "joiner\tpaired", "pair", "--list")
}

func TestFailedInitKeepsItsRegistrationCode(t *testing.T) {
	t.Parallel()
	operator, s, address := clitest.NewStage(t), clitest.NewStage(t), clitest.FreeAddress(t)
	flags := []string{"--self-signed", address, "--registration", "closed"}
	stop := serve(operator, flags...)
	code := operator.Must("relay", "invite")
	stop()
	s.Says(20, "publish", "init", "--yes", "--registration-code-file", s.Write("mail", "Your code is\n"+code[:60]+"\n"+code[60:]+"\nRegards"))
	serve(operator, flags...)
	s.Says(0, "registered", "publish")
	if kept, _ := filepath.Glob(filepath.Join(s.Dir, ".local/share/ace/identities/default/regis*")); kept != nil {
		t.Errorf("%v remains", kept)
	}
}

func TestRestoredSelfSignedRelayIsStillTrusted(t *testing.T) {
	t.Parallel()
	operator, ann, address := clitest.NewStage(t), clitest.NewStage(t), clitest.FreeAddress(t)
	stop := serve(operator, "--self-signed", address, "--registration", "closed")
	ann.Must("init", "--yes", "--registration-code-file", ann.Write("code", operator.Must("relay", "invite")))
	running := operator.Must("relay", "backup", "-o", filepath.Join(operator.Dir, "running"), "--jq", ".path")
	stop()
	stopped := operator.Must("relay", "backup", "-o", filepath.Join(operator.Dir, "stopped"), "--jq", ".path")
	restore := func(s *clitest.Stage, says, backup string) {
		s.Says(0, says, "relay", "restore", backup, "--force", "--yes", "--confirm", "relay")
	}
	fresh, started := clitest.NewStage(t), clitest.NewStage(t)
	serve(started, "--self-signed", address)() // it creates a key that nobody trusts
	for s, backup := range map[*clitest.Stage]string{fresh: running, started: stopped} {
		restore(s, "restored the TLS key", backup)
		stop := serve(s, "--self-signed", address)
		ann.Must("pull")
		stop()
	}

	// A key that was replaced after the backup does not come back.
	key := filepath.Join(operator.Dir, ".local/share/ace/relay/self-signed.key")
	clitest.Must(t, os.Remove(key))
	serve(operator, "--self-signed", address)()
	restore(operator, "keeps its TLS key", stopped)
	stop = serve(operator, "--self-signed", address)
	if r := ann.Try("pull"); r.Status == 0 {
		t.Error("the relay serves the replaced key")
	}
	stop()
	clitest.Must(t, os.Rename(key+".backup", key))
	serve(operator, "--self-signed", address)
	ann.Must("pull")
}

func TestBlockedJoinerIsToldWhatToDo(t *testing.T) {
	t.Parallel()
	s := people(t, "ann", "bob")
	s.Must("--as", "ann", "contact", "block", idOf(s, "bob"), "--yes")
	r := s.Try("--as", "bob", "join", "--yes", "--no-wait", s.Must("--as", "ann", "pair", "--no-wait", "--jq", ".link"))
	if r.Status != 12 || !strings.Contains(r.Err, "does not accept your request") || strings.Contains(r.Err, "403") {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
}

func TestInvitationAfterMail(t *testing.T) {
	t.Parallel()
	s := people(t, "ann", "bob")
	s.Ahead.Store(6 * 86400) // the published descriptor has one day left
	s.Must("--as", "bob", "publish")
	file := filepath.Join(s.Dir, "invitation")
	s.Says(0, "must import it before", "--as", "ann", "contact", "invite", idOf(s, "bob"), "--name", "bob", "-o", file)
	s.Says(12, "must run ace contact import", "--as", "ann", "send", "bob", "hello")
	text, err := os.ReadFile(file)
	clitest.Must(t, err)
	wrap := func(width int, before, after string) (wrapped string) {
		for rest := strings.TrimSpace(string(text)); rest != ""; rest = rest[min(width, len(rest)):] {
			wrapped += before + rest[:min(width, len(rest))] + after
		}
		return wrapped
	}
	s.Ahead.Store(8 * 86400)
	for _, pasted := range []string{wrap(998, "", "\r\n"), "Ann wrote {today}:\n" + wrap(72, "> ", "\n") + "Bye", "```json\n" + string(text) + "```"} {
		s.Says(0, "ace connect ann", "--as", "bob", "contact", "import", s.Write("pasted", pasted), "--name", "ann")
	}
	if r := s.Try("--as", "bob", "contact", "import", s.Write("pasted", strings.Replace(wrap(72, "", "\n"), `"expiresAt":1`, `"expiresAt":2`, 1))); r.Status != 13 {
		t.Errorf("an altered invitation: %+v", r)
	}
	s.Says(0, "you can already write", "--as", "bob", "contact", "import", file, "--connect")
	if out := s.Must("--as", "bob", "wait", "contact", "ann"); strings.Contains(out, "wait contact") || !strings.Contains(out, "ace --as bob send ann") {
		t.Error(out)
	}
	s.Says(0, "relayed", "--as", "ann", "send", "bob", "hello") // fetches the request
}

func TestInviteAtAnotherRelayNamesAWay(t *testing.T) {
	t.Parallel()
	here, there := people(t, "ann"), people(t, "bob")
	here.Says(11, "ace identity export --public", "contact", "invite", idOf(there, "bob"), "-o", "-")
	agent := here.Write("agent", there.Must("identity", "export", "--public", "--descriptor"))
	here.Must("contact", "invite", idOf(there, "bob"), "-o", "-", "--agent", agent)
}

func TestEmptyInboxSaysWhenItFetched(t *testing.T) {
	t.Parallel()
	s := people(t, "ann")
	s.Says(0, "To fetch new ones: ace pull", "inbox")
	s.Must("pull")
	s.Ahead.Store(3*3600 + 60)
	s.Says(0, "last fetched 3 h ago", "inbox", "--time", "relative")
}
