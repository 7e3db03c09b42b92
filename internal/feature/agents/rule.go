package agents

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/notify"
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
	conversation                    string // the ACE ID of its peer, or the address of the room of a post or a notice
	messageType                     string
	handled                         bool
	agent, instance, holder, readBy string
	claimedAt, validUntil           int64
	reported                        State
	isLocal                         bool // see the table agent
	author, authorInstance          string
}

const (
	routeColumns = `m.peer, m.message_id, m.received_at, m.type, m.handled <> 0, coalesce(r.agent, ''), coalesce(r.instance, ''),
		coalesce(r.holder, ''), coalesce(r.read_by, ''), coalesce(r.claimed_at, 0), coalesce(r.reported, ''),
		coalesce((SELECT local FROM agent WHERE name = r.agent), 0), coalesce(r.author, ''), coalesce(r.author_instance, ''),
		coalesce((` + noticeRoom + ` WHERE n.message_id = m.message_id AND n.peer = m.peer), (SELECT mail.peer FROM mail WHERE mail.source = m.seq), ''),
		m.valid_until`
	routeJoin = ` LEFT JOIN agent_mail r ON r.message_id = m.message_id AND r.peer = m.peer`
)

func (r *route) fields() []any {
	return []any{
		&r.Peer, &r.MessageID, &r.ReceivedAt, &r.messageType, &r.handled, &r.agent, &r.instance, &r.holder, &r.readBy, &r.claimedAt, (*string)(&r.reported),
		&r.isLocal, &r.author, &r.authorInstance, &r.conversation, &r.validUntil,
	}
}

func routeOf(tx SQL, m Mail) (r route, found bool, err error) {
	found, err = tx.Row("SELECT "+routeColumns+" FROM message m"+routeJoin+" WHERE m.message_id = ? AND m.peer = ?", []any{m.MessageID, m.Peer}, r.fields()...)
	return r, found, err
}

// unhandled returns the unhandled messages for which keep is true, oldest first. It omits
// those for which [Silence] was called.
func unhandled(tx SQL, keep func(route) bool) ([]route, error) { return unhandledFor(tx, "", keep) }

// unhandledFor is unhandled without the messages that were announced under a key, unless that is "".
func unhandledFor(tx SQL, key string, keep func(route) bool) (list []route, err error) {
	var r route
	err = tx.Rows("SELECT "+routeColumns+" FROM message m INDEXED BY message_waiting"+routeJoin+` WHERE m.handled = 0 AND m.quiet = 0 AND m.seq > 0
		AND (?1 = '' OR NOT EXISTS (SELECT 1 FROM agent_announced WHERE message_id = m.message_id AND peer = m.peer AND cursor = ?1)) ORDER BY m.seq`, []any{key}, func() error {
		if keep(r) {
			list = append(list, r)
		}
		return nil
	}, r.fields()...)
	return list, err
}

// view is an agent among the instances that run at one moment.
type view struct {
	name         string
	instance     string // "" for a command that belongs to no instance
	running      []Instance
	leases       []lease
	types        []string
	conversation string
	now          int64
	tokens       func() []Token // reads the file only if it is called
}

// view returns the view of a caller that is no agent.
func (r *Registry) view() (v view, err error) {
	v.now, v.tokens = r.Now(), sync.OnceValue(r.Tokens)
	if v.running, err = r.running(); err == nil {
		v.leases, err = r.leases() // second, because an instance starts its lease before it exits
	}
	return v, err
}

func (a *Agent) view() (view, error) {
	v, err := a.registry.view()
	v.name, v.instance, v.types, v.conversation = a.name, a.instanceAmong(v.running), a.types, a.conversation
	return v, err
}

// isLeased reports whether the claim of a message outlasts its instance.
func (v view) isLeased(r route) bool { return slices.Contains(v.leases, lease{r.holder, r.instance}) }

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
	case v.conversation != "" && v.conversation != r.conversation:
		return false
	case r.authorInstance != "" && r.authorInstance == v.instance:
		return false // it is for another instance of the author's name
	case v.instance != "" && r.instance == v.instance:
		return true
	case !v.holds(r):
		return r.holder == v.name || !v.isLeased(r)
	}
	return v.instance == "" && v.has(r)
}

// claim returns the messages that find selects, and makes them the instance's. If read is true, the
// caller gets their content. It takes the store's write lock only if there is something to record.
func (a *Agent) claim(ctx context.Context, read bool, find func(SQL, view) ([]route, error)) (list []Claimed, err error) {
	for write, again := false, true; again && err == nil; write = true {
		err = a.registry.transact(ctx, write, func(tx *store.Tx) error {
			list, again = nil, false
			v, err := a.view() // under the lock, so that it has every instance with a claim
			if err != nil {
				return err
			}
			routes, err := find(tx.ForFeature(), v)
			for i := 0; err == nil && i < len(routes); i++ {
				r := routes[i]
				list = append(list, r.Claimed)
				takes := v.instance != "" && r.instance != v.instance
				reads := read && (takes || !v.isRead(r) && v.has(r))
				if r.handled || !takes && !reads {
					continue
				}
				if again = !write; write && takes {
					err = v.takeOver(tx, r)
				}
				if write && reads && err == nil {
					_, err = tx.ForFeature().Exec("UPDATE agent_mail SET read_by = ?, reported = '' WHERE message_id = ? AND peer = ?", cmp.Or(v.instance, byCommand), r.MessageID, r.Peer)
				}
			}
			return err
		})
	}
	return list, err
}

// has reports whether a message is addressed to the agent, or was last claimed by it.
func (v view) has(r route) bool { return r.agent == v.name || r.holder == v.name }

// takeOver makes a message the instance's. The owner is told if another instance had it and still runs.
func (v view) takeOver(tx *store.Tx, r route) error {
	if v.runs(r.instance) && v.needsReport(r) {
		agent, s := v.state(r)
		if err := notify.Owner(tx, s.Sentence(agent)+" It has passed to "+v.name+".", v.now); err != nil {
			return err
		}
	}
	_, err := tx.ForFeature().Exec(`INSERT INTO agent_mail (message_id, peer, instance, holder, claimed_at) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT DO UPDATE SET instance = ?3, holder = ?4, claimed_at = ?5, read_by = '', reported = '', agent = iif(agent = ?4, agent, '')`,
		r.MessageID, r.Peer, v.instance, v.name, v.now)
	return err
}

// SetRead records that the agent has got the content of a message. It claims no free message, and
// does nothing for nil.
func (a *Agent) SetRead(ctx context.Context, m Mail) error {
	if a == nil {
		return nil
	}
	_, err := a.claim(ctx, true, func(tx SQL, v view) ([]route, error) {
		r, _, err := routeOf(tx, m)
		if err != nil || !v.has(r) || !v.gets(r) {
			return nil, err
		}
		return []route{r}, nil
	})
	return err
}

// Take reports whether the agent gets a message, and claims it if it is free. It then counts as
// read. A command that belongs to no instance claims nothing. An unknown message is left to the caller.
func (a *Agent) Take(ctx context.Context, m Mail) (bool, error) {
	if a == nil {
		return true, nil
	}
	list, err := a.claim(ctx, true, func(tx SQL, v view) ([]route, error) {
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

// IsTrashed reports whether a message is in the trash. Such a message wakes no agent, but
// scripts and handlers still get it.
func IsTrashed(tx SQL, m Mail) (bool, error) {
	return tx.Row("SELECT 1 FROM message m CROSS JOIN mail ON mail.source = m.seq WHERE m.message_id = ? AND m.peer = ? AND +mail.folder = 'trash'",
		[]any{m.MessageID, m.Peer}, new(int64))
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

// Silenced returns those of the messages for which [Silence] was called, and the notices. Callers without a
// name ask this instead of [Agent.Waking].
func (r *Registry) Silenced(ctx context.Context, list []Mail) (silenced map[Mail]bool, err error) {
	if silenced = map[Mail]bool{}; len(list) == 0 {
		return silenced, nil
	}
	return silenced, r.db(ctx, false, func(tx SQL) (err error) {
		for i := 0; err == nil && i < len(list); i++ {
			silenced[list[i]], err = tx.Row("SELECT 1 FROM message WHERE message_id = ? AND peer = ? AND quiet", []any{list[i].MessageID, list[i].Peer}, new(int64))
			if err == nil && !silenced[list[i]] {
				silenced[list[i]], err = IsNotice(tx, list[i])
			}
		}
		return err
	})
}
