package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

// Attempt makes one attempt to deliver a message (06#outbox-sender) and returns the
// updated entry. If the attempt fails, Attempt returns its error and the message stays
// queued. A message that has an outcome or is awaiting approval is returned unchanged.
//
// First attempts to one peer are made in outbox order, so Attempt begins with any
// earlier messages that have had none.
//
// Codes: invalid_argument for an unknown message, lock_busy while another process is
// attempting this message or an earlier one ([ErrNotItsTurn]), not_permitted,
// identity_unavailable, and those of lookups and relays.
func (n *Node) Attempt(ctx context.Context, messageID string, now int64) (store.OutboxEntry, error) {
	result := n.attemptOne(ctx, messageID, now, anyTime)
	return result.Entry, result.Err
}

// AttemptDue is like [Node.Attempt], but only for a message that is due or has had no
// attempt yet. It reports whether a relay accepted the packet. Any other message is
// returned unchanged, because another process has attempted it meanwhile.
func (n *Node) AttemptDue(
	ctx context.Context, messageID string, now int64,
) (entry store.OutboxEntry, taken bool, err error) {
	result := n.attemptOne(ctx, messageID, now, dueAt(now))
	return result.Entry, result.Accepted, result.Err
}

// attemptOne runs rounds until one includes the message. It needs several if earlier messages to
// the same peer still await their first attempt.
func (n *Node) attemptOne(ctx context.Context, messageID string, now int64, wanted attemptFilter) Attempted {
	entry, err := n.viewEntry(ctx, messageID)
	if err != nil {
		return Attempted{Err: err}
	}

	messages := []store.Due{{MessageID: messageID, Peer: entry.Peer}}
	for {
		result := n.round(ctx, messages, now, wanted)[0]
		if result.Done {
			return result
		}

		// If another process makes the first attempt meanwhile, the retry follows the schedule.
		wanted = isFirst
		if n.clock != nil {
			now = n.clock()
		}
	}
}

func (n *Node) viewEntry(ctx context.Context, messageID string) (entry store.OutboxEntry, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		entry, err = findEntry(tx, messageID)
		return err
	})
	return entry, err
}

// AttemptGroup runs [Node.AttemptRound] for a peer's messages, until one is not accepted or
// clock no longer returns now. It returns how many of the first messages it has dealt
// with, how many a relay accepted, and the error of the last attempt.
//
// Deprecated: Use Endpoint.Transmit of package core, or [Node.AttemptRound].
func (n *Node) AttemptGroup(
	ctx context.Context, peer string, messageIDs []string, now int64, clock func() int64,
) (done, accepted int, err error) {
	messages := make([]store.Due, len(messageIDs))
	for i, id := range messageIDs {
		messages[i] = store.Due{MessageID: id, Peer: peer}
	}

	for done < len(messages) && done == accepted {
		if done > 0 && clock() != now {
			break
		}

		size := max(1, n.roundSize(ctx, peer).Entries)
		end := min(len(messages), done+size)
		for _, result := range n.AttemptRound(ctx, messages[done:end], now) {
			if !result.Done {
				break
			}

			done++
			err = result.Err
			if result.Accepted {
				accepted++
			}
		}
	}
	return done, accepted, err
}

// AttemptFanOut is [Node.AttemptRound] for one message per peer. It returns the peers whose
// message it has dealt with, and how many messages a relay accepted.
//
// Codes: storage_failed, lock_busy. A failed attempt is recorded in its entry.
//
// Deprecated: Use Endpoint.Transmit of package core, or [Node.AttemptRound].
func (n *Node) AttemptFanOut(
	ctx context.Context, messages []store.Due, now int64,
) (peers []string, accepted int, err error) {
	if len(messages) == 0 {
		return nil, 0, nil
	}

	results := n.AttemptRound(ctx, messages, now)
	roundFailed := !slices.ContainsFunc(results, func(r Attempted) bool { return r.Entry.MessageID != "" })
	if roundFailed {
		return nil, 0, results[0].Err
	}

	for i, result := range results {
		if result.Done {
			peers = append(peers, messages[i].Peer)
		}
		if result.Accepted {
			accepted++
		}
	}
	return peers, accepted, nil
}
