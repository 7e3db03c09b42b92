package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/diagnosis"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// KnownPeer is the locally stored information about a peer.
type KnownPeer struct {
	Contact                                // State is "" for a stranger
	Log         *kel.State                 // pinned log, or nil
	PinnedAt    int64                      // when the log was last verified, or 0
	Descriptor  *descriptor.PublishedAgent // cached descriptor; nil if missing or no longer usable
	Card        *descriptor.CardBundle     // nil if missing or signed by a replaced key
	Request     *ContactRequest            // request awaiting a decision, or nil
	Outstanding int                        // outgoing messages that have no outcome yet
}

// KnownPeer returns the stored information about a peer, without network
// requests.
//
// Codes: unknown_peer if nothing is stored, storage_failed.
func (e *Endpoint) KnownPeer(ctx context.Context, aceID string) (KnownPeer, error) {
	now, err := e.now()
	if err != nil {
		return KnownPeer{}, err
	}
	var k KnownPeer
	if k.Log, err = e.node.PinnedLog(ctx, aceID, now); err != nil {
		return k, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error { return k.read(tx, aceID, now) })
	if err == nil && k.nothing() {
		err = fault.New(fault.UnknownPeer, "no information is stored about %.80q", aceID)
	}
	return k, err
}

func (k *KnownPeer) read(tx *store.Tx, id string, now int64) error {
	row, _, err := tx.Contact(id, now)
	if err != nil {
		return err
	}
	row.Peer = id
	if k.Contact, err = contactOf(tx, row); err != nil {
		return err
	}
	pin, _, err := tx.Pin(id)
	if err != nil {
		return err
	}
	k.PinnedAt = pin.FetchedAt
	if k.Outstanding, _, err = diagnosis.Waiting(tx, id); err != nil {
		return err
	}
	return errors.Join(k.readDocuments(tx, id, now), k.readRequest(tx, id, now))
}

// readDocuments loads the peer's cached documents if they are still valid. The
// descriptor must be unexpired and match the pin (04#caching). The card record
// must not be revoked by a later dlg event (04#card-record).
func (k *KnownPeer) readDocuments(tx *store.Tx, id string, now int64) error {
	raw, err := tx.Descriptor(id)
	if err != nil {
		return err
	}
	if raw != nil {
		agent, err := descriptor.DecodeStored(raw)
		if err != nil {
			return err
		}
		if agent.Usable(now, k.Log) {
			k.Descriptor = agent
		}
	}
	kept, ok, err := tx.Card(id)
	if err != nil || !ok || kept.Raw == nil {
		return err
	}
	card, err := descriptor.DecodeStoredCard(kept.Raw)
	if err == nil && (k.Log == nil || card.KELEnd() == k.Log.LastHash()) {
		k.Card = card
	}
	return err
}

func (k *KnownPeer) readRequest(tx *store.Tx, id string, now int64) error {
	held, ok, err := tx.Request(id, now-wire.ContactRequestTTLSeconds)
	if err != nil || !ok {
		return err
	}
	r, err := requestOf(held)
	k.Request = &r
	return err
}

func (k *KnownPeer) nothing() bool {
	return k.State == "" && k.Name == "" && k.Log == nil && k.Card == nil && k.Request == nil && k.HeldPermit == 0 && k.IssuedPermit == 0
}
