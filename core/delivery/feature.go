package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

func featureMessage(m store.Message, body wire.Value) feature.Message {
	return feature.Message{ID: m.MessageID, Peer: m.Peer, Type: m.Type, ThreadID: m.ThreadID, Body: body, SentAt: m.SentAt}
}

func featureEntry(e store.OutboxEntry, body wire.Value) feature.Message {
	return feature.Message{ID: e.MessageID, Peer: e.Peer, Type: e.Type, ThreadID: e.ThreadID, Body: body, SentAt: e.CreatedAt}
}

// queueForFeature implements [feature.Tx.Queue].
func (n *Node) queueForFeature(tx *store.Tx, m feature.Message, now int64) (id string, err error) {
	entry, err := n.newEntry(Message{To: m.Peer, Type: m.Type, ThreadID: m.ThreadID, Body: m.Body}, now)
	if err != nil {
		return "", err
	}
	if entry.Control {
		if err = n.mayEnqueue(tx, entry, m.Body, now); err == nil {
			err = tx.AddOutbox(entry)
		}
	} else if entry, _, err = n.judgeEntry(tx, entry, searchMessage(m.ThreadID, m.Body, noSecret), now); err == nil {
		err = n.enqueue(tx, entry, m.Body, now)
	}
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
