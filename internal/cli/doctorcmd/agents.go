package doctorcmd

import (
	"context"

	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// examineAgents reports the mail that waits too long for a named agent.
func (c *checkup) examineAgents(ctx context.Context) {
	if c.id == nil || c.condition == nil || !c.condition.Exists {
		return
	}
	list, _ := c.AgentsOf(c.id).List(ctx) // examineStore reports a store that cannot be read
	for _, agent := range list {
		for _, w := range agent.Waiting {
			severity, advice := severityWarning, "check that the agent's client is open, waits for no approval, and was set up with --wake"
			switch w.State {
			case agents.Confined:
				severity, advice = severityNotice, "handle the mail yourself, or give the agent a token without --only"
			case agents.Suspended:
				advice = "resume its process with fg or kill -CONT; ace agent list shows the process"
			case agents.Stopped:
				advice = "start the agent, or pass its mail to the others: " + c.ace("agent forget %s", agent.Name)
			}
			c.add(severity, "agent_"+string(w.State), "%s That affects %s.", w.State.Sentence(agent.Name), messageCount(int64(w.Count))).
				advise("%s; ace inbox list --unhandled shows the mail", advice)
		}
	}
}
