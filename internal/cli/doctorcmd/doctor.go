package doctorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/keystore"
)

type doctorOptions struct{ fix, offline bool }

// NewDoctorCmd returns ace doctor.
func NewDoctorCmd(a *command.Invocation) *cobra.Command {
	var o doctorOptions
	c := &cobra.Command{
		Use:   "doctor [--fix] [--offline]",
		Short: "Find problems and suggest fixes",
		Long: `Check the configuration, files, locks, disk, keys, store, permits, clock and
relay registration of an identity, and suggest a fix for each problem. The exit
status is 30 if there is a warning or a problem, and 0 otherwise.

The command publishes nothing and exchanges no messages. --fix applies only the
safe fixes: it corrects file permissions and removes files left by killed
processes.`,
		Example:     "  ace doctor\n  ace doctor --fix",
		Annotations: map[string]string{command.ToleratesConfig: "yes"},
	}
	c.Flags().BoolVar(&o.fix, "fix", false, "apply the safe fixes")
	c.Flags().BoolVar(&o.offline, "offline", false, "do not contact the relay")
	return a.Leaf(c, 0, 0, []any{doctorResult{}}, func(ctx context.Context, _ []string) error { return runDoctor(ctx, a, o) })
}

// The severities of a finding, from the best to the worst.
const (
	severityOK      = core.SeverityOK
	severityNotice  = core.SeverityNotice
	severityWarning = core.SeverityWarning
	severityProblem = core.SeverityProblem
)

// doctorResult is the result of ace doctor. ACEID is null if the identity is missing
// or unreadable.
type doctorResult struct {
	Name     *string      `json:"name"`
	ACEID    *string      `json:"ace_id"`
	Worst    string       `json:"worst"`
	Findings []finding    `json:"findings"`
	Fixed    []appliedFix `json:"fixed"` // by --fix
}

// finding is the result of one check. Fix is a command that corrects it, and Advice
// describes other steps.
type finding struct {
	Code     string  `json:"code"`
	Severity string  `json:"severity"`
	Message  string  `json:"message"`
	Fix      *string `json:"fix"`
	Advice   *string `json:"advice"`

	apply func() error // what --fix does; nil if the fix is not safe to automate
	loose bool         // a path in the data folder is open to other users
}

// appliedFix is a fix that --fix has applied.
type appliedFix struct {
	Code string `json:"code"`
	Fix  string `json:"fix"`
}

func (r doctorResult) Render(p *view.Page) {
	for _, f := range r.Findings {
		p.Row(f.Severity, p.Topic(f.Code), f.Message)
		if f.Fix != nil {
			p.Row("", "", "fix: "+*f.Fix)
		}
		if f.Advice != nil {
			p.Row("", "", "do: "+*f.Advice)
		}
	}
}

func runDoctor(ctx context.Context, a *command.Invocation, o doctorOptions) error {
	a.IO.CatchSignals()
	c := &checkup{Invocation: a, o: o, now: a.Now()}
	defer c.close()
	if err := c.chooseIdentity(); err != nil {
		return err
	}
	checks := examinations()
	if c.reportForeignHome() {
		checks = nil // every check would fail, and a fix could lock the owner out
	}
	for _, examine := range checks {
		if err := c.run(ctx, examine); err != nil {
			return err
		}
	}
	c.mergeLoose()
	c.putClockFirst()
	c.excusePastClock()
	answer := c.answer()
	if err := a.Print(answer); err != nil {
		return err
	}
	if answer.Worst == severityWarning || answer.Worst == severityProblem {
		return c.failure()
	}
	return nil
}

// examinations lists the checks in order. Each runs, and is fixed, before the checks
// that depend on it.
func examinations() []func(*checkup, context.Context) {
	return []func(*checkup, context.Context){
		(*checkup).examineConfig,
		(*checkup).examineFiles,
		(*checkup).examineLeftovers,
		(*checkup).examineLocks,
		(*checkup).examineDisk,
		(*checkup).examineIdentity,
		(*checkup).examineAccept,
		(*checkup).examineNextRoot,
		(*checkup).examineStore,
		(*checkup).examinePassphrase,
		(*checkup).examineDamage,
		(*checkup).examineHandler,
		(*checkup).examineAgents,
		(*checkup).examineService,
		(*checkup).examineMesh,
		(*checkup).examineStatus,
		(*checkup).examineRelay,
	}
}

// checkup is one run of ace doctor.
type checkup struct {
	*command.Invocation
	o         doctorOptions
	now       int64
	name      string           // of the identity to act as, "" for none
	id        *app.Identity    // nil when it cannot be read
	log       *kel.State       // nil if id is nil
	condition *store.Condition // nil until the store is examined
	session   *app.Session     // nil if the keys cannot be unlocked
	status    core.Status      // zero without a session
	found     []*finding
	fixed     []appliedFix

	newestStored int64 // the latest time in the store or the key event log
}

func (c *checkup) close() {
	if c.session != nil {
		c.session.Close()
	}
}

// chooseIdentity selects the identity. A missing identity becomes a finding later, but
// an ambiguous choice is a usage error.
func (c *checkup) chooseIdentity() error {
	name, err := c.IdentityName()
	if err == nil {
		err = app.CheckName(name)
	}
	if apperr.ExitOf(err) == apperr.ExitUsage {
		return err
	}
	c.name = name
	return nil
}

// run performs one check, and repeats it if --fix has changed something.
func (c *checkup) run(ctx context.Context, examine func(*checkup, context.Context)) error {
	before := len(c.found)
	examine(c, ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !c.o.fix || !c.applyFixes(c.found[before:]) {
		return nil
	}
	c.found = c.found[:before]
	examine(c, ctx)
	return ctx.Err()
}

// applyFixes applies the safe fixes and reports whether any succeeded.
func (c *checkup) applyFixes(found []*finding) (did bool) {
	for _, f := range found {
		if f.apply == nil {
			continue
		}
		c.Say("fixing %s: %s", f.Code, *f.Fix)
		if err := f.apply(); err != nil {
			c.Warn("%s: %v", *f.Fix, err)
			continue
		}
		did = true
		c.fixed = append(c.fixed, appliedFix{f.Code, *f.Fix})
	}
	return did
}

// add records a finding. The arguments may contain untrusted text.
func (c *checkup) add(severity, code, format string, args ...any) *finding {
	f := &finding{Code: code, Severity: severity, Message: termtext.Line(fmt.Sprintf(format, args...))}
	c.found = append(c.found, f)
	return f
}

func (c *checkup) ok(code, format string, args ...any) { c.add(severityOK, code, format, args...) }

// correctIt is the advice for an error without a hint, whose message names the mistake.
const correctIt = "correct that, then run ace doctor again"

// failed records an error, with its hint as the advice.
func (c *checkup) failed(severity, code string, err error) *finding {
	r := apperr.NewReport(command.CauseOf(context.Background(), err), c.Invocation.Options.Command)
	return c.add(severity, code, "%s (%s).", r.Message, r.Code).advise("%s", cmp.Or(r.Hint, correctIt))
}

// command sets the command line that fixes a finding.
func (f *finding) command(line string) *finding {
	f.Fix, f.Advice = &line, nil
	return f
}

func (f *finding) advise(format string, args ...any) *finding {
	text := termtext.Line(fmt.Sprintf(format, args...))
	f.Advice = &text
	return f
}

// safely lets --fix correct a finding that has a command.
func (f *finding) safely(apply func() error) { f.apply = apply }

// ace returns a command line that acts as the examined identity.
func (c *checkup) ace(format string, args ...any) string {
	return c.CommandLine(c.name, fmt.Sprintf(format, args...))
}

func (c *checkup) answer() doctorResult {
	r := doctorResult{Name: view.OrNull(c.name), Worst: severityOK, Findings: []finding{}, Fixed: append([]appliedFix{}, c.fixed...)}
	if c.log != nil {
		id := c.log.ACEID()
		r.ACEID = &id
	}
	for _, f := range c.found {
		r.Findings = append(r.Findings, *f)
	}
	for _, severity := range []string{severityNotice, severityWarning, severityProblem} {
		if c.count(severity) > 0 {
			r.Worst = severity
		}
	}
	return r
}

func (c *checkup) count(severity string) (n int) {
	for _, f := range c.found {
		if f.Severity == severity {
			n++
		}
	}
	return n
}

// failure returns the error of a run that found warnings or problems.
func (c *checkup) failure() error {
	return &apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.CodeUnwell, Err: fmt.Errorf("found %s and %s",
		view.Count(c.count(severityProblem), "problem"), view.Count(c.count(severityWarning), "warning"))}
}

// examineIdentity finds the identity and reads its public files.
func (c *checkup) examineIdentity(context.Context) {
	if c.name == "" {
		c.add(severityProblem, "identity", "There is no identity in %s.", c.DataDir()).command(c.ace("init"))
		return
	}
	id, err := c.FindIdentity(c.name)
	if err == nil {
		c.log, err = id.Store.Log(c.now)
	}
	if c.IsLooseData(err) && slices.ContainsFunc(c.found, func(f *finding) bool { return f.loose }) {
		c.add(severityNotice, "identity", "The identity was not checked.").advise("correct the permissions first")
		return
	}
	if err != nil {
		f := c.failed(severityProblem, "identity", err)
		if errors.Is(err, fault.IdentityUnavailable) && !errors.Is(err, keystore.ErrDestroyed) {
			f.advise("choose another identity with --as, or restore this one: ace identity backup restore FILE")
		}
		return
	}
	c.id = id
	c.ok("identity", "The ACE ID of %s is %s.", view.Identity(c.name), c.log.ACEID())
}
