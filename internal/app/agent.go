package app

import (
	"cmp"
	"context"
	"os"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

const (
	// AgentVariable names the agent as which a command acts.
	AgentVariable = "ACE_AGENT"
	// ProjectAgent stands for the name of the project's agent.
	ProjectAgent = "."
)

// ProjectFolder returns the folder in which the client of this process runs.
func (a *App) ProjectFolder() string {
	dir, _ := os.Getwd() // a deleted folder has the name of ""
	return cmp.Or(a.Options.Process.Env("CLAUDE_PROJECT_DIR"), a.Options.Process.Env("GEMINI_PROJECT_DIR"), dir)
}

// AgentsOf returns the agents of an identity that is not open. It needs no keys.
func (a *App) AgentsOf(id *Identity) *agents.Registry {
	return a.newRegistry(id, func(f func(agents.Store) error) error { return f(store.Keyless(id.StorePath())) })
}

func (a *App) newRegistry(id *Identity, use func(func(agents.Store) error) error) *agents.Registry {
	r := agents.NewRegistry(id.StorePath(), use)
	r.Now = a.Now
	r.Tokens = func() (valid []agents.Token) {
		tokens, _ := id.Tokens().List() // mail then waits for its agent
		for _, t := range tokens {
			if !t.Expired(a.Now()) {
				valid = append(valid, agents.Token{Name: t.Name, Agent: t.Agent, Only: t.Only})
			}
		}
		return valid
	}
	return r
}

// AgentIn returns the agent as which this process acts, or nil if it has no name.
func (a *App) AgentIn(r *agents.Registry) *agents.Agent {
	if a.Options.Agent == ProjectAgent {
		return r.Agent(r.ProjectName(a.ProjectFolder()))
	}
	return r.Agent(a.Options.Agent)
}

// Agents returns the named agents of the identity.
func (s *Session) Agents() *agents.Registry {
	return s.app.newRegistry(s.Identity(), func(f func(agents.Store) error) error {
		return s.Use(func(e *core.Endpoint) error { return f(e.Store()) })
	})
}

// Agent returns the agent as which a call acts, or nil if it has no name. That is the agent of
// the process, unless [agents.With] has set another.
func (s *Session) Agent(ctx context.Context) *agents.Agent {
	if s.app.Options.Agent != "" && s.agent.Load() == nil {
		s.agent.CompareAndSwap(nil, s.app.AgentIn(s.Agents()))
	}
	return agents.From(ctx, s.agent.Load())
}
