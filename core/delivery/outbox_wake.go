package delivery

import (
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
)

// wakeForPermit makes the messages due that have waited for a peer's permit. It implements
// [peers.Config.OnNewPermit].
func (n *Node) wakeForPermit(tx *store.Tx, permit peers.NewPermit, now int64) error {
	if err := resumeIfLapsed(tx, permit.Peer, now); err != nil {
		return err
	}
	if err := n.noteReturn(tx, permit.Peer, now); err != nil {
		return err
	}
	if permit.First {
		return n.resumeAwaiting(tx, permit.Peer, now)
	}
	return nil
}

// resumeIfLapsed makes the messages that have waited for a peer's new permit due.
func resumeIfLapsed(tx *store.Tx, id string, now int64) error {
	if until, err := tx.ReconnectUntil(id); err != nil || until == 0 {
		return err
	}
	return tx.MakeDueFor(id, now)
}

// resumeAwaiting sends the messages that features have queued ahead of a peer's first permit.
func (n *Node) resumeAwaiting(tx *store.Tx, id string, now int64) error {
	if n.features.IsEmpty() {
		return nil
	}
	n.features.SendSoon(id)
	return tx.MakeDueFor(id, now)
}
