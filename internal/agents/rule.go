package agents

import (
	"context"
	"slices"
)

// Mail identifies a received message.
type Mail struct{ Peer, MessageID string }

// Claimed is a message that an agent has taken.
type Claimed struct {
	Mail
	ReceivedAt int64
}

// route is a received message with its row of agent_mail, which the migration describes.
type route struct {
	Claimed
	messageType                        string
	handled                            bool
	agent, instance, holder, announced string
	author, authorInstance             string
}

const (
	routeColumns = `m.peer, m.message_id, m.received_at, m.type, m.handled <> 0, coalesce(r.agent, ''), coalesce(r.instance, ''),
		coalesce(r.holder, ''), coalesce(r.announced, ''), coalesce(r.author, ''), coalesce(r.author_instance, '')`
	routeJoin = ` LEFT JOIN agent_mail r ON r.message_id = m.message_id AND r.peer = m.peer`
)

func (r *route) fields() []any {
	return []any{&r.Peer, &r.MessageID, &r.ReceivedAt, &r.messageType, &r.handled, &r.agent, &r.instance, &r.holder, &r.announced, &r.author, &r.authorInstance}
}

func routeOf(tx SQL, m Mail) (r route, found bool, err error) {
	found, err = tx.Row("SELECT "+routeColumns+" FROM message m"+routeJoin+" WHERE m.message_id = ? AND m.peer = ?", []any{m.MessageID, m.Peer}, r.fields()...)
	return r, found, err
}

// unhandled returns the unhandled messages for which keep is true, oldest first. It omits
// those for which [Silence] was called.
func unhandled(tx SQL, keep func(route) bool) (list []route, err error) {
	var r route
	err = tx.Rows("SELECT "+routeColumns+" FROM message m INDEXED BY message_waiting"+routeJoin+" WHERE m.handled = 0 AND m.quiet = 0 AND m.seq > 0 ORDER BY m.seq", nil, func() error {
		if keep(r) {
			list = append(list, r)
		}
		return nil
	}, r.fields()...)
	return list, err
}

// view is an agent among the instances that run at one moment.
type view struct {
	name     string
	instance string // "" for a command that belongs to no instance
	running  []Instance
	types    []string
}

func (a *Agent) view() (view, error) {
	running, err := a.registry.running()
	return view{a.name, a.instanceAmong(running), running, a.types}, err
}

func (v view) runs(instance string) bool {
	return slices.ContainsFunc(v.running, func(i Instance) bool { return i.id == instance })
}

// isDeclined reports whether the agent that a message is for runs, and none of its instances
// takes the message's type.
func (v view) isDeclined(r route) (declined bool) {
	for _, i := range v.running {
		if i.Name != r.agent {
			continue
		}
		if declined = len(i.types) > 0 && !slices.Contains(i.types, r.messageType); !declined {
			break
		}
	}
	return declined
}

// gets is the rule: it reports whether a message is the agent's, or free for it to claim.
func (v view) gets(r route) bool {
	if v.isDeclined(r) {
		r.agent, r.instance = "", ""
	}
	switch {
	case r.agent != "" && r.agent != v.name:
		return false // it waits for its agent
	case len(v.types) > 0 && !slices.Contains(v.types, r.messageType):
		return false
	case r.authorInstance != "" && r.authorInstance == v.instance:
		return false // it is for another instance of the author's name
	case !v.runs(r.instance):
		return true
	case v.instance == "":
		return r.agent == v.name || r.holder == v.name
	}
	return r.instance == v.instance
}

// claim returns the messages that find selects, and makes them the instance's. It takes
// the store's write lock only if there is something to claim.
func (a *Agent) claim(ctx context.Context, find func(SQL, view) ([]route, error)) (list []Claimed, err error) {
	for write, again := false, true; again && err == nil; write = true {
		err = a.registry.db(ctx, write, func(tx SQL) error {
			list, again = nil, false
			v, err := a.view() // under the lock, so that it has every instance with a claim
			if err != nil {
				return err
			}
			routes, err := find(tx, v)
			for i := 0; err == nil && i < len(routes); i++ {
				r := routes[i]
				list = append(list, r.Claimed)
				if r.handled || v.instance == "" || r.instance == v.instance {
					continue
				}
				if again = !write; write {
					_, err = tx.Exec(`INSERT INTO agent_mail (message_id, peer, instance, holder) VALUES (?, ?, ?, ?)
						ON CONFLICT DO UPDATE SET instance = excluded.instance, holder = excluded.holder, agent = iif(agent = excluded.holder, agent, '')`, r.MessageID, r.Peer, v.instance, v.name)
				}
			}
			return err
		})
	}
	return list, err
}

// Take reports whether the agent gets a message, and claims it if it is free. A command that
// belongs to no instance claims nothing. An unknown message is left to the caller.
func (a *Agent) Take(ctx context.Context, m Mail) (bool, error) {
	if a == nil {
		return true, nil
	}
	list, err := a.claim(ctx, func(tx SQL, v view) ([]route, error) {
		r, found, err := routeOf(tx, m)
		if err != nil || found && !v.gets(r) {
			return nil, err
		}
		r.handled = r.handled || !found
		return []route{r}, nil
	})
	return err == nil && len(list) > 0, err
}

// CountUnhandled returns how many unhandled messages the agent would get. It claims none.
func (a *Agent) CountUnhandled(ctx context.Context) (n int, err error) {
	v, err := a.view()
	if err != nil {
		return 0, err
	}
	err = a.registry.db(ctx, false, func(tx SQL) error {
		list, err := unhandled(tx, v.gets)
		n = len(list)
		return err
	})
	return n, err
}

// reader returns what the column announced has for an instance, or for a cursor.
func (v view) reader(cursor string) string {
	if cursor == "" {
		return v.instance
	}
	return v.name + "/" + cursor
}

// Unannounced claims and returns the unhandled messages that should wake the agent, oldest
// first, and at most limit of them unless that is 0. It returns none if the agent does not
// run. Each instance is notified of a message once; see [Agent.SetAnnounced]. If cursor is
// not "", all instances with that cursor count as one.
func (a *Agent) Unannounced(ctx context.Context, cursor string, limit int) ([]Claimed, error) {
	return a.claim(ctx, func(tx SQL, v view) ([]route, error) {
		if v.instance == "" {
			return nil, nil
		}
		list, err := unhandled(tx, func(r route) bool { return r.announced != v.reader(cursor) && v.gets(r) })
		if limit > 0 {
			list = list[:min(len(list), limit)]
		}
		return list, err
	})
}

// SetAnnounced records that the result of [Agent.Unannounced] has reached the agent.
func (a *Agent) SetAnnounced(ctx context.Context, cursor string, list []Claimed) error {
	v, err := a.view()
	if err != nil || len(list) == 0 {
		return err
	}
	return a.registry.db(ctx, true, func(tx SQL) (err error) {
		for i := 0; err == nil && i < len(list); i++ {
			_, err = tx.Exec("UPDATE agent_mail SET announced = ? WHERE message_id = ? AND peer = ? AND instance = ?",
				v.reader(cursor), list[i].MessageID, list[i].Peer, v.instance)
		}
		return err
	})
}

// Queued reports whether an outgoing message is that of an agent with this name, which then
// gets the news about it.
func (a *Agent) Queued(ctx context.Context, messageID string) (own bool, err error) {
	if a == nil {
		return true, nil
	}
	err = a.registry.db(ctx, false, func(tx SQL) error {
		own, err = tx.Row("SELECT 1 FROM agent_outgoing WHERE message_id = ? AND agent = ?", []any{messageID, a.name}, new(int64))
		return err
	})
	return own, err
}

// Silenced returns those of the messages for which [Silence] was called. Callers without a
// name ask this instead of [Agent.Unannounced].
func (r *Registry) Silenced(ctx context.Context, list []Mail) (silenced map[Mail]bool, err error) {
	if silenced = map[Mail]bool{}; len(list) == 0 {
		return silenced, nil
	}
	return silenced, r.db(ctx, false, func(tx SQL) (err error) {
		for i := 0; err == nil && i < len(list); i++ {
			silenced[list[i]], err = tx.Row("SELECT 1 FROM message WHERE message_id = ? AND peer = ? AND quiet", []any{list[i].MessageID, list[i].Peer}, new(int64))
		}
		return err
	})
}
