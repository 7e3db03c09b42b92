package delivery

import (
	"bytes"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// To wake a message is to make it due ahead of the schedule of 06#outbox-sender, because the cause
// of its failure has ended. Each event wakes a message at most once, and never before the end of
// a relay's Retry-After.

// wakeForPermit implements [peers.Config.OnNewPermit].
func (n *Node) wakeForPermit(tx *store.Tx, permit peers.NewPermit, now int64) error {
	if err := n.wake(tx, permit.Peer, now, fault.NotPermitted); err != nil {
		return err
	}
	if permit.Renews {
		return nil
	}

	if err := tx.Observations().ClearRefusedReceipt(permit.Peer); err != nil {
		return err
	}
	if err := n.wakeInFlight(tx, permit.Peer, now); err != nil {
		return err
	}
	if err := n.noteReturn(tx, permit.Peer, now); err != nil {
		return err
	}

	reconnectUntil, err := tx.ReconnectUntil(permit.Peer)
	if err != nil {
		return err
	}
	hadLapsed := reconnectUntil != 0
	featuresMayWait := permit.First && !n.features.IsEmpty() // they queue ahead of the first permit
	if hadLapsed || featuresMayWait {
		return n.wakeAll(tx, permit.Peer, now)
	}
	return nil
}

// inFlightSeconds is how long after an attempt its packet or receipt counts as in flight. Repeating
// older messages would only fill the queue of a peer who is away.
const inFlightSeconds = 60

// wakeInFlight wakes the messages that have just left for a peer, after either side has changed its
// signing key. A packet or receipt with the old signature is dropped, and one with the old permit is
// refused. It runs once the new permit has passed, because an earlier attempt would fail again.
func (n *Node) wakeInFlight(tx *store.Tx, peer string, now int64) error {
	at, err := earliestRetry(tx, peer, now)
	if err != nil {
		return err
	}

	woken, err := tx.EarlyRetries().AdvanceAccepted(peer, now-inFlightSeconds, at)
	if err != nil {
		return err
	}
	if woken {
		n.sendSoon(peer)
	}
	return nil
}

// wakeForDescriptor implements [peers.Config.OnNewDescriptor].
func (n *Node) wakeForDescriptor(tx *store.Tx, news peers.NewDescriptor, now int64) error {
	causes := []fault.Code{fault.UnknownPeer, fault.StaleDescriptor, fault.StalePeerBinding}
	if news.Moved {
		causes = append(causes, fault.RelayUnavailable)
	}

	// A relay also answers not_permitted for a recipient that it does not know (07#send).
	permit, err := n.peers.HeldPermit(tx, news.Peer, now)
	if err != nil {
		return err
	}
	if permit != nil {
		causes = append(causes, fault.NotPermitted)
	}
	return n.wake(tx, news.Peer.ID, now, causes...)
}

// WakeForOwnKey makes the messages due that have waited for a valid signing key. Call it after
// publishing one. Codes: storage_failed, lock_busy.
func (n *Node) WakeForOwnKey(ctx context.Context, now int64) error {
	if !n.id.State().Usable(now) {
		return nil
	}

	return n.store.Update(ctx, func(tx *store.Tx) error {
		waiting, err := tx.EarlyRetries().PeersFailedWith(fault.IdentityUnavailable)
		if err != nil {
			return err
		}

		for _, peer := range waiting {
			if err := n.wake(tx, peer, now, fault.IdentityUnavailable); err != nil {
				return err
			}
		}
		return nil
	})
}

// WakeForRelay makes the messages due that got no response from a relay. Call it when that relay
// has answered another request. If the early attempt fails too, the next one follows the schedule.
//
// Codes: storage_failed, lock_busy.
func (n *Node) WakeForRelay(ctx context.Context, relay string, now int64) error {
	// An idle pull must not take the write lock.
	var unanswered []store.Due
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		unanswered, err = tx.EarlyRetries().UnansweredBy(relay, now)
		return err
	})
	if err != nil {
		return err
	}
	if len(unanswered) == 0 {
		return nil
	}

	return n.store.Update(ctx, func(tx *store.Tx) error { return n.wakeUnanswered(tx, relay, now) })
}

func (n *Node) wakeUnanswered(tx *store.Tx, relay string, now int64) error {
	unanswered, err := tx.EarlyRetries().UnansweredBy(relay, now)
	if err != nil {
		return err
	}

	dueAt := map[string]int64{} // by peer
	for _, m := range unanswered {
		if dueAt[m.Peer] == 0 {
			dueAt[m.Peer], err = earliestRetry(tx, m.Peer, now)
			if err != nil {
				return err
			}
			n.sendSoon(m.Peer)
		}

		if err := tx.EarlyRetries().CutShort(m.MessageID, dueAt[m.Peer]); err != nil {
			return err
		}
	}
	return nil
}

// wakeAfterRound acts on what the recorded attempts of a round have shown.
func (n *Node) wakeAfterRound(tx *store.Tx, attempts []*attempt) error {
	allRelayed := true
	for _, a := range attempts {
		allRelayed = allRelayed && a.isRelayed()
		if errors.Is(a.Err, fault.NotPermitted) {
			if err := n.wakeIfPermitArrived(tx, a); err != nil {
				return err
			}
		}
	}

	// One check per relay and second keeps a backlog for another relay from slowing each round.
	head := attempts[0]
	if !allRelayed || n.relayChecks.IsRecent(head.Relay, head.now, 1) {
		return nil
	}
	n.relayChecks.Add(head.Relay, head.now)

	if err := n.wakeUnanswered(tx, head.Relay, head.now); err != nil {
		return err
	}
	return n.wake(tx, head.entry.Peer, head.now, fault.NotPermitted)
}

// wakeIfPermitArrived wakes a refused message if a permit arrived during its attempt. At that
// time the message had not failed yet, so wakeForPermit passed over it.
func (n *Node) wakeIfPermitArrived(tx *store.Tx, a *attempt) error {
	failedForPermit := a.permit != nil || a.reason == ReasonNoPermit
	if !failedForPermit {
		return nil
	}

	peer, err := n.peers.Load(tx, a.entry.Peer, a.now)
	if err != nil {
		return err
	}
	facts, held, err := n.accessFacts(tx, peer, access.Attempt, featureEntry(a.entry, wire.Value{}), a.now)
	if err != nil {
		return err
	}

	isNew := !bytes.Equal(rawPermit(held), rawPermit(a.permit))
	if !isNew || !access.Decide(facts).Passes {
		return nil
	}
	return n.wake(tx, peer.ID, a.now, fault.NotPermitted)
}

// wake wakes the messages to a peer whose latest attempt failed with one of the causes.
func (n *Node) wake(tx *store.Tx, peer string, now int64, causes ...fault.Code) error {
	at, err := earliestRetry(tx, peer, now)
	if err != nil {
		return err
	}

	for _, cause := range causes {
		woken, err := tx.EarlyRetries().Advance(peer, cause, at)
		if err != nil {
			return err
		}
		if woken {
			n.sendSoon(peer)
		}
	}
	return nil
}

// wakeAll wakes every pending message to a peer, including those that a relay has accepted.
func (n *Node) wakeAll(tx *store.Tx, peer string, now int64) error {
	at, err := earliestRetry(tx, peer, now)
	if err != nil {
		return err
	}

	n.sendSoon(peer)
	return tx.MakeDueFor(peer, at)
}

// earliestRetry returns now, or the end of a Retry-After that applies to a peer.
func earliestRetry(tx *store.Tx, peer string, now int64) (int64, error) {
	notBefore, err := tx.EarlyRetries().NotBefore(peer)
	if err != nil {
		return 0, err
	}
	return max(now, notBefore), nil
}

// sendSoon asks this process's outbox pass, listener or command to send a peer's due messages.
func (n *Node) sendSoon(peer string) {
	n.resumed.Add(1)
	n.features.SendSoon(peer)
}
