package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// eraseBatch limits the messages that one transaction deletes.
const eraseBatch = 64

// Deletion is the result of [Node.DeleteMail].
type Deletion struct {
	Deleted int
	// Kept counts outgoing messages that may still get a receipt which changes their
	// thread's state (08#sender-state-and-busy-threads).
	Kept int
}

// DeleteMail deletes the messages at the given positions of the mailbox index. An
// outgoing message is not retried afterwards, and a received one is not accepted again.
// The state of threads is unchanged. An error leaves the earlier batches deleted.
func (n *Node) DeleteMail(ctx context.Context, positions []int64, now int64) (total Deletion, err error) {
	for batch := range slices.Chunk(positions, eraseBatch) {
		var counts Deletion
		err := n.store.Update(ctx, func(tx *store.Tx) error {
			for _, position := range batch {
				if err := n.deleteAt(tx, position, &counts, now); err != nil {
					return err
				}
			}
			return notePruned(tx, int64(counts.Deleted), now)
		})
		if err != nil {
			return total, err
		}

		total.Deleted += counts.Deleted
		total.Kept += counts.Kept
	}
	return total, nil
}

// deleteAt deletes or keeps the message at a position of the mailbox index, and adds it to counts.
func (n *Node) deleteAt(tx *store.Tx, position int64, counts *Deletion, now int64) error {
	rows, err := tx.MailBetween(position, position)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return nil // the message was deleted after it was listed
	}
	row := rows[0]

	_, _, governed := n.profiles.CommitRule(row.Type)
	if governed && row.Outgoing() {
		entry, err := tx.OutgoingMail(row)
		if err != nil {
			return err
		}

		mayHaveLeft := entry.Attempts > 0 || entry.ClaimedUntil != 0
		if mayHaveLeft && !MayDelete(AsOf(entry, now), now) {
			counts.Kept++
			return nil
		}
	}

	counts.Deleted++
	return tx.DeleteMail(row, now)
}

// Erase is [Node.Forget] that also deletes the messages, drafts, threads and audit rows
// of the peer. It returns the number of messages. It accepts a peer that is no longer a
// contact, and a blocked one, which stays blocked. Repeating it after an error deletes
// the rest.
//
// Codes: invalid_argument if id is not an ACE ID, and those of [Node.CheckPetname].
func (n *Node) Erase(ctx context.Context, id string, now int64) (deleted int, err error) {
	if !wire.IsACEID(id) {
		return 0, fault.New(fault.InvalidArgument, "%.80q is not an ACE ID", id)
	}

	for {
		var count int
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			count, err = n.eraseNextBatch(tx, id, now)
			return err
		})
		if err != nil {
			return deleted, err
		}

		deleted += count
		if count < eraseBatch {
			return deleted, nil
		}
	}
}

// eraseNextBatch deletes up to eraseBatch of a peer's messages and returns their number. If there
// are fewer, it also erases the contact. That comes last, so that the petname works until the end.
func (n *Node) eraseNextBatch(tx *store.Tx, id string, now int64) (int, error) {
	if err := n.CheckPetname(tx, id, ""); err != nil {
		return 0, err
	}

	rows, err := tx.MailWith(id, eraseBatch)
	if err != nil {
		return 0, err
	}
	for _, row := range rows {
		if err := tx.DeleteMail(row, now); err != nil {
			return 0, err
		}
	}
	if len(rows) == eraseBatch {
		return len(rows), nil
	}

	if err := n.features.Forget(tx, id, true, now); err != nil {
		return 0, err
	}
	return len(rows), eraseContact(tx, id, now)
}

// eraseContact deletes a contact and its history. A blocked peer stays blocked.
func eraseContact(tx *store.Tx, id string, now int64) error {
	contact, _, err := tx.Contact(id, now)
	if err != nil {
		return err
	}

	if err := tx.ErasePeer(id, now); err != nil {
		return err
	}
	if err := removeContact(tx, id); err != nil {
		return err
	}

	if contact.State == string(admission.Blocked) { // only unblocking clears the row (05#blocks)
		if err := tx.SetContact(contact); err != nil {
			return err
		}
	}
	return note(tx, audit.ContactForgotten, id, now)
}
