package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// OutgoingPost returns this identity's post in a room, with its Copies. It has the message ID of
// the first copy and the delivery status of the copy that has come least far.
//
// Code: invalid_argument for an unknown post.
func (e *Endpoint) OutgoingPost(ctx context.Context, postID string) (out Outgoing, err error) {
	now, err := e.now()
	if err != nil {
		return out, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		postponed, err := tx.OutboxPostponed(now)
		if err == nil {
			out, err = outgoingPost(tx, postID, postponed, now)
		}
		return err
	})
	return out, err
}

// Sent is [Endpoint.Outbox] with one entry for each post, as from [Endpoint.OutgoingPost].
func (e *Endpoint) Sent(ctx context.Context) ([]Outgoing, error) {
	return e.listEntries(ctx, func(tx *store.Tx) ([]store.OutboxEntry, error) { return tx.OutboxListed() }, true)
}

func outgoingPost(tx *store.Tx, postID string, postponed []string, now int64) (Outgoing, error) {
	p, _, err := tx.Post(postID)
	if err != nil {
		return Outgoing{}, err
	}
	if !p.Own {
		return Outgoing{}, fault.New(fault.InvalidArgument, "no post %.80q in the outbox", postID)
	}
	listed, err := findOutgoing(tx, p.MessageID)
	if err != nil {
		return Outgoing{}, err
	}
	entries, err := tx.PostDeliveries(p)
	if err != nil {
		return Outgoing{}, err
	}
	var copies []Outgoing
	var settledAt int64
	for i := range entries {
		entries[i] = asOf(entries[i], postponed, now)
		name, err := tx.NameIn(p.Room, entries[i].Peer)
		if err != nil {
			return Outgoing{}, err
		}
		c := statusOf(entries[i], name)
		c.PostID, c.Damaged = p.ID, listed.Damaged != nil
		copies, settledAt = append(copies, c), max(settledAt, c.SettledAt)
	}
	status := listed
	if len(entries) > 0 { // the owner may have erased all recipients
		status = entries[delivery.PostProgress(entries)]
	}
	if status.SettledAt != 0 {
		status.SettledAt = max(status.SettledAt, settledAt)
	}
	status.MessageID, status.Peer, status.Content, status.Damaged = p.MessageID, p.Address(), listed.Content, listed.Damaged
	name, err := tx.Name(p.Address())
	if err != nil {
		return Outgoing{}, err
	}
	out, err := outgoingOf(status, name)
	if err != nil {
		return Outgoing{}, err
	}
	out.PostID, out.Copies = p.ID, copies
	for _, c := range copies {
		out.Enforced = out.Enforced && c.Enforced
	}
	answered, _, err := tx.PostWithKey(p.Room, p.ReplyTo)
	out.InReplyTo = answered.MessageID
	return out, err
}
