package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// ErrNotItsTurn means that a message was not attempted because another process is
// making the first attempt of an earlier message to the same peer. Its code is
// lock_busy.
var ErrNotItsTurn = errors.New("another process is sending an earlier message to this peer")

// claimInOrder claims a message for an attempt. Before that, it makes the first
// attempts of any earlier messages to the same peer, and records their failures in
// their entries. A peer's messages therefore reach the relay in order if it accepts
// each first attempt. Retries do not block later messages.
//
// If another process makes the message's first attempt meanwhile, the message is not
// claimed: its retry follows the schedule.
func (n *Node) claimInOrder(ctx context.Context, messageID string, now int64, wanted attemptFilter) (store.OutboxEntry, bool, error) {
	for {
		entry, claimed, ahead, err := n.claim(ctx, messageID, now, wanted)
		if err != nil || ahead == "" {
			return entry, claimed, err
		}
		if err := n.attemptAhead(ctx, ahead, now); err != nil {
			return entry, false, err
		}
		wanted = isFirst
	}
}

// attemptAhead makes the first attempt of an earlier message, unless another process
// has made it meanwhile.
func (n *Node) attemptAhead(ctx context.Context, messageID string, now int64) error {
	entry, claimed, _, err := n.claim(ctx, messageID, now, isFirst) // this is the earliest message
	if errors.Is(err, fault.LockBusy) {
		return fault.Wrapf(fault.LockBusy, ErrNotItsTurn, "message %s", messageID)
	}
	if err != nil || !claimed {
		return err
	}
	entry, err = n.attemptClaimed(ctx, entry, now)
	if ctx.Err() != nil || entry.Attempts == 0 {
		return err // the attempt was not counted, so the message is still ahead
	}
	if IsRateLimit(err) {
		return err // the later messages were postponed
	}
	return nil
}

func isFirst(e store.OutboxEntry) bool { return e.Attempts == 0 }

// messageAhead returns the ID of a message whose first attempt must precede that of e,
// or "".
func messageAhead(tx *store.Tx, e store.OutboxEntry, wanted attemptFilter) (string, error) {
	if e.State != store.Pending || e.Attempts > 0 || !wanted(e) {
		return "", nil
	}
	return tx.OutboxAhead(e.Peer, e.MessageID)
}
