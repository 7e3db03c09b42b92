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
func (n *Node) retraction(entry store.OutboxEntry) (Message, bool) {
	rule, _ := n.profiles.Rule(entry.Type)
	retracting, ok := rule.(retractor)
	if !ok {
		return Message{}, false
	}

	messageType, body, ok := retracting.Retraction(entry.Type)
	return Message{To: entry.Peer, ThreadID: entry.ThreadID, Type: messageType, Body: body}, ok
}

// markIfLate marks a delivered entry for retraction if it arrived after its expiry. It uses the
// receipt's timestamp, because the local time would also count a receipt that was fetched late.
func (n *Node) markIfLate(entry *store.OutboxEntry, receiptAt int64) {
	_, retractable := n.retraction(*entry)
	expiresAt := ExpiresAt(*entry)
	arrivedLate := expiresAt != 0 && receiptAt >= expiresAt

	if retractable && arrivedLate && !entry.Abandoned {
		entry.Reason = ReasonArrivedLate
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

	newest, err := tx.ThreadEntries(profileID, settled.Peer, settled.ThreadID, 1)
	if err != nil {
		return err
	}
	newestIsOwn := len(newest) > 0 && newest[0].Sender == n.id.ACEID()
	if !newestIsOwn {
		return nil
	}

	entry, _, err := tx.Outbox(newest[0].MessageID)
	if err != nil {
		return err
	}
	if entry.Reason != ReasonArrivedLate {
		return nil
	}

	// A sender who repeats the late message still means it.
	wasRepeated := settled.Type == entry.Type && settled.MessageID != entry.MessageID
	if wasRepeated {
		entry.Reason = ""
		return tx.SaveOutbox(entry)
	}
	return n.retract(tx, entry, now)
}

// retract queues the retraction of a late entry, if one is due and the outbox accepts it.
func (n *Node) retract(tx *store.Tx, late store.OutboxEntry, now int64) error {
	requestID, err := nextRetraction(tx, late)
	if err != nil {
		return err
	}
	message, retractable := n.retraction(late)
	if !retractable || requestID == "" {
		return nil
	}

	message.RequestID = requestID
	err = n.enqueueRetraction(tx, message, now)
	switch fault.CodeOf(err) {
	case "", fault.StorageFailed, fault.LockBusy:
		return err
	default:
		return nil // the thread is busy or the contact has ended; the receipt still counts
	}
}

// nextRetraction returns the request ID of the retraction that is due, or "" if none is. A
// retraction that crosses a message of the peer is rejected with thread_busy
// (08#sender-state-and-busy-threads), and only then is another one due.
func nextRetraction(tx *store.Tx, late store.OutboxEntry) (string, error) {
	for i := range maxRetractions {
		requestID := fmt.Sprintf("retraction %d of %s", i+1, late.MessageID)
		earlier, used, err := tx.OutboxByRequest(late.Peer, requestID)
		if err != nil {
			return "", err
		}

		if !used {
			return requestID, nil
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

	entry := store.OutboxEntry{
		MessageID:     suite.NewMessageID(),
		Peer:          m.To,
		Content:       content,
		Type:          m.Type,
		ThreadID:      m.ThreadID,
		RequestID:     m.RequestID,
		CreatedAt:     now,
		State:         store.Pending,
		NextAttemptAt: now,
	}
	return n.enqueue(tx, entry, m.Body, now)
}
