package mcp

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// otherAgents lists the owner's agents, except the caller.
func (c *call) otherAgents(ctx context.Context) ([]object, error) {
	known, err := c.session.Agents().List(ctx)
	list := []object{}
	for _, agent := range known {
		if agent.Name != c.session.Agent(ctx).Name() {
			list = append(list, object{"name": agent.Name, "running": agent.IsRunning()})
		}
	}
	return list, err
}

// addSendWarnings tells the author of a message if its deadline may be ignored, if its idempotency
// key has returned another writer's, and if an own agent will not get the message now. A message to
// an own agent is delivered at once, even if nobody reads it. A confined token does not learn which
// agents the owner has.
func (c *call) addSendWarnings(ctx context.Context, r result, out core.Outgoing) {
	if out.ValidUntil != 0 && !out.Enforced {
		r.members["deadlineWarning"] = "A recipient is not known to enforce deadlines, and may act on the message later."
	}
	if out.ValidUntil == 0 && c.args.has("validForSeconds") {
		r.members["deadlineWarning"] = sentence(send.DeadlineNotAdded)
	}
	if c.args.has("idempotencyKey") {
		if by := view.NewWrittenBy(c.sender.WriterOf(ctx, out)); by != nil {
			r.members["writtenBy"] = by
		}
		if warning := c.sender.KeyWarning(ctx, out); warning != "" {
			r.members["keyWarning"] = sentence(warning)
		}
	}
	if c.caller.Only != "" || r.members["answer"] != nil {
		return
	}
	warning := c.sender.AgentWarning(ctx, out)
	if warning == "" {
		return
	}
	r.members["agentWarning"] = sentence(warning)
	if r.members["next"] != nil && r.members["meanwhile"] == nil && out.To == c.endpoint.ACEID() {
		name, _ := c.session.Agents().StateOf(ctx, agents.Mail{Peer: out.To, MessageID: out.MessageID})
		r.members["next"] = "No answer comes until +" + name + " runs, so do not wait for one; tell your owner. A later answer will arrive in ace_inbox."
	}
}

// sentence converts each clause of a warning, which starts with an ASCII letter, to a sentence.
func sentence(warning string) string {
	clauses := strings.Split(warning, "; ")
	for i, clause := range clauses {
		clauses[i] = strings.ToUpper(clause[:1]) + clause[1:] + "."
	}
	return strings.Join(clauses, " ")
}
