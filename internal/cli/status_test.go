package cli

import (
	"net"
	"strings"
	"testing"
)

// TestStatusOfARelayThatIsSilent: what is known on this machine is told whether the
// relay refuses the connection or takes it and says nothing.
func TestStatusOfARelayThatIsSilent(t *testing.T) {
	oneThing(t)
	s := newStage(t)
	s.must("init", "--yes", "--name", "alice")
	hanging, err := net.Listen("tcp", "127.0.0.1:0") // which nobody accepts from
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	for name, address := range map[string]string{"hangs": hanging.Addr().String(), "refuses": freeAddress(t)} {
		r := s.try("--as", "alice", "status", "--timeout", "1s", "--allow-loopback", "--relay", "http://"+address)
		for _, want := range []string{"reachable\tno", "unread\t0", "warning\tthe relay does not answer"} {
			if r.status != exitOK || !strings.Contains(r.out, want) {
				t.Errorf("%s: no %q: %+v", name, want, r)
			}
		}
		if strings.Contains(r.out, "registered\t") || strings.Contains(r.out, "policy") || strings.Contains(r.out, "deadline") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// TestStatusBehindTheEndOfTheKey: a relay that could not be asked is not blamed.
func TestStatusBehindTheEndOfTheKey(t *testing.T) {
	oneThing(t)
	s := newStage(t)
	s.relay()
	s.must("init", "--yes", "--name", "alice", "--relay", "dev")
	s.ahead.Store(365 * day)
	out := s.must("--as", "alice", "status")
	if !strings.Contains(out, "reachable\tno") || !strings.Contains(out, "the signing key has ended") || !strings.Contains(out, "ace identity delegate") || strings.Contains(out, "does not answer") {
		t.Error(out)
	}
	if got := s.must("--as", "alice", "status", "--jq", "[.reachable, .registered]"); strings.Join(strings.Fields(got), "") != "[false,null]" {
		t.Error(got)
	}
}

// TestStatusOfWhatIsNotPublished: an identity that its relay does not know, and one
// of which the relay has no descriptor, cannot be reached.
func TestStatusOfWhatIsNotPublished(t *testing.T) {
	oneThing(t)
	s := newStage(t)
	s.relay()
	s.must("init", "--yes", "--name", "alice", "--relay", "dev", "--no-publish")
	reached := func() string {
		return strings.Join(strings.Fields(s.must("--as", "alice", "status", "--jq", "[.reachable, .registered]")), "")
	}
	if got := reached(); got != "[false,false]" {
		t.Errorf("not known: %s", got)
	}
	s.must("--as", "alice", "pull") // which registers
	if got := reached(); got != "[false,true]" {
		t.Errorf("registered alone: %s", got)
	}
	s.must("--as", "alice", "publish")
	if got := reached(); got != "[true,true]" {
		t.Errorf("published: %s", got)
	}
}
