package identitycmd

import (
	"net"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// Local state is shown whether the relay refuses the connection or never responds.
func TestStatusWithUnresponsiveRelay(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "alice")
	hanging, err := net.Listen("tcp", "127.0.0.1:0") // never accepts
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	for name, address := range map[string]string{"hangs": hanging.Addr().String(), "refuses": clitest.FreeAddress(t)} {
		r := s.Try("--as", "alice", "status", "--timeout", "1s", "--allow-loopback", "--relay", "http://"+address)
		for _, want := range []string{"reachable\tno", "unread\t0", "warning\tthe relay does not answer"} {
			if r.Status != apperr.ExitOK || !strings.Contains(r.Out, want) {
				t.Errorf("%s: no %q: %+v", name, want, r)
			}
		}
		if strings.Contains(r.Out, "registered\t") || strings.Contains(r.Out, "policy") || strings.Contains(r.Out, "deadline") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// With an expired key the relay cannot be asked, so it must not be blamed.
func TestStatusWithExpiredKey(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	s.Ahead.Store(365 * clitest.Day)
	out := s.Must("--as", "alice", "status")
	if !strings.Contains(out, "reachable\tno") || !strings.Contains(out, "the signing key has expired") || !strings.Contains(out, "ace identity delegate") || strings.Contains(out, "does not answer") {
		t.Error(out)
	}
	if got := s.Must("--as", "alice", "status", "--jq", "[.reachable, .registered]"); strings.Join(strings.Fields(got), "") != "[false,null]" {
		t.Error(got)
	}
}

// An identity is reachable only when it is both registered and published.
func TestStatusBeforePublishing(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev", "--no-publish")
	reached := func() string {
		return strings.Join(strings.Fields(s.Must("--as", "alice", "status", "--jq", "[.reachable, .registered]")), "")
	}
	if got := reached(); got != "[false,false]" {
		t.Errorf("not known: %s", got)
	}
	s.Must("--as", "alice", "pull") // which registers
	if got := reached(); got != "[false,true]" {
		t.Errorf("registered alone: %s", got)
	}
	s.Must("--as", "alice", "publish")
	if got := reached(); got != "[true,true]" {
		t.Errorf("published: %s", got)
	}
}
