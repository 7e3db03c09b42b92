package agents

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
)

// Add makes a name known, so that mail for it waits until the agent runs.
func (r *Registry) Add(ctx context.Context, name string) error {
	return r.db(ctx, true, func(tx SQL) error { return addName(tx, name, false) })
}

// addName makes a name known. isLocal says that the agent acts without a token.
func addName(tx SQL, name string, isLocal bool) error {
	_, err := tx.Exec("INSERT INTO agent VALUES (?1, ?2) ON CONFLICT DO UPDATE SET local = 1 WHERE ?2 AND NOT local", name, isLocal)
	return err
}

// Forget removes a name. Its mail and the answers that it awaits go to any agent.
// Code: invalid_argument if the name is unknown or the agent runs.
func (r *Registry) Forget(ctx context.Context, name string) error {
	return r.db(ctx, true, func(tx SQL) error {
		running, err := r.running()
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(running, func(i Instance) bool { return i.Name == name }); i >= 0 {
			return fault.New(fault.InvalidArgument, "the agent %s is running as process %d", name, running[i].PID)
		}
		if n, err := tx.Exec("DELETE FROM agent WHERE name = ?", name); err != nil {
			return err
		} else if n == 0 {
			return fault.New(fault.InvalidArgument, "no agent has the name %s", name)
		}
		if _, err := tx.Exec("DELETE FROM agent_outgoing /* scans: the owner forgets an agent */ WHERE agent = ?", name); err != nil {
			return err
		}
		_, err = tx.Exec("UPDATE agent_mail /* scans: the owner forgets an agent */ SET agent = '' WHERE agent = ?", name)
		if err != nil {
			return err
		}
		return r.endLeases(name)
	})
}

// Status is a known agent.
type Status struct {
	Name      string
	Instances []Instance
	Unhandled []MailState // what it has claimed, and what waits for it
	Waiting   []Waiting   // the mail that waits too long, by state
}

// MailState is an unhandled message of an agent.
type MailState struct {
	Claimed
	State State
}

// Waiting counts the messages of an agent that are stuck in one state.
type Waiting struct {
	State State
	Count int
	Since int64 // when the oldest arrived
}

// IsRunning reports whether the agent has an instance that is not suspended.
func (s Status) IsRunning() bool {
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return !i.Suspended })
}

// add records a message. A stopped agent gets as much time to start as a running one gets to read.
func (s *Status) add(m MailState, now int64) {
	if m.State != Confined {
		s.Unhandled = append(s.Unhandled, m)
	}
	if !m.State.IsStuck() || m.State == Stopped && now-m.ReceivedAt < ReadTimeoutSeconds {
		return
	}
	if i := slices.IndexFunc(s.Waiting, func(w Waiting) bool { return w.State == m.State }); i >= 0 {
		s.Waiting[i].Count++
	} else {
		s.Waiting = append(s.Waiting, Waiting{m.State, 1, m.ReceivedAt})
	}
}

// List returns the known agents by name.
func (r *Registry) List(ctx context.Context) (list []Status, err error) {
	err = r.read(ctx, func(tx SQL, v view) error {
		index, name := map[string]int{}, ""
		err := tx.Rows("SELECT name FROM agent /* scans: one row for each agent */ ORDER BY name", nil, func() error {
			index[name] = len(list)
			list = append(list, Status{Name: name, Instances: v.instances(func(i Instance) bool { return i.Name == name })})
			return nil
		}, &name)
		if err != nil || len(list) == 0 {
			return err
		}
		routes, err := unhandled(tx, func(route) bool { return true })
		for _, route := range routes {
			agent, s := v.state(route)
			if i, known := index[agent]; known {
				list[i].add(MailState{route.Claimed, s}, v.now)
			}
		}
		return err
	})
	return list, err
}

// Label says which agents a message concerns. Each name may be "".
type Label struct {
	Agent   string // has the message, or the message waits for it
	Waiting bool   // see [State.IsStuck]
	Author  string // wrote a message between own agents
}

// Labels returns the labels of those messages that have one.
func (r *Registry) Labels(ctx context.Context, messages ...Mail) (labels map[Mail]Label, err error) {
	v, err := r.view()
	if err != nil {
		return nil, err
	}
	labels = map[Mail]Label{}
	return labels, r.db(ctx, false, func(tx SQL) error {
		for _, m := range messages {
			route, _, err := routeOf(tx, m)
			if err != nil {
				return err
			}
			var l Label
			if agent, s := v.state(route); s != Confined {
				l = Label{Agent: agent, Waiting: s.IsStuck()}
			}
			if route.author != unnamed {
				l.Author = route.author
			}
			if l != (Label{}) {
				labels[m] = l
			}
		}
		return nil
	})
}

// String describes the label for a person, as in "from +web, waits for +api". It may be "".
func (l Label) String() string {
	var parts []string
	if l.Author != "" {
		parts = append(parts, "from +"+l.Author)
	}
	if l.Waiting {
		parts = append(parts, "waits for +"+l.Agent)
	} else if l.Agent != "" {
		parts = append(parts, "for +"+l.Agent)
	}
	return strings.Join(parts, ", ")
}
