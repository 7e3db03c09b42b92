package delivery

import (
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// A local message is one from this identity to itself, which a feature delivers. It enters the
// outbox only to wait for approval, and is never sent.

// judgeForFeature implements [feature.Tx.Judge].
func (n *Node) judgeForFeature(tx *store.Tx, m feature.Message, now int64) error {
	if m.Peer != n.id.ACEID() {
		return n.passSearched(tx, m, searchMessage(m.ThreadID, m.Body, noSecret), now)
	}
	return n.judgeLocal(tx, m, now)
}

// judgeLocal judges a local message, and holds it if it needs approval.
func (n *Node) judgeLocal(tx *store.Tx, m feature.Message, now int64) error {
	content, err := n.encodeContent(Message{Type: m.Type, ThreadID: m.ThreadID, Body: m.Body})
	if err != nil {
		return err
	}
	entry := store.OutboxEntry{
		MessageID:     m.ID,
		Peer:          n.id.ACEID(),
		Content:       content,
		Type:          m.Type,
		ThreadID:      m.ThreadID,
		CreatedAt:     now,
		State:         store.Pending,
		NextAttemptAt: now,
		Deadline:      m.ValidUntil,
		ValidUntil:    m.ValidUntil,
		Enforced:      m.ValidUntil != 0,
	}

	entry, err = n.underPolicy(tx, entry, searchMessage(m.ThreadID, m.Body, noSecret), now)
	if err != nil {
		return err
	}
	sender := n.policy().Sender
	if !sender.IsAutomatic() {
		return nil // the owner's own command is its approval
	}
	if entry.State != store.PendingApproval {
		return n.recordSender(tx, entry, now)
	}

	add := func() error { return tx.AddOutbox(entry) }
	if err := n.features.Enqueue(tx, featureEntry(entry, m.Body), string(sender), now, add); err != nil {
		return err
	}
	if err := n.recordSender(tx, entry, now); err != nil {
		return err
	}
	return feature.ErrHeld
}

func (n *Node) isLocal(e store.OutboxEntry) bool { return e.Peer == n.id.ACEID() }

// finishApproval shows an approved entry to the features. A local one is then delivered.
func (n *Node) finishApproval(tx *store.Tx, e *store.OutboxEntry, m feature.Message, now int64) error {
	if n.isLocal(*e) {
		if err := tx.SaveOutbox(*e); err != nil { // this change of state is the news of the approval
			return err
		}
		e.State = store.Delivered
		e.SettledAt = now
	}
	return n.features.Decide(tx, m, feature.Approved, now)
}
