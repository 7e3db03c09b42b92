package peercmd_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// inviter is ann, who makes links for the other identities of a stage.
type inviter struct{ *clitest.Stage }

func newInviter(t *testing.T, others ...string) inviter {
	s := people(t, append(others, "ann")...)
	s.Env["ACE_AS"] = "ann"
	return inviter{s}
}

func (s inviter) link(args ...string) string {
	s.T.Helper()
	return s.Must(append([]string{"pair", "--no-wait"}, args...)...)
}

func (s inviter) joinedBy(who, link string) {
	s.T.Helper()
	s.Must("--as", who, "join", link, "--no-wait")
	s.Must("pull")
	s.Must("--as", who, "pull")
}

// reaches checks that a message to a petname goes to an identity.
func (s inviter) reaches(petname, who string) {
	s.T.Helper()
	id := s.Must("send", petname, "hello", "--jq", ".message_id")
	s.Must("--as", who, "pull")
	s.Says(0, id, "--as", who, "inbox", "list", "--json")
}

func TestLinkDoesNotRenameAContactWithoutADecision(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		flags, decide []string
		becomes       string
	}{
		"rejected":       {[]string{"--confirm"}, []string{"contact", "reject", "carol"}, "carol"},
		"cancelled":      {nil, []string{"pair", "--cancel", "bob"}, "carol"},
		"keeps its name": {[]string{"--confirm"}, []string{"contact", "accept", "carol", "--name", "carol"}, "carol"},
		"renamed":        {nil, []string{"contact", "accept", "carol", "--yes"}, "bob"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newInviter(t, "carol")
			s.joinedBy("carol", s.link("carol"))
			s.joinedBy("carol", s.link(append(c.flags, "bob")...))
			s.Says(11, "you have not decided", "send", "bob", "secret")
			s.reaches("carol", "carol")
			s.Says(0, "You know it as carol", "pair", "bob", "--no-wait")
			for _, accept := range [][]string{{"carol"}, {"--batch", s.Write("batch", "carol\n")}} {
				if r := s.Try(append([]string{"contact", "accept"}, accept...)...); r.Status == 0 || !strings.Contains(r.Out+r.Err, "You know it as carol") {
					t.Errorf("accepted without a question: %+v", r)
				}
			}
			s.Must(c.decide...)
			s.reaches(c.becomes, "carol")
			s.Says(11, "no peer is known", "send", map[string]string{"carol": "bob", "bob": "carol"}[c.becomes], "secret")
			s.Says(0, "relayed", "--as", "carol", "send", idOf(s.Stage, "ann"), "hello")
		})
	}
}

func TestConfirmLinkNamesNobodyBeforeTheDecision(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, known := range []bool{false, true} {
		s := newInviter(t, "bob")
		if known {
			s.joinedBy("bob", s.link())
		}
		s.joinedBy("bob", s.link("bob", "--confirm"))
		s.Says(11, "you have not decided", "send", "bob", "secret")
		s.Must("contact", "accept", idOf(s.Stage, "bob"))
		s.reaches("bob", "bob")
		s.Says(0, "paired", "pair", "bob")
	}
}

func TestPairAgainAfterFriendReinstalled(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "old", "new")
	s.joinedBy("old", s.link("bob"))
	s.Says(0, "pair bob --replace", "pair", "bob", "--no-wait", "--yes")
	s.link("bob", "--replace")
	s.Says(11, "has not used your link", "send", "bob", "secret")
	s.Must("pair", "--cancel", "bob")
	s.reaches("bob", "old")

	s.link("bob", "--replace")
	s.joinedBy("new", s.link("bob")) // the repeated command shows the new link
	s.reaches("bob", "new")
	s.reaches(idOf(s.Stage, "old"), "old")
}

func TestLinkForTheNameOfARevokedPeerAsksLater(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "eve", "bob")
	s.joinedBy("eve", s.link("bob"))
	s.Must("contact", "revoke", "bob", "--yes")
	s.joinedBy("bob", s.link("bob"))
	s.Says(11, "you have not decided", "send", "bob", "secret")
	s.Says(0, "loses the name bob", "pair", "bob", "--no-wait")
	s.Must("contact", "accept", idOf(s.Stage, "bob"), "--yes")
	s.reaches("bob", "bob")
}

func TestManualsStepsForAStolenLink(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	manual, err := os.ReadFile("../../../docs/pairing.md")
	clitest.Must(t, err)
	steps := regexp.MustCompile("(?s)## A stolen link.*?```text\nace ([^\n]*)\nace ([^\n]*)\n```").FindStringSubmatch(string(manual))
	if steps == nil {
		t.Fatal("the manual does not have the two steps")
	}
	s := newInviter(t, "eve", "bob")
	s.joinedBy("eve", s.link("bob"))
	s.Must(strings.Fields(steps[1] + " --yes")...)
	s.joinedBy("bob", s.Must(strings.Fields(steps[2]+" --no-wait")...))
	s.Says(11, "you have not decided", "send", "bob", "secret")
	s.Must("contact", "accept", idOf(s.Stage, "bob"), "--yes")
	s.reaches("bob", "bob")
	s.Says(12, "not_permitted", "send", idOf(s.Stage, "eve"), "secret", "--json")
}

func TestJoinMovesANameOnlyWhenAsked(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "old", "new")
	s.joinedBy("old", s.link("bob"))
	link := s.Must("--as", "new", "pair", "--no-wait")
	s.Says(apperr.ExitUsage, "--replace", "join", link, "--petname", "bob", "--no-wait", "--yes")
	s.reaches("bob", "old")
	s.Must("join", link, "--petname", "bob", "--no-wait", "--replace")
	s.Must("--as", "new", "pull")
	s.reaches("bob", "new")

	s.Says(apperr.ExitUsage, "already named bob", "join", link, "--petname", "rob", "--no-wait")
	s.Must("join", link, "--petname", "rob", "--no-wait", "--replace")
	s.Must("join", link, "--no-wait")
	s.reaches("rob", "new")
}

func TestNameThatTheOwnerGivesOverridesALink(t *testing.T) {
	t.Parallel()
	s := newInviter(t, "bob", "eve")
	s.joinedBy("bob", s.link())
	link := s.link("bob")
	s.Must("contact", "name", idOf(s.Stage, "bob"), "bob")
	s.reaches("bob", "bob")
	s.joinedBy("eve", link)
	s.reaches("bob", "bob")
}
