package doctorcmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// examineStatus adds the findings that ace status and ace why show too. If the keys are
// locked, it adds those that need none.
func (c *checkup) examineStatus(ctx context.Context) {
	if c.id == nil {
		return
	}
	if c.session == nil {
		c.addAll(append(app.LockedFindings(c.id, c.log, c.now), c.NotifyFindings(c.id)...))
		return
	}
	ctx, cancel := c.Deadline(ctx)
	defer cancel()
	status, err := c.session.Status(ctx, core.StatusOptions{Offline: c.o.offline, Contacts: true})
	if err != nil {
		c.failed(severityProblem, "descriptor", err)
		c.addAll(append(app.LockedFindings(c.id, c.log, c.now), c.NotifyFindings(c.id)...))
		return
	}
	c.status = status
	for _, f := range c.found {
		if status.KeysReplaced && (f.Code == "outbox_overdue" || f.Code == "outbox_postponed") {
			f.Fix = nil // it would sign with the replaced keys
			f.advise("resolve the registration problem first; this copy's keys were replaced")
		}
	}
	c.addAll(status.Findings)
	if status.Held > 0 {
		c.add(severityNotice, "messages_held", "The outbox holds %s for the owner's approval.", view.Count(status.Held, "message")).
			advise("see what is waiting: %s", c.ace("outbox list"))
	}
}

func (c *checkup) addAll(findings []core.Finding) {
	reader := advice.Reader{Command: func(args string) string { return c.ace("%s", args) }}
	if c.IsAutomatic() {
		reader.Role = advice.Agent
	}

	for _, shared := range findings {
		var f *finding
		if shared.Err == nil {
			f = c.add(shared.Severity, shared.Code, "%s.", view.Capitalize(shared.Message))
		} else {
			f = c.failed(shared.Severity, shared.Code, shared.Err)
			f.Message = termtext.Line(view.Capitalize(shared.Message)) + ": " + f.Message
		}
		if shared.Command != "" {
			f.command(c.ace("%s", shared.Command))
		}
		if next := shared.AdviceFor(reader); next != "" {
			f.advise("%s", next)
		}
	}
}
