package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// A contact has lapsed when no valid permit from it is held: it has expired during an
// absence, or the peer's new signing key has voided it. Every identity repeats a request to
// its lapsed contacts, which discloses nothing new. It also seals a permit for them
// (Node.SealPermits). For peers that lack sealed permits, an identity whose owner has enabled
// reconnecting opens its card. One open card is enough, because the request and its answer
// each carry a permit (05#flow).

// ReasonReconnect is the reason for expecting the request of a lapsed contact.
const ReasonReconnect = "reconnect"

// reconnectSeconds is how long after a lapse is noticed the attempts to reconnect go on.
const reconnectSeconds = 400 * 86400

func (n *Node) lapsedContacts(tx *store.Tx, now int64) ([]string, error) {
	return tx.Reconnecting(now)
}

// expectedReconnects counts the lapsed contacts for which the card is open.
func (n *Node) expectedReconnects(tx *store.Tx, now int64) (int, error) {
	if !n.reconnect {
		return 0, nil
	}

	lapsed, err := tx.Reconnecting(now)
	if err != nil {
		return 0, err
	}
	return len(lapsed), nil
}

// MarkLapses marks the contacts whose permits have expired. Codes: storage_failed, lock_busy.
func (n *Node) MarkLapses(ctx context.Context, now int64) error {
	// There are usually none, so check before taking the write lock.
	var lapsed []string
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		lapsed, err = tx.UnmarkedLapses(now)
		return err
	})
	if err != nil {
		return err
	}
	if len(lapsed) == 0 {
		return nil
	}

	return n.store.Update(ctx, func(tx *store.Tx) error {
		lapsed, err := tx.UnmarkedLapses(now)
		if err != nil {
			return err
		}

		for _, peer := range lapsed {
			if err := tx.MarkLapsed(peer, now, now+reconnectSeconds); err != nil {
				return err
			}
		}
		return nil
	})
}

// CheckLapse marks one contact if it has lapsed, also because of a new signing key. It
// reports whether the attempts to reconnect go on. Codes: storage_failed, lock_busy.
func (n *Node) CheckLapse(ctx context.Context, id string, now int64) (reconnecting bool, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		peer, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		reconnecting, err = n.checkLapse(tx, peer, now)
		return err
	})
	return reconnecting, err
}

// checkLapse is [Node.CheckLapse] inside a transaction.
func (n *Node) checkLapse(tx *store.Tx, p peers.Peer, now int64) (reconnecting bool, err error) {
	validPermit, err := n.peers.HeldPermit(tx, p, now)
	if err != nil {
		return false, err
	}
	if validPermit != nil {
		return false, nil
	}

	stored, found, err := tx.Permit(p.ID, store.PermitHeld)
	if err != nil {
		return false, err
	}
	clockIsBehind := stored.IssuedAt > now+wire.TimestampWindowSeconds
	if !found || clockIsBehind {
		return false, nil
	}

	if err := tx.MarkLapsed(p.ID, now, now+reconnectSeconds); err != nil {
		return false, err
	}
	until, err := tx.ReconnectUntil(p.ID)
	if err != nil {
		return false, err
	}
	return until > now, nil
}
