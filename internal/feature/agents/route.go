package agents

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Hooks returns the feature's hooks for the identity with the ACE ID self. caller returns the agent
// as which a call acts.
func Hooks(self func() string, registry func() *Registry, caller func(context.Context) *Agent, read PostReader) feature.Hooks {
	return feature.Hooks{
		Queued: func(tx *feature.Tx, m feature.Message) error {
			if err := caller(tx.Context()).queued(tx, m); err != nil {
				return err
			}
			record, isPost, err := postOfCopy(tx, m)
			if token := TokenOf(tx.Context()); err == nil && !isPost && (token != "" || policy.Sender(m.Sender).IsAutomatic()) {
				_, err = tx.Exec("INSERT OR REPLACE INTO outbox_token VALUES (?, ?)", m.ID, token)
			}
			if err != nil || !isPost || record.MessageID != m.ID || record.Approval == int64(feature.ApprovalMissing) {
				return err
			}
			return registry().wakeOwn(tx, record, m, read)
		},
		Decided: func(tx *feature.Tx, m feature.Message, d feature.Decision) error {
			if d != feature.Approved {
				return nil
			}
			if m.Peer == self() {
				return registry().deliverHeld(tx, m)
			}
			record, isPost, err := postOfCopy(tx, m)
			if err != nil || !isPost {
				return err
			}
			return registry().wakeOwn(tx, record, m, read)
		},
		Received: func(tx *feature.Tx, m feature.Message) error {
			p, err := receivedPost(tx, m, read)
			if err != nil {
				return err
			}
			p.validUntil = m.ValidUntil
			return registry().received(tx, m, p, self())
		},
	}
}

func postOfCopy(tx *feature.Tx, m feature.Message) (store.Post, bool, error) {
	if _, ok := threadid.ParsePost(m.ThreadID); !ok {
		return store.Post{}, false, nil
	}
	return tx.Store.PostOfCopy(m.ID)
}

// receivedPost returns the zero Post for a message that is no post.
func receivedPost(tx *feature.Tx, m feature.Message, read PostReader) (Post, error) {
	if _, ok := threadid.ParsePost(m.ThreadID); !ok {
		return Post{}, nil
	}
	record, isPost, err := tx.Store.PostOfMessage(m.Peer, m.ID)
	if err != nil || !isPost {
		return Post{}, err
	}
	return read(tx, record, m)
}

// queued records who waits for the answers to a message.
func (a *Agent) queued(tx *feature.Tx, m feature.Message) error {
	var v view
	copied, err := v.readAuthorOfPost(tx, m)
	switch {
	case err != nil || copied && v.name == "":
		return err
	case copied:
	case a != nil:
		if v, err = a.author(tx); err != nil {
			return err
		}
	case IsAsking(tx.Context()):
		v.name = unnamed
	case !namesItsOpener(m.ThreadID):
		return nil
	default:
		if answers, err := peerHasWritten(tx, m); err != nil || answers {
			return err
		}
	}
	_, err = tx.Exec("INSERT OR REPLACE INTO agent_outgoing (message_id, peer, exchange, agent, instance) VALUES (?, ?, ?, ?, ?)",
		m.ID, m.Peer, cmp.Or(threadid.Opens(m.ThreadID), threadid.Reply(m.ID)), v.name, v.instance)
	return err
}

// author returns the view of an agent that writes a message. It makes the name known, because
// the answers will wait for it.
func (a *Agent) author(tx *feature.Tx) (view, error) {
	if err := addName(tx, a.name, TokenOf(tx.Context()) == ""); err != nil {
		return view{}, err
	}
	return a.view()
}

// readAuthorOfPost sets v to the author of a post's earlier copy, and reports whether there
// is one. Any process may queue the copy for a member who has just joined.
func (v *view) readAuthorOfPost(tx *feature.Tx, m feature.Message) (bool, error) {
	p, ok := threadid.ParsePost(m.ThreadID)
	if !ok {
		return false, nil
	}
	return tx.Row(`SELECT coalesce(agent, ''), coalesce(instance, '') FROM room_copy LEFT JOIN agent_outgoing USING (message_id)
		WHERE room = ? AND post = ? AND message_id <> ? LIMIT 1`, []any{p.Room, p.ID, m.ID}, &v.name, &v.instance)
}

type askingKey struct{}

// Asking returns a context whose calls queue a post as a question. The thread ID of a post
// does not show that.
func Asking(ctx context.Context) context.Context { return context.WithValue(ctx, askingKey{}, true) }

// IsAsking reports whether ctx comes from [Asking].
func IsAsking(ctx context.Context) bool { return ctx.Value(askingKey{}) != nil }

// namesItsOpener reports whether the route of a message in a thread depends on which side has
// opened it, even if no agent takes part.
func namesItsOpener(threadID string) bool {
	t, _ := threadid.Parse(threadID)
	return t.Agent != "" || t.Question
}

func peerHasWritten(tx *feature.Tx, m feature.Message) (bool, error) {
	return tx.Row("SELECT 1 FROM agent_mail WHERE peer = ? AND thread_id = ? LIMIT 1", []any{m.Peer, m.ThreadID}, new(int64))
}

// received records whom a message is for. p is zero unless the message is a post. A post goes to the
// first agent that it mentions, unless it is an answer for which the asking process waits.
func (r *Registry) received(tx *feature.Tx, m feature.Message, p Post, self string) error {
	agent, instance, err := addressee(tx, m)
	if err != nil {
		return err
	}
	mentioned, shutOut, err := r.mentionedAgents(tx, p)
	if err != nil {
		return err
	}
	if agent == "" && len(mentioned) == 0 && len(shutOut) > 0 { // no other agent may claim it
		agent = shutOut[0]
	}
	if len(mentioned) > 0 && !slices.Contains(mentioned, agent) {
		if awaited, err := tx.Store.IsAwaited(m.Peer, m.ID, tx.Now); err != nil {
			return err
		} else if !awaited {
			agent, instance = mentioned[0], ""
		}
	}
	from := route{author: unnamed}
	from.Peer = self
	err = r.notifyAll(tx, p, from, slices.DeleteFunc(mentioned, func(name string) bool { return name == agent }))
	if err != nil || agent == "" && !namesItsOpener(m.ThreadID) {
		return err
	}
	_, err = tx.Exec(`INSERT INTO agent_mail (message_id, peer, thread_id, agent, instance) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT DO UPDATE SET thread_id = ?3, agent = ?4, instance = ?5`, m.ID, m.Peer, m.ThreadID, agent, instance)
	if err != nil {
		return err
	}
	return r.reportNew(tx, m)
}

// addressee returns the agent that a received message is for, or "" for any. An exchange
// belongs to one peer, so another peer cannot enter it by naming its thread.
func addressee(tx *feature.Tx, m feature.Message) (agent, instance string, err error) {
	if m.ThreadID == "" {
		return "", "", nil
	}
	answers, err := tx.Row("SELECT agent, instance FROM agent_outgoing WHERE peer = ? AND exchange = ? ORDER BY agent <> '' DESC, seq DESC LIMIT 1",
		[]any{m.Peer, threadid.Answers(m.ThreadID)}, &agent, &instance)
	t, _ := threadid.Parse(m.ThreadID)
	if err == nil && !answers && t.ReplyTo != "" { // a private reply to a post names its copy
		answers, err = tx.Row("SELECT agent, instance FROM agent_outgoing WHERE message_id = ? AND peer = ?", []any{t.ReplyTo, m.Peer}, &agent, &instance)
	}
	switch {
	case err != nil || agent != "":
		return agent, instance, err
	case answers && t.Question:
		return unnamed, "", nil
	case answers: // the name in the thread is that of the peer's agent
		return "", "", nil
	}
	if series := threadid.Series(m.ThreadID); series != "" { // a follow-up goes to the agent that has taken part
		found, err := tx.Row("SELECT agent, instance FROM agent_outgoing WHERE peer = ?1 AND exchange > ?2 AND exchange < ?2 || 'g' AND +agent NOT IN ('', ?3) ORDER BY +seq DESC LIMIT 1",
			[]any{m.Peer, series, unnamed}, &agent, &instance)
		if err != nil || found {
			return agent, instance, err
		}
	}
	if known, err := isKnown(tx, t.Agent); err != nil || !known {
		return "", "", err
	}
	return t.Agent, "", nil
}

func isKnown(tx SQL, name string) (bool, error) {
	return tx.Row("SELECT 1 FROM agent WHERE name = ?", []any{name}, new(int64))
}

// Knows reports whether an agent has a name. It reports false after a failure.
func (r *Registry) Knows(ctx context.Context, name string) (known bool) {
	_ = r.db(ctx, false, func(tx SQL) (err error) {
		known, err = isKnown(tx, name)
		return err
	})
	return known
}

// Silence keeps a received message from waking any agent or handler. Agents can still read it.
// Another feature calls it from its Hooks.Received.
func Silence(tx *feature.Tx, m feature.Message) error {
	return tx.Store.SetQuiet(m.Peer, m.ID, tx.Now)
}
