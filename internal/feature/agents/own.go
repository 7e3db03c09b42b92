package agents

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/feature"
)

// OwnMessageID returns the ID of a message between own agents. The same sender and request
// ID give the same message ID.
func (a *Agent) OwnMessageID(requestID string) string {
	if requestID == "" {
		return suite.NewMessageID()
	}
	h := suite.Hex256([]byte(a.Name() + "/" + requestID))
	return fmt.Sprintf("%s-%s-4%s-8%s-%s", h[:8], h[8:12], h[12:15], h[15:18], h[18:30])
}

// Deliver puts a message for the own agent to into the inbox, under the owner's policy and
// budget. m.Peer is the identity's own ACE ID. If to is "", m is a reply and goes to the
// other party of its thread. A message that needs approval waits in the outbox.
//
// Codes: unknown_peer, and those of [feature.Tx.Judge].
func (r *Registry) Deliver(tx *feature.Tx, from *Agent, to string, m feature.Message) (held bool, err error) {
	v := view{name: unnamed}
	if from != nil {
		if v, err = from.author(tx); err != nil {
			return false, err
		}
	}
	instance := ""
	if to == "" {
		to, instance, err = v.otherParty(tx, m)
	} else if known, failed := isKnown(tx, to); !known {
		err = cmp.Or[error](failed, fault.New(fault.UnknownPeer, "you have no agent with the name %s", to))
	}
	if err != nil {
		return false, err
	}
	role, err := v.roleOf(tx, to, m)
	if err == nil && role != chainStep {
		err = excuseFromChain(tx, m.Peer)
	}
	if err != nil {
		return false, err
	}
	if err := tx.Judge(m); errors.Is(err, feature.ErrHeld) {
		_, err = tx.Exec("INSERT INTO agent_held VALUES (?, ?, ?)", m.ID, to, instance)
		return true, err
	} else if err != nil {
		return false, err
	}
	by := store.Writer{Token: TokenOf(tx.Context()), Program: policy.Sender(m.Sender).IsAutomatic()}
	if err = storeOwn(tx, m, route{agent: to, instance: instance, author: v.name, authorInstance: v.instance}, by); err == nil {
		err = r.reportNew(tx, m)
	}
	if err == nil && role == chainAnswer { // the asker's next message is no reply to it
		err = excuseFromChain(tx, m.Peer)
	}
	return false, err
}

// deliverHeld puts a message into the inbox that [Registry.Deliver] had left in the outbox. The
// mailbox then lists only the received message.
func (r *Registry) deliverHeld(tx *feature.Tx, m feature.Message) error {
	var to route
	_, err := tx.Row(`SELECT iif(h.agent = ?2 OR h.agent IN (SELECT name FROM agent), h.agent, ''), h.instance, coalesce(nullif(o.agent, ''), ?2), coalesce(o.instance, '')
		FROM agent_held h LEFT JOIN agent_outgoing o USING (message_id) WHERE message_id = ?1`, []any{m.ID, unnamed}, &to.agent, &to.instance, &to.author, &to.authorInstance)
	if err != nil {
		return err
	}
	if _, err := tx.Exec("DELETE FROM mail WHERE source = -(SELECT seq FROM outbox WHERE message_id = ?)", m.ID); err != nil {
		return err
	}
	by, err := tx.Store.WriterOfOutgoing(m.ID)
	if err != nil {
		return err
	}
	review, err := tx.Store.Review(m.Peer, m.ID)
	if by.Program = by.Program || policy.Sender(review.Sender).IsAutomatic(); err == nil {
		err = storeOwn(tx, m, to, by)
	}
	if err != nil {
		return err
	}
	return r.reportNew(tx, m)
}

// storeOwn puts a local message into the inbox, with the recipient and the author that to has.
func storeOwn(tx *feature.Tx, m feature.Message, to route, by store.Writer) error {
	err := tx.Store.AddMessage(store.Message{
		MessageID:  m.ID,
		Peer:       m.Peer,
		Type:       m.Type,
		ThreadID:   m.ThreadID,
		Body:       m.Body.Canonical(),
		SentAt:     tx.Now,
		ReceivedAt: tx.Now,
		WrittenAt:  m.WrittenAt,
		ValidUntil: m.ValidUntil,
	})
	if err != nil {
		return err
	}
	_, err = tx.Exec("INSERT INTO agent_mail (message_id, peer, thread_id, agent, instance, author, author_instance) VALUES (?, ?, ?, ?, ?, ?, ?)",
		m.ID, m.Peer, m.ThreadID, to.agent, to.instance, to.author, to.authorInstance)
	if err == nil && by.Program {
		_, err = tx.Exec("INSERT INTO agent_mail_writer VALUES (?, ?, ?)", m.ID, m.Peer, by.Token)
	}
	return err
}

// otherParty returns the author of the newest message of a thread that the caller has not
// written. If there is none, it returns the recipient of the caller's own message.
func (v view) otherParty(tx *feature.Tx, m feature.Message) (agent, instance string, err error) {
	var r route
	var isOwn bool
	found, err := tx.Row(`SELECT r.author, r.author_instance, r.agent, r.instance, r.author = ?3 AND (r.agent <> ?3 OR r.author_instance = ?4) AS own
		FROM agent_mail r JOIN message m ON r.message_id = m.message_id AND r.peer = m.peer
		WHERE r.peer = ?1 AND r.thread_id = ?2 AND r.author <> '' ORDER BY own, m.seq DESC LIMIT 1`,
		[]any{m.Peer, m.ThreadID, v.name, v.instance}, &r.author, &r.authorInstance, &r.agent, &r.instance, &isOwn)
	switch {
	case err != nil || !found:
		return "", "", cmp.Or[error](err, fault.New(fault.UnknownPeer, "none of your agents has written in the thread %.80q", m.ThreadID))
	case isOwn:
		return r.agent, r.instance, nil
	}
	return r.author, r.authorInstance, nil
}
