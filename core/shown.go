package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Shown is the metadata that a relay could see in a message's latest attempt,
// according to the store (06#security-considerations, Relay).
type Shown struct {
	MessageID, From, To string
	Attempts            int
	Relay               string // the last relay that accepted a packet, or ""
	Prekey              string // hex ID of the prekey used, or "" if nothing was encrypted
	PrekeyIsPeer        bool   // the prekey was a peer prekey, not the published one
	// PlaintextBytes is the length of the private content, or 0 if it is damaged.
	// MayBeMore is true after a retry, which may also carry admission data
	// (05#admission-recovery).
	PlaintextBytes int
	MayBeMore      bool
}

// Shown reports what a relay could see of an outgoing message. It encrypts and
// signs nothing.
//
// Code: invalid_argument for an unknown message.
func (e *Endpoint) Shown(ctx context.Context, messageID string) (s Shown, err error) {
	var entry store.OutboxEntry
	err = e.store.View(ctx, func(tx *store.Tx) error {
		found, ok, err := tx.Outbox(messageID)
		if err == nil && !ok {
			err = fault.New(fault.InvalidArgument, "no message %.80q in the outbox", messageID)
		}
		entry = found
		return err
	})
	if err != nil {
		return s, err
	}
	s = Shown{
		MessageID: entry.MessageID, From: e.ACEID(), To: entry.Peer, Attempts: entry.Attempts, Relay: entry.Relay,
		Prekey: entry.Prekey, PrekeyIsPeer: entry.PrekeyIsPeer, MayBeMore: entry.Attempts > 1,
	}
	if entry.Damaged != nil {
		return s, nil
	}
	content, err := delivery.StoredContent(entry)
	if err != nil {
		return s, err
	}
	plaintext, err := content.Canonical() // zeros stand in for the offered prekey
	s.PlaintextBytes = len(plaintext)
	clear(plaintext)
	return s, err
}
