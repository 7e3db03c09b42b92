package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// maxGroup limits the first attempts that share their commits. After a crash, at most
// this many messages to a peer are posted again; the receiver deduplicates them.
const maxGroup = 64

// AttemptGroup is [Node.AttemptDue] for the first few of a peer's messages, which are
// listed in outbox order. It returns how many of them it has dealt with, how many a
// relay accepted, and the error of the last attempt. The caller continues with the rest.
//
// Consecutive first attempts form a group: one commit claims them and one records them.
// They are posted one after another, and each is sealed while the one before is in
// flight. A group ends at its first failure and when the clock leaves now.
func (n *Node) AttemptGroup(ctx context.Context, peer string, messageIDs []string, now int64, clock func() int64) (done, accepted int, err error) {
	claims, err := n.claimGroup(ctx, peer, messageIDs, now)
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
	attempts := n.postGroup(ctx, claims, now, clock)
	for _, a := range attempts {
		if err = a.failure; err == nil {
			accepted++
		}
	}
	// The attempts are recorded even if the caller has stopped waiting.
	saveErr := n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		for _, a := range attempts {
			if _, err := n.record(tx, a); err != nil {
				return err
			}
		}
		for _, unused := range claims[len(attempts):] {
			if err := tx.SetClaim(unused.MessageID, unused.ClaimedUntil); err != nil {
				return err
			}
		}
		return nil
	})
	if saveErr != nil {
		return len(attempts), 0, saveErr
	}
	return len(attempts), accepted, err
}

// claimGroup claims the listed messages that are next in line for their first attempt,
// and returns them with their previous claims. It claims nothing unless there are two.
func (n *Node) claimGroup(ctx context.Context, peer string, messageIDs []string, now int64) (claims []store.Due, err error) {
	if len(messageIDs) < 2 {
		return nil, nil
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if claims, err = tx.OutboxUnattempted(peer, min(len(messageIDs), maxGroup)); err != nil {
			return err
		}
		for i, c := range claims {
			if c.MessageID != messageIDs[i] || isClaimed(c.ClaimedUntil, now) {
				claims = claims[:i]
				break
			}
		}
		if len(claims) < 2 {
			claims = nil
		}
		for _, c := range claims {
			if err := tx.SetClaim(c.MessageID, now+claimSeconds); err != nil {
				return err
			}
		}
		return nil
	})
	return claims, err
}

// postGroup makes the attempts of a prefix of the claimed messages.
func (n *Node) postGroup(ctx context.Context, claims []store.Due, now int64, clock func() int64) (attempts []*attempt) {
	a := n.prepareFirst(ctx, claims[0].MessageID, now)
	for a != nil {
		attempts = append(attempts, a)
		rest := claims[len(attempts):]
		var ahead chan *attempt
		if len(rest) > 0 && a.failure == nil && !n.sequential {
			ahead = make(chan *attempt)
			go func() { ahead <- n.prepareFirst(ctx, rest[0].MessageID, now) }()
		}
		n.postAttempt(ctx, a)
		var next *attempt
		if ahead != nil {
			next = <-ahead
		}
		if len(rest) == 0 || a.failure != nil || clock() != now {
			break
		}
		if a = next; ahead == nil {
			a = n.prepareFirst(ctx, rest[0].MessageID, now)
		}
	}
	return attempts
}

// prepareFirst prepares the first attempt of a claimed message. It returns nil if the
// message has been settled, abandoned or deleted since the claim.
func (n *Node) prepareFirst(ctx context.Context, messageID string, now int64) *attempt {
	a := &attempt{number: 1, now: now}
	a.failure = n.store.View(ctx, func(tx *store.Tx) (err error) {
		a.entry, _, err = tx.Outbox(messageID)
		return err
	})
	switch {
	case a.failure != nil:
		a.entry.MessageID = messageID
	case AsOf(a.entry, now).State != store.Pending || a.entry.Attempts > 0:
		return nil
	default:
		a.failure = n.prepare(ctx, a)
	}
	return a
}
