package cli

import (
	"strings"
	"testing"
)

// says runs a command that has to end with a status and to print a text somewhere.
func (s *stage) says(status int, text string, args ...string) {
	s.t.Helper()
	if r := s.try(args...); r.status != status || !strings.Contains(r.out+r.err, text) {
		s.t.Errorf("ace %s: want status %d and %q: %+v", strings.Join(args, " "), status, text, r)
	}
}

// A new signing key voids the permit in a held request, without which no reply gets
// through (05#flow step 3). The decision stands, and the way on is named.
func TestRequestOfAReplacedKey(t *testing.T) {
	oneThing(t)
	asked := func(t *testing.T) (s *stage, alice, bob string) {
		s = newStage(t)
		s.relay()
		alice = s.must("init", "--yes", "--name", "alice", "--relay", "dev", "--jq", ".ace_id")
		bob = s.must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open", "--jq", ".ace_id")
		s.must("--as", "alice", "connect", bob)
		s.must("--as", "bob", "pull")
		s.must("--as", "alice", "identity", "delegate")
		return s, alice, bob
	}
	t.Run("accepted", func(t *testing.T) {
		s, alice, bob := asked(t)
		s.says(exitNotAllowed, "is admitted and does not know it", "--as", "bob", "contact", "accept", alice)
		s.must("--as", "alice", "connect", bob)
		s.must("--as", "bob", "pull")
		s.says(exitOK, "is in contact with you", "--as", "alice", "pull")
	})
	t.Run("rejected", func(t *testing.T) {
		s, alice, _ := asked(t)
		s.must("--as", "bob", "lookup", alice)
		s.says(exitNotAuthentic, "has to ask again", "--as", "bob", "contact", "accept", alice)
		s.says(exitOK, "the requester was not told", "--as", "bob", "contact", "reject", alice)
		s.says(exitOK, "[]", "--as", "bob", "contact", "requests", "--json")
	})
}

// Forgetting a peer takes no permit from it (06#security-considerations).
func TestWhyOfAForgottenPeer(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	p.must("--as", "alice", "contact", "forget", p.bob, "--yes")
	p.says(exitOK, "still holds a permit of yours", "--as", "alice", "why", p.bob)
}

func TestWhyBehindTheEndOfTheKey(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	p.ahead.Store(400 * day)
	got := p.must("--as", "alice", "why", p.bob, "--offline")
	if !strings.Contains(got, "ace identity delegate") || strings.Contains(got, "ace publish") || strings.Contains(got, "ace contact invite") {
		t.Errorf("advised what needs a signature:\n%s", got)
	}
}

// The permit of an invitation was taken for the answer to the request (05#invitations
// step 3).
func TestConnectWaitsBehindAnInvitation(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	carl := p.must("init", "--yes", "--name", "carl", "--relay", "dev", "--jq", ".ace_id")
	p.must("--as", "bob", "contact", "invite", carl, "-o", p.path("invitation"))
	p.must("--as", "carl", "contact", "import", p.path("invitation"))
	if r := p.try("--as", "carl", "connect", p.bob, "--wait", "--timeout", "1s"); r.status == exitOK {
		t.Errorf("nobody has answered: %+v", r)
	}
	p.listen(nil)
	p.says(exitOK, "admitted", "--as", "carl", "connect", p.bob, "--wait")
}
