package delivery

import (
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// maxRetractions limits how often a retraction is sent for one message, so that a peer
// that always answers thread_busy cannot cause an endless exchange.
const maxRetractions = 8

// retractor is a profile rule with messages that must not bind once they have expired.
// A packet carries no expiry, and a late receipt must be committed
// (08#sender-state-and-busy-threads step 4), so only another message can undo one.
type retractor interface {
	Retraction(messageType string) (retraction string, body wire.Value, ok bool)
}

// retraction returns the message that undoes an entry, if its type has one.
func (n *Node) retraction(e store.OutboxEntry) (m Message, ok bool) {
	rule, _ := n.profiles.Rule(e.Type)
	if r, is := rule.(retractor); is {
		m = Message{To: e.Peer, ThreadID: e.ThreadID}
		m.Type, m.Body, ok = r.Retraction(e.Type)
	}
	return m, ok
}

// markIfLate compares a delivered entry's expiry with the timestamp of its receipt. The
// local time would also count a message whose receipt was merely fetched late.
func (n *Node) markIfLate(e *store.OutboxEntry, receiptAt int64) {
	if _, ok := n.retraction(*e); ok && !e.Abandoned && ExpiresAt(*e) != 0 && receiptAt >= ExpiresAt(*e) {
		e.Reason = ReasonArrivedLate
	}
}

// retractLate queues a retraction if the newest message of a thread arrived late. It
// runs after each receipt, because a later message may have kept the thread busy.
// settled is the entry that the receipt answers.
func (n *Node) retractLate(tx *store.Tx, settled store.OutboxEntry, now int64) error {
	rule, profileID, _ := n.profiles.CommitRule(settled.Type)
	if _, ok := rule.(retractor); !ok {
		return nil
	}
	heads, err := tx.ThreadEntries(profileID, settled.Peer, settled.ThreadID, 1)
	if err != nil || len(heads) == 0 || heads[0].Sender != n.id.ACEID() {
		return err
	}
	late, _, err := tx.Outbox(heads[0].MessageID)
	if err != nil || late.Reason != ReasonArrivedLate {
		return err
	}
	if settled.Type == late.Type && settled.MessageID != late.MessageID {
		late.Reason = "" // a sender who repeats the message still means it
		return tx.SaveOutbox(late)
	}
	m, ok := n.retraction(late)
	if m.RequestID, err = nextRetraction(tx, late); err != nil || !ok || m.RequestID == "" {
		return err
	}
	err = n.enqueueRetraction(tx, m, now)
	if code := fault.CodeOf(err); code == "" || code == fault.StorageFailed || code == fault.LockBusy {
		return err
	}
	return nil // the thread is busy or the contact has ended; the receipt still counts
}

// nextRetraction returns the request ID of the retraction that is due, or "". One that
// crossed a message of the peer was rejected together with it
// (08#sender-state-and-busy-threads), so another follows.
func nextRetraction(tx *store.Tx, late store.OutboxEntry) (string, error) {
	for i := range maxRetractions {
		id := fmt.Sprintf("retraction %d of %s", i+1, late.MessageID)
		earlier, used, err := tx.OutboxByRequest(late.Peer, id)
		if err != nil || !used {
			return id, err
		}
		if earlier.RemoteCode != string(fault.ThreadBusy) {
			break
		}
	}
	return "", nil
}

// enqueueRetraction queues m without consulting the policy. The policy has passed the
// late message together with its deadline, and a retraction only enforces that deadline.
// Its body is fixed, so it discloses nothing.
func (n *Node) enqueueRetraction(tx *store.Tx, m Message, now int64) error {
	content, err := n.content(m)
	if err != nil {
		return err
	}
	return n.enqueue(tx, store.OutboxEntry{
		MessageID: suite.NewMessageID(), Peer: m.To, Content: content, Type: m.Type, ThreadID: m.ThreadID,
		RequestID: m.RequestID, CreatedAt: now, State: store.Pending, NextAttemptAt: now,
	}, m.Body, now)
}
