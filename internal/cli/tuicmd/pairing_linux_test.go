package tuicmd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// find waits for a pattern in the output since the last keys and returns its match.
func (p *ptyProcess) find(pattern string) string {
	p.Helper()
	return strings.TrimSpace(regexp.MustCompile(pattern).FindString(p.seeRaw(pattern).recent()))
}

// mailed returns text as a reply quotes it.
func mailed(text string) (quoted string) {
	for ; text != ""; text = text[min(60, len(text)):] {
		quoted += "> " + text[:min(60, len(text))] + "\r"
	}
	return quoted
}

// privateRelay starts a private, self-signed relay. It returns its URL and two codes.
func privateRelay(t *testing.T) (url string, codes []string) {
	operator, address := clitest.NewStage(t), clitest.FreeAddress(t)
	startInPTY(t, environment(operator.Dir), "ace", "relay", "serve", "--self-signed", address, "--registration", "closed").see("is ready")
	return "https://" + address, strings.Fields(operator.Must("relay", "invite", "--count", "2"))
}

// TestThreeCommandsFromEmptyHomes is the whole first contact of two people, each at a
// terminal, without a keyring.
func TestThreeCommandsFromEmptyHomes(t *testing.T) {
	t.Parallel()
	url, codes := privateRelay(t)
	anns, bobs := clitest.NewStage(t), clitest.NewStage(t)

	ann := startInPTY(t, environment(anns.Dir, "USER=ann"), "ace", "pair", "bob", "--relay", url)
	ann.see("Paste the output of ace relay invite").press(codes[0] + "\r").see("Passphrase")
	ann.withoutEcho().press("secret\r").see("Repeat").withoutEcho().press("secret\r")
	if unlock.Check() == nil {
		ann.see("Stay unlocked").press("n\r")
	}
	ann.see("Paste a code for bob")
	link := ann.press(mailed(codes[1])).find(`https://\S+/join#[a-z2-7]+\s`)
	if len(link) > len(url)+240 {
		t.Errorf("the link has %d characters", len(link))
	}

	bob := startInPTY(t, environment(bobs.Dir, "USER=bob"), "ace", "join", link, "--petname", "ann")
	bob.see("Passphrase").withoutEcho().press("\r").see(`"ann" (unverified)`, "ace send ann hello").exits()
	ann.see(`"bob" (unverified)`, "ace send bob hello").exits()
	words := strings.Fields(bob.find(`your safety words  +[a-z ]+`))[3:]
	if len(words) != 10 || !regexp.MustCompile(`their safety words +`+strings.Join(words, " ")).MatchString(ann.recent()) {
		t.Errorf("ann does not see %v:\n%s", words, ann.recent())
	}
	if all := ann.output.String(); strings.Count(strings.ToLower(all), "passphrase:")+strings.Count(all, "(empty for none):") != 2 || strings.Contains(all, "acereg1") {
		t.Errorf("a passphrase was asked for again, or a code was shown:\n%s", all)
	}

	startInPTY(t, environment(anns.Dir), "ace", "send", "bob", "hello").see("Passphrase").withoutEcho().press("secret\r").see("relayed").exits()
	bobs.Must("pull")
	bobs.Says(0, "hello", "inbox", "--from", "ann")
	if got := bobs.Must("lookup", "ann", "--jq", ".card.contact"); got != "closed" {
		t.Errorf("the inviter's card is %s", got)
	}
}

// withoutEcho waits until the terminal hides what is typed.
func (p *ptyProcess) withoutEcho() *ptyProcess {
	p.Helper()
	clitest.Eventually(p.TB.(*testing.T), "echo is off", func() bool { return !p.echoes() })
	return p
}

func TestPasteALinkAndConfirmItsHolder(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	ann := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "pair", "carol", "--confirm")
	link := ann.find(`http://\S+/join#[a-z2-7]+\s`)
	carol := startInPTY(t, environment(s.Dir), "ace", "--as", "carol", "join", "--yes", "--display-name", "Carol C.")
	words := carol.see("Paste the link").press("Alice wrote:\r" + mailed(link) + "Bye\r").find(`are: [a-z ]+\r`)
	ann.see(`"Carol C." (unverified)`, strings.TrimPrefix(words, "are: "), "Is this carol?").press("y\r").see("send carol hello").exits()
	carol.see("contact name").exits()
}

func TestPasteAnInvitation(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Must("init", "--yes", "--name", "carol", "--relay", "dev")
	invitation := s.Must("--as", "alice", "contact", "invite", s.Must("identity", "show", "carol", "--jq", ".ace_id"), "-o", "-")
	carol := startInPTY(t, environment(s.Dir), "ace", "--as", "carol", "contact", "import", "-", "--name", "alice", "--connect")
	carol.see("Paste the invitation").press(invitation + "\r").see("ace send alice hello").exits()
}

func TestFirstRunWithALinkFromAnotherTUI(t *testing.T) {
	t.Parallel()
	url, codes := privateRelay(t)
	anns := clitest.NewStage(t)
	anns.Must("join", "--yes", codes[0])
	ann := startInPTY(t, environment(anns.Dir), "ace", "tui").resize(280, 40).see("Inbox")
	ann.press(":pair bob\r").see("Make a link").press("\tAnn\t" + codes[1] + "\x13").see("Your link")
	link := anns.Must("pair", "bob", "--no-wait") // the same link, which the dialog wraps
	if !strings.HasPrefix(link, url) {
		t.Fatal(link)
	}
	ann.see(link[:len(url)+40])

	shortHome := testnet.SocketDir(t) // the dialog would wrap a long path
	bob := startInPTY(t, environment(shortHome), "ace", "tui").resize(200, 40).see("no identity")
	bob.press("\r").see("Create your identity").press("\x1b[200~" + link + "\x1b[201~\x13").see("Create the identity?").confirm("Your identity is created")
	bob.see("Move this file to a safe place") // the end of the dialog
	named := regexp.MustCompile(`/\S+\.next-root`).FindAllString(bob.recent()[strings.Index(bob.recent(), "Your identity is created"):], -1)
	for _, file := range named {
		if _, err := os.Stat(file); err != nil || len(named) < 2 {
			t.Errorf("the dialog names %v: %v", named, err)
		}
	}
	bob.confirm("Use a link").press("\tann\x13").see("ann is now your contact")
	anns.Says(0, "delivered", "send", "bob", "hello", "--wait")
}
