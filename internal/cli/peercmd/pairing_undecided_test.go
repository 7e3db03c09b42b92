package peercmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestJoinMovesANameOnlyWhenItSucceeds(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for outcome, holder := range map[string]string{"reject": "old", "cancel": "old", "accept": "new"} {
		t.Run(outcome, func(t *testing.T) {
			t.Parallel()
			s := newInviter(t, "old", "new")
			s.joinedBy("old", s.link("bob"))
			link := s.link("--as", "new", "--confirm")
			s.Must("join", link, "--petname", "bob", "--no-wait", "--replace")
			s.Must("join", link, "--no-wait") // keeps the owner's answer
			s.Says(11, "has not answered yet", "send", "bob", "secret")
			if outcome == "cancel" {
				s.Must("pair", "--cancel", "bob")
			} else {
				s.Must("--as", "new", "pull")
				s.Must("--as", "new", "contact", outcome, idOf(s.Stage, "ann"))
			}
			s.Must("pull")
			s.reaches("bob", holder)
		})
	}
}

func TestJoinRenamesAContactWhenItSucceeds(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "bob")
	s.joinedBy("bob", s.link("bob"))
	s.Must("join", s.link("--as", "bob"), "--petname", "rob", "--no-wait", "--replace")
	s.reaches("bob", "bob")
	s.Must("pull")
	s.Says(0, "rob", "contact", "list")
	s.reaches("rob", "bob")
}

func TestNameOfAnUnusedLinkHasOneHint(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "old")
	s.joinedBy("old", s.link("bob"))
	s.link("bob", "--replace")
	for _, args := range [][]string{
		{"send", "bob", "secret"}, {"send", "Bob", "secret"}, {"contact", "revoke", "bob", "--yes"},
		{"lookup", "bob"}, {"inbox", "list", "--from", "bob"}, {"wait", "message", "--from", "bob"},
	} {
		s.Says(11, "had the name before, give "+idOf(s.Stage, "old"), args...)
	}
}

func TestCancelOfAUsedLinkNamesTheSteps(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newInviter(t, "eve")
	s.joinedBy("eve", s.link("bob"))
	eve := idOf(s.Stage, "eve")
	for _, want := range []string{"already used by " + eve, "contact revoke " + eve, "pair bob --replace --confirm"} {
		s.Says(apperr.ExitUsage, want, "pair", "--cancel", "bob")
	}
	s.Must("contact", "revoke", eve, "--yes")
	s.Says(apperr.ExitUsage, "no longer your contact", "pair", "--cancel", "bob")
}

func TestLinkShownAgainKeepsItsExpiry(t *testing.T) {
	t.Parallel()
	s := newInviter(t)
	first := s.link("bob", "--expires", "1h")
	s.Ahead.Store(60)
	if s.link("bob") != first {
		t.Error("the link has changed")
	}
	if s.link("bob", "--expires", "2d") == first {
		t.Error("--expires had no effect")
	}
	s.Says(0, "An earlier copy keeps its own expiry", "pair", "bob", "--no-wait")
}

func TestPairSaysWhenTheOwnerMustDecide(t *testing.T) {
	t.Parallel()
	s := newInviter(t, "eve")
	s.joinedBy("eve", s.link("revoked"))
	s.Must("contact", "revoke", "revoked", "--yes")
	for _, c := range [][2]string{
		{"bob", "finishes the pairing"}, {"bob --confirm", "pair bob to decide"}, {"bob", "pair bob to decide"},
		{"--confirm", "contact requests to decide"}, {"revoked", "pair revoked to decide"},
	} {
		s.Says(0, c[1], strings.Fields("pair --no-wait "+c[0])...)
	}
}
