package cli

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
)

// failHandler has a handler of bob fail once, for a new message, whose ID it returns.
func (p *pair) failHandler(attempts string) string {
	p.t.Helper()
	id := p.send("hello")
	p.listen(nil, "--once", "--exec-attempts", attempts, "--exec", "--", "false").ends(exitLocal)
	return id
}

// Doctor found nothing wrong with a node whose handler had given messages up.
func TestDoctorOfAMessageGivenUp(t *testing.T) {
	p := newPair(t)
	p.suffer(illness{code: "handler_given_up", severity: severityProblem, args: []string{"--as", "bob"}, make: func(*stage) { p.failHandler("1") }})
	if got := p.unhandled(); got != "hello" {
		t.Errorf("left for the handler: %q", got)
	}
}

func TestDoctorOfAFailingHandler(t *testing.T) {
	s := newStage(t)
	s.relay()
	s.must("init", "--yes", "--relay", "dev")
	s.befriend()
	s.must("--as", "bob", "pull")
	s.must("--as", "bob", "send", s.must("identity", "show", "--jq", ".ace_id"), "hello")
	s.try("listen", "--once", "--exec", "--", "false")
	s.sql("UPDATE handling SET failures = 9")
	s.suffer(illness{code: "handler_failing", severity: severityWarning, make: func(s *stage) { s.sql("UPDATE handling SET failures = 10") }})
}

// The command for a full inbox took all that waited from the handler.
func TestDoctorDiscardsNoBacklog(t *testing.T) {
	for _, n := range []int64{capacity - 1, capacity} {
		c := &checkup{app: newInvocation(IO{})}
		c.examineRows(store.Condition{Unhandled: n})
		if f := c.found[0]; f.Code != "inbox_full" || f.Fix != nil || !strings.Contains(orDash(f.Advice), "handler") {
			t.Errorf("%d messages: fix %s, advice %s", n, orDash(f.Fix), orDash(f.Advice))
		}
	}
}

// A handler that took the listener down did so at each start, and nobody was told.
func TestDoctorOfAHandlerCutOff(t *testing.T) {
	p := newPair(t)
	p.send("fatal")
	p.send("next")
	p.must("--as", "bob", "pull")
	handle := append([]string{"--exec-attempts", "1", "--exec"}, p.script(`kill -9 $PPID`)...)
	start := func(*stage) { p.listen(nil, handle...).ends(-1) }
	for range 3 {
		start(nil)
	}
	p.suffer(illness{code: "handler_cut_off", severity: severityWarning, args: []string{"--as", "bob"}, make: func(s *stage) {
		start(s)
		s.examine("--as", "bob", "--fix") // takes no message from the handler
	}})
	if got := p.unhandled(); got != "next" {
		t.Errorf("left for the handler: %q", got)
	}
}
