package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Contact is a peer's entry in the admission table, which records the peers that
// are pending, admitted or blocked.
type Contact struct {
	ACEID        string
	Name         string // petname
	State        string // pending, admitted or blocked; "" when a reply removed the row
	Profile      string
	Since        int64
	ExpiresAt    int64 // when a pending entry expires; otherwise 0
	HeldPermit   int64 // expiry of the newest permit from the peer, or 0
	IssuedPermit int64 // expiry of the newest permit issued to the peer, or 0
	// Reason is why the peer declined, if State is "". The peer wrote it.
	Reason string
}

// ContactRequest is an incoming request that awaits [Endpoint.Accept] or
// [Endpoint.Reject].
type ContactRequest struct {
	From       string
	Profile    string
	Note       string // untrusted text from the requester
	ReceivedAt int64
	ExpiresAt  int64
	Damaged    bool // the stored request cannot be decrypted; Profile and Note are ""
}

// Contacts returns all pending, admitted and blocked peers, oldest first.
func (e *Endpoint) Contacts(ctx context.Context) (list []Contact, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		rows, err := tx.Contacts(now)
		if err != nil {
			return err
		}
		for _, row := range rows {
			c, err := contactOf(tx, row)
			if err != nil {
				return err
			}
			list = append(list, c)
		}
		return nil
	})
	return list, err
}

// Contact returns a peer's entry in the admission table and reports whether it
// exists.
func (e *Endpoint) Contact(ctx context.Context, aceID string) (c Contact, ok bool, err error) {
	now, err := e.now()
	if err != nil {
		return c, false, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		var row store.Contact
		row, ok, err = tx.Contact(aceID, now)
		if err != nil || !ok {
			return err
		}
		c, err = contactOf(tx, row)
		return err
	})
	return c, ok, err
}

func contactOf(tx *store.Tx, row store.Contact) (Contact, error) {
	c := Contact{ACEID: row.Peer, State: row.State, Profile: row.Profile, Since: row.Since, ExpiresAt: row.ExpiresAt}
	var err error
	if c.Name, err = tx.Name(row.Peer); err != nil {
		return c, err
	}
	if row.State == "" {
		if c.Reason, err = tx.DeclineReason(row.Peer); err != nil {
			return c, err
		}
	}
	held, _, err := tx.Permit(row.Peer, store.PermitHeld)
	if err != nil {
		return c, err
	}
	issued, _, err := tx.Permit(row.Peer, store.PermitIssued)
	c.HeldPermit, c.IssuedPermit = held.ExpiresAt, issued.ExpiresAt
	return c, err
}

func (e *Endpoint) viewContact(ctx context.Context, row store.Contact) (c Contact, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		c, err = contactOf(tx, row)
		return err
	})
	return c, err
}

// Requests returns the contact requests that await a decision, oldest first. A
// request that cannot be decrypted has Damaged set and cannot be accepted or
// rejected. It is removed when it expires, the peer is forgotten, or the peer
// sends a new request.
func (e *Endpoint) Requests(ctx context.Context) (list []ContactRequest, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		held, err := tx.Requests(now - wire.ContactRequestTTLSeconds)
		if err != nil {
			return err
		}
		for _, q := range held {
			r, err := requestOf(q)
			if err != nil {
				return err
			}
			list = append(list, r)
		}
		return nil
	})
	return list, err
}

func requestOf(q store.Request) (ContactRequest, error) {
	r := ContactRequest{From: q.Peer, ReceivedAt: q.ReceivedAt, ExpiresAt: q.ReceivedAt + wire.ContactRequestTTLSeconds, Damaged: q.Damaged != nil}
	if r.Damaged {
		return r, nil
	}
	c, err := delivery.DecodeRequest(q)
	if err == nil {
		r.Profile, r.Note = c.Profile, delivery.ReadableNote(c.Note)
	}
	return r, err
}
