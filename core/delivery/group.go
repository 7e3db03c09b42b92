package delivery

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// maxGroup limits the first attempts that share their commits, unless they form a batch.
// After a crash, a peer's last group is posted again; the receiver deduplicates it.
const maxGroup = 64

// maxGroupBytes is the size of the contents at which a batch takes no more messages.
const maxGroupBytes = 1 << 20

// AttemptGroup is [Node.AttemptDue] for the first few of a peer's messages, which are
// listed in outbox order. It returns how many of them it has dealt with, how many a
// relay accepted, and the error of the last attempt. The caller continues with the
// rest.
//
// Consecutive first attempts form a group: one commit claims them and one records them.
// If the relay accepts batches, they are sealed on all cores and posted together.
// Otherwise each is sealed while the one before is in flight. A group ends at its first
// failure, and starts no request when clock no longer returns now.
func (n *Node) AttemptGroup(ctx context.Context, peer string, messageIDs []string, now int64, clock func() int64) (done, accepted int, err error) {
	limit, inBatch := maxGroup, len(messageIDs) > 1 && n.postsBatches(ctx, peer)
	if inBatch {
		limit = relayapi.MaxBatchEntries
	}
	claims, err := n.claimGroup(ctx, peer, messageIDs[:min(len(messageIDs), limit)], now)
	if err != nil {
		return 1, 0, err
	}
	if len(claims) == 0 {
		_, taken, err := n.AttemptDue(ctx, messageIDs[0], now)
		if taken {
			accepted = 1
		}
		return 1, accepted, err
	}
	attempts := n.postGroup(ctx, claims, inBatch, now, clock)
	if accepted, err = n.recordGroup(ctx, attempts, claims[len(attempts):], now); err == nil && len(attempts) > 0 {
		err = attempts[len(attempts)-1].failure
	}
	return len(attempts), accepted, err
}

func (n *Node) postsBatches(ctx context.Context, peer string) bool {
	route, _ := n.Route(ctx, peer) // the attempt reports a failure
	return n.Batches(route) && !n.Linked(ctx, peer)
}

// recordGroup records attempts and releases unused claims, even if the caller has stopped
// waiting. It returns how many of the attempts succeeded.
func (n *Node) recordGroup(ctx context.Context, attempts []*attempt, unused []store.Due, now int64) (accepted int, err error) {
	err = n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		for _, a := range attempts {
			if _, err := n.record(tx, a); err != nil {
				return err
			}
		}
		for _, c := range unused {
			// The previous claim may be an abandoned one that has not expired.
			if err := tx.SetClaim(c.MessageID, min(c.ClaimedUntil, now)); err != nil {
				return err
			}
		}
		return nil
	})
	for _, a := range attempts {
		if err == nil && a.failure == nil {
			accepted++
		}
	}
	return accepted, err
}

// claimGroup claims the listed messages that are next in line for their first attempt,
// and returns them with their previous claims.
func (n *Node) claimGroup(ctx context.Context, peer string, messageIDs []string, now int64) (claims []store.Due, err error) {
	if len(messageIDs) < 2 {
		return nil, nil
	}
	err = n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error {
		if claims, err = unclaimed(tx, peer, messageIDs, now); err == nil {
			claims, err = claimAll(tx, claims, now)
		}
		return err
	})
	return claims, err
}

// unclaimed returns the prefix of the listed messages that is next in line for its first
// attempt and has no claim in force.
func unclaimed(tx *store.Tx, peer string, messageIDs []string, now int64) ([]store.Due, error) {
	next, err := tx.OutboxUnattempted(peer, len(messageIDs))
	for i, d := range next {
		if busy, err := isClaimed(tx, d.MessageID, d.ClaimedUntil, now); err != nil || busy || d.MessageID != messageIDs[i] {
			return next[:i], err
		}
	}
	return next, err
}

// claimAll claims messages and returns them. It claims nothing unless there are at least two.
func claimAll(tx *store.Tx, messages []store.Due, now int64) ([]store.Due, error) {
	if len(messages) < 2 {
		return nil, nil
	}
	for _, m := range messages {
		if err := tx.Claim(m.MessageID, now+claimSeconds); err != nil {
			return nil, err
		}
	}
	return messages, nil
}

// postGroup makes the attempts of a prefix of the claimed messages.
func (n *Node) postGroup(ctx context.Context, claims []store.Due, inBatch bool, now int64, clock func() int64) (attempts []*attempt) {
	g := &group{n: n, now: now, sealLater: inBatch}
	prepared := func(yield func(*attempt) bool) {
		for _, c := range claims {
			a := g.prepare(ctx, c.MessageID)
			if a == nil {
				return
			}
			if failed := a.failure != nil; !yield(a) || failed {
				return
			}
		}
	}
	var b *postBatch
	switch {
	case inBatch:
		list := fillBatch(prepared)
		b, prepared = n.sealAll(ctx, list), slices.Values(list)
		ctx = b.in(ctx)
	case !n.sequential:
		prepared = oneAhead(prepared)
	}
	if !inBatch && n.Linked(ctx, claims[0].Peer) {
		return n.linkGroup(ctx, prepared)
	}
	for a := range prepared {
		if len(attempts) > 0 && !b.carried(a.sealed) && clock() != now {
			break
		}
		attempts = append(attempts, a)
		if n.postAttempt(ctx, a); a.failure != nil {
			break
		}
	}
	return attempts
}

// fillBatch collects attempts up to maxGroupBytes.
func fillBatch(prepared iter.Seq[*attempt]) (list []*attempt) {
	size := 0
	for a := range prepared {
		if list, size = append(list, a), size+a.size(); size >= maxGroupBytes {
			break
		}
	}
	return list
}

// size returns the bytes of the message's content.
func (a *attempt) size() int { return len(a.entry.Content) }

// sealAll seals prepared attempts on all cores, and returns their batch. A peer's part
// of it ends before a failure, and before a reply that must follow [Node.repeatReceipt].
func (n *Node) sealAll(ctx context.Context, attempts []*attempt) *postBatch {
	onAllCores(n, attempts, func(a *attempt) {
		if a.failure == nil {
			a.failure = n.sealPrepared(a)
		}
	})
	b, ended := &postBatch{}, map[string]bool{}
	for _, a := range attempts {
		peer := a.entry.Peer
		if ended[peer] = ended[peer] || a.failure != nil || n.repliesTo(ctx, a) != ""; !ended[peer] {
			b.add(a.sealed, a.permit, a.peer.agent.Relays)
		}
	}
	return b
}

// oneAhead runs seq in another goroutine, which produces each value while the caller
// works on the one before. The goroutine has ended when the caller's loop ends.
func oneAhead[T any](seq iter.Seq[T]) iter.Seq[T] {
	return func(yield func(T) bool) {
		values, stop := make(chan T), make(chan struct{})
		var producer sync.WaitGroup
		defer producer.Wait()
		defer close(stop)
		producer.Go(func() {
			defer close(values)
			for v := range seq {
				select {
				case values <- v:
				case <-stop:
					return
				}
			}
		})
		for v := range values {
			if !yield(v) {
				return
			}
		}
	}
}

// group prepares first attempts to one peer. The checks and keys of the last one are
// reused while the store and the identity are unchanged.
type group struct {
	n         *Node
	now       int64
	sealLater bool // the caller seals the attempts

	last     attempt // the last one that was prepared in full
	revision int64   // of the store, before last was prepared
	own      *kel.State
}

// prepare prepares the first attempt of a claimed message. It returns nil if the message
// has expired, or has been settled, abandoned or deleted since the claim.
func (g *group) prepare(ctx context.Context, messageID string) *attempt {
	n, a := g.n, &attempt{number: 1, now: g.now, sealLater: g.sealLater}
	revision, err := n.store.Revision(ctx)
	if err == nil {
		err = n.store.View(ctx, func(tx *store.Tx) (err error) {
			a.entry, _, err = tx.Outbox(messageID)
			return err
		})
	}
	switch own := n.id.State(); {
	case err != nil:
		a.entry.MessageID, a.failure = messageID, err
	case AsOf(a.entry, g.now).State != store.Pending || a.entry.Attempts > 0:
		return nil
	case g.last.keys.to != nil && g.last.failure == nil && g.revision == revision && g.own == own:
		a.failure = g.sealLikeLast(a)
	default:
		a.failure = n.prepare(ctx, a)
		g.last, g.revision, g.own = *a, revision, own
	}
	return a
}

func (g *group) sealLikeLast(a *attempt) (err error) {
	a.peer, a.permit, a.keys, a.isPeer = g.last.peer, g.last.permit, g.last.keys, g.last.isPeer
	if a.content, err = StoredContent(a.entry); err != nil {
		return err
	}
	if a.sealLater {
		return nil
	}
	return g.n.sealPrepared(a)
}

// sealPrepared seals a first attempt whose keys are chosen.
func (n *Node) sealPrepared(a *attempt) (err error) {
	if a.sealed, err = n.sealWith(a.keys, a.peer.id, a.entry.MessageID, a.content); err == nil {
		a.prekey = a.sealed.Prekey
	}
	return err
}
