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
func (n *Node) repeatReceipt(ctx context.Context, a *attempt, messageID string) {
	ctx, cancel := progress.WithTimeout(ctx, SlowRelay)
	defer cancel()

	n.sendReceipts(ctx, &outgoingReceipt{
		to:   a.peer,
		body: ReceiptBody{MessageID: messageID, Outcome: OutcomeDelivered},
		now:  a.now,
	})
}

// repliesTo returns the message whose receipt must precede a prepared attempt, or "".
func (n *Node) repliesTo(ctx context.Context, a *attempt) (messageID string) {
	_, profileID, governed := n.profiles.CommitRule(a.entry.Type)
	wasRelayed := a.entry.Relay != ""
	if !governed || a.entry.ThreadID == "" || wasRelayed {
		return ""
	}

	// An error is ignored, because the attempt can go ahead without the repeated receipt.
	_ = n.store.View(ctx, func(tx *store.Tx) error {
		newest, err := tx.ThreadEntries(profileID, a.entry.Peer, a.entry.ThreadID, 1)
		if err != nil {
			return err
		}
		peerWroteLast := len(newest) > 0 && newest[0].Sender == a.entry.Peer
		if !peerWroteLast {
			return nil
		}

		// A message that has left the seen store is too old to be pending at the peer.
		isRecent, err := tx.HasSeen(a.entry.Peer, newest[0].MessageID)
		if err != nil {
			return err
		}
		if isRecent {
			messageID = newest[0].MessageID
		}
		return nil
	})
	return messageID
}
