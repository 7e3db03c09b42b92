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

func (n *Node) lapsedContacts(tx *store.Tx, now int64) ([]string, error) { return tx.Reconnecting(now) }

func (n *Node) expectedReconnects(tx *store.Tx, now int64) (int, error) {
	if !n.reconnect {
		return 0, nil
	}
	peers, err := tx.Reconnecting(now)
	return len(peers), err
}

// MarkLapses marks the contacts whose permits have expired. Codes: storage_failed, lock_busy.
func (n *Node) MarkLapses(ctx context.Context, now int64) error {
	var peers []string
	find := func(tx *store.Tx) (err error) {
		peers, err = tx.UnmarkedLapses(now)
		return err
	}
	if err := n.store.View(ctx, find); err != nil || len(peers) == 0 {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error {
		err := find(tx)
		for i := 0; err == nil && i < len(peers); i++ {
			err = tx.MarkLapsed(peers[i], now, now+reconnectSeconds)
		}
		return err
	})
}

// CheckLapse marks one contact if it has lapsed, also because of a new signing key. It
// reports whether the attempts to reconnect go on. Codes: storage_failed, lock_busy.
func (n *Node) CheckLapse(ctx context.Context, id string, now int64) (reconnecting bool, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		p, err := n.peers.Load(tx, id, now)
		if err == nil {
			reconnecting, err = n.checkLapse(tx, p, now)
		}
		return err
	})
	return reconnecting, err
}

func (n *Node) checkLapse(tx *store.Tx, p peers.Peer, now int64) (reconnecting bool, err error) {
	if valid, err := n.peers.HeldPermit(tx, p, now); err != nil || valid != nil {
		return false, err
	}
	kept, ok, err := tx.Permit(p.ID, store.PermitHeld)
	if err != nil || !ok || kept.IssuedAt > now+wire.TimestampWindowSeconds { // the clock is behind
		return false, err
	}
	if err := tx.MarkLapsed(p.ID, now, now+reconnectSeconds); err != nil {
		return false, err
	}
	until, err := tx.ReconnectUntil(p.ID)
	return until > now, err
}
