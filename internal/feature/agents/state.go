package agents

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/profile"
)

// ReadTimeoutSeconds is how long a running agent has to read a message. After that, the owner is
// told, and another agent can claim the message.
const ReadTimeoutSeconds = 300

// byCommand is the reader of a message that a command without an instance has read.
const byCommand = "-"

// State says whether an agent can get a message, and whether it has. Its values are stored.
type State string

// The states. A message that is for no agent in particular, or has expired, has the state "".
const (
	Confined  State = "confined"  // no token of the agent may read it, so it is the owner's
	Stopped   State = "stopped"   // the agent does not run
	Suspended State = "suspended" // a signal has stopped the agent or its client
	Pending   State = "pending"   // the agent runs, and still has time to read it
	Overdue   State = "overdue"   // the agent runs, and has not read it in time
	Read      State = "read"      // the agent has read it, and has not ended since
	Handled   State = "handled"
)

// IsStuck reports whether the agent cannot be expected to handle the message.
func (s State) IsStuck() bool { return s == Confined || s == Stopped || s == Suspended || s == Overdue }

// state returns the agent that has a message, has handled it, or for which it waits, and the state
// of the message there. Routing, the sender's result, the owner's lists and notices all ask here.
func (v view) state(r route) (agent string, s State) {
	if v.isDeclined(r) && !r.handled {
		r.agent, r.instance = "", ""
	}
	if agent = r.agent; agent == "" && (r.handled || v.runs(r.instance) || v.isLeased(r)) {
		agent = r.holder
	}
	switch {
	case agent == "" || agent == unnamed || v.hasExpired(r):
		return "", ""
	case r.handled:
		return agent, Handled
	}
	able := v.instances(func(i Instance) bool { return i.Name == agent && v.mayRead(i, r) })
	if slices.ContainsFunc(able, func(i Instance) bool { return i.id == r.instance }) {
		able = slices.DeleteFunc(able, func(i Instance) bool { return i.id != r.instance })
	}
	active := slices.IndexFunc(able, func(i Instance) bool { return !i.Suspended })
	switch {
	case len(able) == 0 && v.isShutOut(agent, r):
		return agent, Confined
	case len(able) == 0 && !v.isLeased(r):
		return agent, Stopped
	case len(able) > 0 && active < 0:
		return agent, Suspended
	case v.isRead(r):
		return agent, Read
	case !v.isLeased(r) && v.now-max(r.ReceivedAt, r.claimedAt, able[active].Since) >= ReadTimeoutSeconds:
		return agent, Overdue
	}
	return agent, Pending
}

func (v view) instances(keep func(Instance) bool) []Instance {
	return slices.DeleteFunc(slices.Clone(v.running), func(i Instance) bool { return !keep(i) })
}

func (v view) isRead(r route) bool { return r.readBy == byCommand || v.runs(r.readBy) }

// holds reports whether a message is reserved for the instance that its route names. An answer
// stays with the instance that asked. A claim lapses if the instance does not read the message.
func (v view) holds(r route) bool {
	if !slices.ContainsFunc(v.running, func(i Instance) bool { return i.id == r.instance && v.mayRead(i, r) }) {
		return false
	}
	if r.holder == "" || v.isRead(r) {
		return true
	}
	_, s := v.state(r)
	return !s.IsStuck()
}

// StateOf returns the agent that a received message is for, and its state there. The result is
// only advice, so it is zero after a failure.
func (r *Registry) StateOf(ctx context.Context, m Mail) (agent string, s State) {
	_ = r.read(context.WithoutCancel(ctx), func(tx SQL, v view) error {
		route, _, err := routeOf(tx, m)
		agent, s = v.state(route)
		return err
	})
	return agent, s
}

// StateIn returns the state that a new message for an agent would have in a conversation, which is
// an ACE ID or the address of a room. The result is only advice, so it is "" after a failure.
func (r *Registry) StateIn(ctx context.Context, agent, conversation string) (s State) {
	_ = r.read(context.WithoutCancel(ctx), func(tx SQL, v view) (err error) {
		s, err = v.stateIn(tx, agent, conversation)
		return err
	})
	return s
}

func (v view) stateIn(tx SQL, agent, conversation string) (State, error) {
	r := route{agent: agent, conversation: conversation, messageType: profile.TextType}
	r.ReceivedAt = v.now
	known, err := tx.Row("SELECT local FROM agent WHERE name = ?", []any{agent}, &r.isLocal)
	if !known {
		return "", err
	}
	_, s := v.state(r)
	return s, nil
}
