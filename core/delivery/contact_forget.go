package delivery

import (
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Forget removes a contact: the peer's row, contact request, permit, prekey and
// petname. It abandons the queued messages to the peer and denies those awaiting
// approval. It keeps the pin (01#pinning), the received messages and the permit issued
// to the peer.
//
// The peer becomes a stranger. While its permit is valid, its next retry admits it
// again (05#admission-recovery); only a block suspends a permit.
//
// Codes: invalid_argument if there is no such contact, not_permitted for a blocked
// peer, whose row only unblocking clears (05#blocks), and those of [Node.CheckPetname].
func (n *Node) Forget(ctx context.Context, id string, now int64) (abandoned int, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if err := checkForget(tx, id, now); err != nil {
			return err
		}
		if err := n.CheckPetname(tx, id, ""); err != nil {
			return err
		}

		abandoned, err = abandonAll(tx, id, now)
		if err != nil {
			return err
		}
		if err := removeContact(tx, id); err != nil {
			return err
		}
		if err := n.features.Forget(tx, id, false, now); err != nil {
			return err
		}

		return tx.AddAudit(store.Audit{At: now, Event: audit.ContactForgotten, Peer: id, Count: int64(abandoned)})
	})
	return abandoned, err
}

// removeContact deletes a peer's row, contact request, permit, prekey and petname.
func removeContact(tx *store.Tx, id string) error {
	if err := forgetPermits(tx, id); err != nil {
		return err
	}
	if err := endPairings(tx, id); err != nil {
		return err
	}

	removals := []func(peer string) error{
		tx.DeleteContact,
		tx.DropArrivingFiles,
		tx.DropExpiredFiles,
		tx.DeleteRequest,
		tx.DropHeldPrekey,
	}
	for _, remove := range removals {
		if err := remove(id); err != nil {
			return err
		}
	}
	return tx.SetName(id, "")
}

// forgetPermits deletes the permit held from a peer. It keeps the issued permit, which
// the peer still has, but clears its delegation so that a new contact gets a new one.
func forgetPermits(tx *store.Tx, id string) error {
	issued, hasIssued, err := tx.Permit(id, store.PermitIssued)
	if err != nil {
		return err
	}
	if err := tx.DeletePermits(id); err != nil {
		return err
	}
	if !hasIssued {
		return nil
	}

	issued.Delegation = ""
	return tx.SetPermit(id, store.PermitIssued, issued)
}

// checkForget fails if a peer is blocked, or if the store has nothing about it to forget.
func checkForget(tx *store.Tx, id string, now int64) error {
	row, hasRow, err := tx.Contact(id, now)
	if err != nil {
		return err
	}
	if row.State == string(admission.Blocked) {
		return fault.New(fault.NotPermitted, "%s is blocked", id)
	}

	_, hasRequest, err := tx.Request(id, 0)
	if err != nil {
		return err
	}
	_, hasPermit, err := tx.Permit(id, store.PermitHeld)
	if err != nil {
		return err
	}
	if hasRow || hasRequest || hasPermit {
		return nil
	}

	name, err := tx.Petname(id)
	if err != nil {
		return err
	}
	if name == "" {
		return fault.New(fault.InvalidArgument, "there is no contact with %s", id)
	}
	return nil
}

// abandonAll abandons the queued messages to a peer and denies those awaiting approval.
// It returns their number, without control messages.
func abandonAll(tx *store.Tx, id string, now int64) (abandoned int, err error) {
	entries, err := unsettledEntriesTo(tx, id, now)
	if err != nil {
		return 0, err
	}

	for _, entry := range entries {
		stopped, err := deny(tx, &entry, now)
		if err != nil {
			return 0, err
		}
		if !stopped {
			stopped = abandon(&entry, now)
		}
		if err := tx.SaveOutbox(entry); err != nil {
			return 0, err
		}

		if stopped && !entry.Control {
			abandoned++
		}
	}
	return abandoned, nil
}

// unsettledEntriesTo returns the messages to a peer that are stored as queued or as awaiting approval,
// and the overdue ones that the owner could still approve.
func unsettledEntriesTo(tx *store.Tx, peer string, now int64) ([]store.OutboxEntry, error) {
	pending, err := tx.OutboxPending(math.MaxInt64)
	if err != nil {
		return nil, err
	}
	held, err := tx.OutboxHeld(math.MaxInt64)
	if err != nil {
		return nil, err
	}

	overdue, err := tx.OutboxOverdue(peer)
	if err != nil {
		return nil, err
	}
	overdue = slices.DeleteFunc(overdue, func(e store.OutboxEntry) bool { return CheckApprovable(e, now) != nil })

	toOtherPeer := func(e store.OutboxEntry) bool { return e.Peer != peer }
	return slices.DeleteFunc(slices.Concat(pending, held, overdue), toOtherPeer), nil
}
