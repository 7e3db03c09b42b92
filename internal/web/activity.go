package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
)

// recentRecords is how many records of each source the Activity page reads.
const recentRecords = 60

// action is a row of the Activity page.
type action struct {
	at  int64
	row fragment
}

func (r *request) showActivity() error {
	status, err := r.s.Status(r.Context(), core.StatusOptions{Offline: true})
	if err != nil {
		return err
	}
	var b fragment
	b.add(`<h2>Needs attention</h2>`)
	warnings := status.Warnings
	if problem := r.s.Receiver().Problem(); problem != "" {
		warnings = append(warnings, problem)
	}
	for _, text := range warnings {
		b.warn(text)
	}
	b.add(when(len(warnings) == 0, `<p>There are no warnings.</p>`))
	actions, err := r.agentActions()
	if err != nil {
		return err
	}
	var rows fragment
	for _, a := range actions[:min(len(actions), pageSize)] {
		rows.add(`<li>{}</li>`, a.row)
	}
	b.add(`<h2>Your agents</h2>{}`, listOr(rows, "No activity is recorded."))
	return r.render(page{section: activityPath, title: "Activity", body: live("activity", b)})
}

// agentActions returns what the audit log and the registry of agents have recorded, newest first.
func (r *request) agentActions() (list []action, err error) {
	ctx := r.Context()
	written, err := r.s.Agents().RecentlyWritten(ctx, recentRecords)
	if err != nil {
		return nil, err
	}
	log, err := r.s.Endpoint().Audit(ctx, core.AuditFilter{Limit: recentRecords, Events: []audit.Event{audit.TokenUsed, audit.TokenRefused, audit.AgentCommand, audit.MessageDenied}})
	if err != nil {
		return nil, err
	}
	shown := map[mailbox.Position]bool{}
	addMessage := func(agent, id string) bool {
		m, err := r.s.Mailbox().Find(ctx, id, mailbox.Filter{Sent: true, Folder: mailbox.All})
		if err == nil && !shown[m.Position] {
			shown[m.Position] = true
			list = append(list, action{m.At, build(`<a href="{}#new"><span class="row"><span>{} wrote to {}</span> {}</span><span class="preview">{}</span><span class="muted">{}</span></a>`,
				r.transcriptURL(m.Key()), name(agent), name(m.RecipientName()), r.time(m.At), preview(m), sentence(r.stateText(m)))})
		}
		return err == nil
	}
	for _, w := range written {
		addMessage(w.Agent, w.MessageID)
	}
	for _, e := range slices.Backward(log) {
		token, call, _ := strings.Cut(e.Code, "/")
		var what fragment
		switch {
		case e.Event == audit.AgentCommand:
			what.add(`An agent ran <code>{}</code>`, e.Code)
		case e.Event == audit.MessageDenied:
			what.add(`Your policy refused a message`)
		case e.Event == audit.TokenRefused:
			what.add(`{} was refused <code>{}</code>`, name(token), call)
		case addMessage(token, e.MessageID):
			continue
		default:
			what.add(`{} called <code>{}</code>`, name(token), call)
		}
		list = append(list, action{e.At, build(`<div><span class="row"><span>{}</span> {}</span></div>`, what, r.time(e.At))})
	}
	slices.SortStableFunc(list, func(a, b action) int { return cmp.Compare(b.at, a.at) })
	return list, nil
}
