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
		var d Deletion
		err := n.store.Update(ctx, func(tx *store.Tx) error {
			for _, position := range batch {
				if err := n.deleteAt(tx, position, &d, now); err != nil {
					return err
				}
			}
			return notePruned(tx, int64(d.Deleted), now)
		})
		if err != nil {
			return total, err
		}
		total = Deletion{total.Deleted + d.Deleted, total.Kept + d.Kept}
	}
	return total, nil
}

func (n *Node) deleteAt(tx *store.Tx, position int64, d *Deletion, now int64) error {
	rows, err := tx.MailBetween(position, position)
	if err != nil || len(rows) == 0 { // deleted since it was listed
		return err
	}
	row := rows[0]
	if _, _, governed := n.profiles.CommitRule(row.Type); governed && row.Outgoing() {
		entry, err := tx.OutgoingMail(row)
		if err != nil {
			return err
		}
		if posted := entry.Attempts > 0 || entry.ClaimedUntil != 0; posted && !MayDelete(AsOf(entry, now), now) {
			d.Kept++
			return nil
		}
	}
	d.Deleted++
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
	for more := true; more; {
		var rows []store.Mail
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			if err := n.CheckPetname(tx, id, ""); err != nil {
				return err
			}
			if rows, err = tx.MailWith(id, eraseBatch); err != nil {
				return err
			}
			for _, row := range rows {
				if err := tx.DeleteMail(row, now); err != nil {
					return err
				}
			}
			if more = len(rows) == eraseBatch; more {
				return nil
			}
			if err := n.features.Forget(tx, id, true, now); err != nil {
				return err
			}
			return eraseContact(tx, id, now) // last, so that the petname works until the end
		})
		if err != nil {
			return deleted, err
		}
		deleted += len(rows)
	}
	return deleted, nil
}

func eraseContact(tx *store.Tx, id string, now int64) error {
	row, _, err := tx.Contact(id, now)
	if err != nil {
		return err
	}
	if err := tx.ErasePeer(id, now); err != nil {
		return err
	}
	if err := removeContact(tx, id); err != nil {
		return err
	}
	if row.State == string(admission.Blocked) { // only unblocking clears the row (05#blocks)
		if err := tx.SetContact(row); err != nil {
			return err
		}
	}
	return note(tx, audit.ContactForgotten, id, now)
}
