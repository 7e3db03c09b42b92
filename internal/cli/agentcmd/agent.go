// Package agentcmd has ace agent, which shows the named agents of an identity.
package agentcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// NewAgentCmd returns ace agent and its subcommands.
func NewAgentCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "agent",
		Short: "Show the named agents that share your mailbox",
		Long: `Several agents can share one identity. --agent NAME gives a name to ace mcp,
ace listen, ace wait news or a token. The variable ACE_AGENT gives one to any
command, whose messages then count as an agent's for your policy. The name "."
stands for that of the project folder.

Write to a peer's agent as PEER+NAME, and to one of your own as +NAME.

WHO GETS A MESSAGE
An answer goes to the agent that asked. A message for a known name goes to that
agent, and waits while it does not run. Any other message is claimed by one
running agent. The claim ends with that agent's process, or after five minutes
if the agent has not read the message.

A command or a token without a name sees the whole mailbox. A name routes mail;
it is no access control.`,
	}, newListCmd(a), newForgetCmd(a))
}

type agentResult struct {
	Name      string          `json:"name"`
	Running   bool            `json:"running"` // it has a process that is not suspended
	Processes []processResult `json:"processes"`
	Unhandled []messageResult `json:"unhandled"` // what it has claimed, and what waits for it
	Waiting   []waitingResult `json:"waiting"`   // the mail that waits too long
}

type processResult struct {
	PID       int    `json:"pid"`
	Command   string `json:"command"`
	Since     int64  `json:"since"`
	Suspended bool   `json:"suspended"`
}

type messageResult struct {
	MessageID string `json:"message_id"`
	From      string `json:"from"`
	State     string `json:"state"` // see agents.State
}

type waitingResult struct {
	State string `json:"state"`
	Count int    `json:"count"`
	Since int64  `json:"since"`
}

func newAgentResult(agent agents.Status) agentResult {
	r := agentResult{agent.Name, agent.IsRunning(), []processResult{}, []messageResult{}, []waitingResult{}}
	for _, i := range agent.Instances {
		r.Processes = append(r.Processes, processResult{i.PID, i.Command, i.Since, i.Suspended})
	}
	for _, m := range agent.Unhandled {
		r.Unhandled = append(r.Unhandled, messageResult{m.MessageID, m.Peer, string(m.State)})
	}
	for _, w := range agent.Waiting {
		r.Waiting = append(r.Waiting, waitingResult{string(w.State), w.Count, w.Since})
	}
	return r
}

func (r agentResult) state() string {
	switch {
	case r.Running:
		return "running"
	case len(r.Processes) > 0:
		return "suspended"
	}
	return "stopped"
}

func (w waitingResult) describe(p *view.Page) string {
	what := "waiting"
	switch agents.State(w.State) {
	case agents.Confined:
		what = "that its token cannot read"
	case agents.Overdue:
		what = "unread"
	}
	return fmt.Sprintf("%d %s (oldest: %s)", w.Count, what, p.Time(w.Since))
}

type agentList []agentResult

func (r agentList) Render(p *view.Page) {
	columns := 4
	if slices.ContainsFunc(r, func(agent agentResult) bool { return len(agent.Waiting) > 0 }) {
		columns++
	}
	p.Head([]string{"NAME", "STATE", "UNHANDLED", "PROCESSES", "WAITS TOO LONG"}[:columns]...)
	for _, agent := range r {
		var processes, waiting []string
		for _, process := range agent.Processes {
			processes = append(processes, fmt.Sprintf("%d (%s)", process.PID, process.Command))
		}
		for _, w := range agent.Waiting {
			waiting = append(waiting, w.describe(p))
		}
		p.Row([]string{agent.Name, agent.state(), fmt.Sprint(len(agent.Unhandled)), cmp.Or(strings.Join(processes, ", "), "-"), cmp.Or(strings.Join(waiting, ", "), "-")}[:columns]...)
	}
}

func newListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:   "list [--fail-empty]",
		Short: "List the agents, whether they run, and their unhandled mail",
		Long: `List the agents, whether they run, and how many unhandled messages each has.
ace inbox list shows the agent of each message.

An agent is running, suspended (as by Ctrl-Z) or stopped. A last column appears
if mail waits too long: for five minutes without being read, for a suspended
agent, or for one whose token cannot read it. ace doctor gives the next step.`,
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 if there are no agents")
	return a.Leaf(c, 0, 0, []any{agentList{}}, func(ctx context.Context, _ []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		known, err := a.AgentsOf(id).List(ctx)
		if err != nil {
			return err
		}
		list := agentList{}
		for _, agent := range known {
			list = append(list, newAgentResult(agent))
		}
		return a.PrintList(list, len(list), failEmpty)
	})
}

type forgottenResult struct {
	Name string `json:"name"`
}

func (r forgottenResult) Render(p *view.Page) {
	p.Line("forgot the agent %s; its mail now goes to any agent", r.Name)
}

func newForgetCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "forget NAME",
		ValidArgsFunction: cobra.NoFileCompletions,
		Short:             "Stop keeping mail for an agent",
		Long: `Forget an agent that will not run again. The mail that waits for it, and later
mail for that name, goes to any running agent. No message is deleted.`,
	}
	return a.Leaf(c, 1, 1, []any{forgottenResult{}}, func(ctx context.Context, args []string) error {
		name, err := a.AgentName(strings.TrimPrefix(args[0], "+"))
		if err != nil {
			return err
		}
		s, err := a.OpenLocal(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		if err = s.Agents().Forget(ctx, name); errors.Is(err, fault.InvalidArgument) {
			return apperr.SetHint(apperr.Usagef("%v", err), "name a stopped agent of ace agent list")
		}
		if err != nil {
			return err
		}
		return a.Print(forgottenResult{name})
	})
}
