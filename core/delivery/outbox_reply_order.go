package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// repeatReceipt sends the receipt for the message that a prepared attempt replies to, if
// a profile rule governs their thread. The peer rejects a reply with thread_busy until it
// has that receipt (08#sender-state-and-busy-threads). The first receipt may be lost,
// waiting for a retry or in flight in another process, and the peer ignores a second one
// (06#outbox-sender).
//
// A failure is not reported, because the attempt takes the same route next.
func (n *Node) repeatReceipt(ctx context.Context, a *attempt, answered string) {
	ctx, cancel := progress.WithTimeout(ctx, SlowRelay)
	defer cancel()
	n.sendReceipts(ctx, &outgoingReceipt{to: a.peer, body: ReceiptBody{MessageID: answered, Outcome: OutcomeDelivered}, now: a.now})
}

// repliesTo returns the message whose receipt must precede a prepared attempt, or "".
func (n *Node) repliesTo(ctx context.Context, a *attempt) (messageID string) {
	_, profileID, governed := n.profiles.CommitRule(a.entry.Type)
	if !governed || a.entry.ThreadID == "" || a.entry.Relay != "" {
		return ""
	}
	_ = n.store.View(ctx, func(tx *store.Tx) error { // the attempt does not depend on it
		heads, err := tx.ThreadEntries(profileID, a.entry.Peer, a.entry.ThreadID, 1)
		if err != nil || len(heads) == 0 || heads[0].Sender != a.entry.Peer {
			return err
		}
		// A message that has left the seen store is too old to be pending at the peer.
		recent, err := tx.HasSeen(a.entry.Peer, heads[0].MessageID)
		if recent {
			messageID = heads[0].MessageID
		}
		return err
	})
	return messageID
}
