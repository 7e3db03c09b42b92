package doctorcmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A message that the handler no longer gets is a problem.
func TestDoctorOfAMessageGivenUp(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	checkScenario(p.Stage, scenario{code: "handler_given_up", severity: severityProblem, args: []string{"--as", "bob"}, cause: func(*clitest.Stage) { p.FailHandler("1") }})
	if got := p.Unhandled(); got != "hello" {
		t.Errorf("left for the handler: %q", got)
	}
}

func TestDoctorOfAFailingHandler(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	s.Befriend()
	s.Must("--as", "bob", "pull")
	s.Must("--as", "bob", "send", s.Must("identity", "show", "--jq", ".ace_id"), "hello")
	s.Try("listen", "--once", "--exec", "--", "false")
	s.Sql("UPDATE handling SET failures = 9")
	checkScenario(s, scenario{code: "handler_failing", severity: severityWarning, cause: func(s *clitest.Stage) { s.Sql("UPDATE handling SET failures = 10") }})
}

// The advice for a full inbox must not discard messages that wait for a handler.
func TestDoctorDiscardsNoBacklog(t *testing.T) {
	t.Parallel()
	for _, n := range []int64{capacity - 1, capacity} {
		c := &checkup{Invocation: command.NewInvocation(command.IO{})}
		c.examineRows(store.Condition{Unhandled: n})
		if f := c.found[0]; f.Code != "inbox_full" || f.Fix != nil || !strings.Contains(view.OrDash(f.Advice), "handler") {
			t.Errorf("%d messages: fix %s, advice %s", n, view.OrDash(f.Fix), view.OrDash(f.Advice))
		}
	}
}

// A handler that crashes the listener at every start is reported.
func TestDoctorOfAHandlerCutOff(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Send("fatal")
	p.Send("next")
	p.Must("--as", "bob", "pull")
	handle := append([]string{"--exec-attempts", "1", "--exec"}, p.Script(`kill -9 $PPID`)...)
	start := func(*clitest.Stage) { p.Listen(nil, handle...).Ends(-1) }
	for range 3 {
		start(nil)
	}
	checkScenario(p.Stage, scenario{code: "handler_cut_off", severity: severityWarning, args: []string{"--as", "bob"}, cause: func(s *clitest.Stage) {
		start(s)
		examine(s, "--as", "bob", "--fix") // takes no message from the handler
	}})
	if got := p.Unhandled(); got != "next" {
		t.Errorf("left for the handler: %q", got)
	}
}
