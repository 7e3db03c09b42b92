package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// A contact has lapsed when no valid permit from it is held: it has expired during an
// absence, or the peer's new signing key has voided it. Every identity repeats a request to
// its lapsed contacts, which discloses nothing new. It also seals a permit for them
// (sealed_permits.go). For peers that lack sealed permits, an identity whose owner has enabled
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
		p, err := n.loadPeer(tx, id, now)
		if err == nil {
			reconnecting, err = n.checkLapse(tx, p, now)
		}
		return err
	})
	return reconnecting, err
}

func (n *Node) checkLapse(tx *store.Tx, p peer, now int64) (reconnecting bool, err error) {
	if valid, err := n.heldPermit(tx, p, now); err != nil || valid != nil {
		return false, err
	}
	kept, ok, err := tx.Permit(p.id, store.PermitHeld)
	if err != nil || !ok || kept.IssuedAt > now+wire.TimestampWindowSeconds { // the clock is behind
		return false, err
	}
	if err := tx.MarkLapsed(p.id, now, now+reconnectSeconds); err != nil {
		return false, err
	}
	until, err := tx.ReconnectUntil(p.id)
	return until > now, err
}

// resumeIfLapsed makes the messages that have waited for a peer's new permit due.
func resumeIfLapsed(tx *store.Tx, id string, now int64) error {
	if until, err := tx.ReconnectUntil(id); err != nil || until == 0 {
		return err
	}
	return tx.MakeDueFor(id, now)
}

// explainAbsence replaces a verification failure if a contact's descriptor or signing key
// has merely expired. That happens to anyone who is away, and says nothing against the peer.
// Nothing of published is trusted: a relay may just as well serve no descriptor.
func (n *Node) explainAbsence(id string, published wire.Value, failure error, now int64) error {
	if code := fault.CodeOf(failure); code == "" || code.Retryable() || code == fault.KELConflict {
		return failure
	}
	log, _ := published.Get("kel")
	state, err := n.verify.KELs.Verify(log, now)
	if err != nil || state.ACEID() != id {
		return failure
	}
	if d := state.Delegated(); d != nil && !state.Usable(now) {
		return fault.New(fault.UnknownPeer, "the signing key of %s has expired; the peer is reachable again when it has a new one", id)
	}
	document, _ := published.Get("descriptor")
	member, _ := document.Get("expiresAt")
	if at, ok := member.AsInt(); ok && at <= now {
		return errOffline(id)
	}
	return failure
}

func errOffline(id string) error {
	return fault.New(fault.UnknownPeer, "%s has probably been offline for more than a week", id)
}
