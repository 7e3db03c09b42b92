package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// featureMessage returns a received message as the features see it.
func featureMessage(m store.Message, body wire.Value) feature.Message {
	return feature.Message{
		ID:         m.MessageID,
		Peer:       m.Peer,
		Type:       m.Type,
		ThreadID:   m.ThreadID,
		Body:       body,
		SentAt:     m.SentAt,
		WrittenAt:  m.TimeOfWriting(),
		ValidUntil: m.ValidUntil,
	}
}

// featureEntry returns an outbox entry as the features see it.
func featureEntry(e store.OutboxEntry, body wire.Value) feature.Message {
	return feature.Message{
		ID:         e.MessageID,
		Peer:       e.Peer,
		Type:       e.Type,
		ThreadID:   e.ThreadID,
		Body:       body,
		SentAt:     e.CreatedAt,
		WrittenAt:  e.TimeOfWriting(),
		ValidUntil: e.ValidUntil,
	}
}

// queueForFeature implements [feature.Tx.Queue].
func (n *Node) queueForFeature(tx *store.Tx, m feature.Message, now int64) (id string, err error) {
	entry, err := n.newEntry(Message{To: m.Peer, Type: m.Type, ThreadID: m.ThreadID, Body: m.Body}, now)
	if err != nil {
		return "", err
	}

	err = n.addFeatureEntry(tx, entry, m, now)
	if _, denied := errors.AsType[*policy.Denied](err); denied {
		if err := note(tx, audit.MessageDenied, m.Peer, now); err != nil {
			return "", err
		}
	}
	if err != nil {
		return "", err
	}
	return entry.MessageID, nil
}

// addFeatureEntry checks and stores the entry for a feature's message. The owner's policy does
// not apply to a control message.
func (n *Node) addFeatureEntry(tx *store.Tx, entry store.OutboxEntry, m feature.Message, now int64) error {
	if entry.Control {
		if err := n.mayEnqueue(tx, entry, m.Body, now); err != nil {
			return err
		}
		return tx.AddOutbox(entry)
	}

	entry, _, err := n.judgeEntry(tx, entry, searchMessage(m.ThreadID, m.Body, noSecret), now)
	if err != nil {
		return err
	}
	return n.enqueue(tx, entry, m.Body, now)
}
