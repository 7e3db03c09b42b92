package agents

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/notify"
	"github.com/ace-toolkit/ace/internal/threadid"
)

// Hooks returns the feature's hooks. caller returns the agent as which a call acts.
func Hooks(registry func() *Registry, caller func(context.Context) *Agent) feature.Hooks {
	return feature.Hooks{
		Queued:   func(tx *feature.Tx, m feature.Message) error { return caller(tx.Context()).queued(tx, m) },
		Received: func(tx *feature.Tx, m feature.Message) error { return registry().received(tx, m) },
	}
}

// queued records who waits for the answers to a message.
func (a *Agent) queued(tx *feature.Tx, m feature.Message) error {
	var v view
	var err error
	switch {
	case a != nil:
		if v, err = a.view(); err != nil {
			return err
		}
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

// namesItsOpener reports whether the route of a message in a thread depends on which side has
// opened it, even if no agent takes part.
func namesItsOpener(threadID string) bool {
	t, _ := threadid.Parse(threadID)
	return t.Agent != "" || t.Question
}

func peerHasWritten(tx *feature.Tx, m feature.Message) (bool, error) {
	return tx.Row("SELECT 1 FROM agent_mail WHERE peer = ? AND thread_id = ? LIMIT 1", []any{m.Peer, m.ThreadID}, new(int64))
}

// received records whom a message is for.
func (r *Registry) received(tx *feature.Tx, m feature.Message) error {
	agent, instance, err := addressee(tx, m)
	if err != nil || agent == "" && !namesItsOpener(m.ThreadID) {
		return err
	}
	if err := r.announceIfStopped(tx, agent); err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO agent_mail (message_id, peer, thread_id, agent, instance) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT DO UPDATE SET thread_id = ?3, agent = ?4, instance = ?5`, m.ID, m.Peer, m.ThreadID, agent, instance)
	return err
}

// announceIfStopped tells the owner when mail begins to wait for an agent that does not run.
// The caller has not recorded the message yet.
func (r *Registry) announceIfStopped(tx *feature.Tx, agent string) error {
	if agent == "" || agent == unnamed {
		return nil
	}
	running, _ := r.running() // a broken folder must not stop receiving
	if slices.ContainsFunc(running, func(i Instance) bool { return i.Name == agent }) {
		return nil
	}
	told, err := tx.Row("SELECT 1 FROM message m INDEXED BY message_unhandled"+routeJoin+" WHERE m.handled = 0 AND m.seq > 0 AND r.agent = ? AND r.holder = '' AND r.announced = '' LIMIT 1",
		[]any{agent}, new(int64))
	if err != nil || told {
		return err
	}
	return notify.Owner(tx.Store, "Mail waits for the agent "+agent+", which is not running.", tx.Now)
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
	switch {
	case err != nil || agent != "":
		return agent, instance, err
	case answers && t.Question:
		return unnamed, "", nil
	case answers: // the name in the thread is that of the peer's agent
		return "", "", nil
	}
	if known, err := isKnown(tx, t.Agent); err != nil || !known {
		return "", "", err
	}
	return t.Agent, "", nil
}

func isKnown(tx SQL, name string) (bool, error) {
	return tx.Row("SELECT 1 FROM agent WHERE name = ?", []any{name}, new(int64))
}

// Silence keeps a received message from waking any agent. Agents can still read it. Another
// feature calls it from its Hooks.Received.
func Silence(tx *feature.Tx, m feature.Message) error {
	_, err := tx.Exec("INSERT INTO agent_mail (message_id, peer, quiet) VALUES (?, ?, 1) ON CONFLICT DO UPDATE SET quiet = 1", m.ID, m.Peer)
	return err
}
