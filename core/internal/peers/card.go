package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// AdoptCard verifies and stores the CardBundle that a relay served for an ACE ID
// (04#card-record). The bundle must agree with that identity's pinned log, card horizon
// and pinned handle. AdoptCard does not pin a log.
//
// Codes: those of 04#card-record, stale_descriptor, invalid_authorization.
func (d *Directory) AdoptCard(ctx context.Context, id string, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	err = d.store.Update(ctx, func(tx *store.Tx) error {
		if bundle, err = d.verifyCard(tx, served, now); err != nil {
			return err
		}
		if bundle.ACEID != id {
			return fault.New(fault.InvalidAuthorization, "card record names %s, not %s", bundle.ACEID, id)
		}

		if err := checkPinnedHandle(tx, bundle); err != nil {
			return err
		}
		return saveCard(tx, bundle)
	})
	return bundle, d.NoteConflict(ctx, id, err, now)
}

// AdoptResolved is like [Directory.AdoptCard], for the result of resolving a handle. It also
// checks that the record names that home and handle. The first resolution pins the
// handle to the ACE ID (04#card-record).
//
// Codes: those of AdoptCard, unknown_peer.
func (d *Directory) AdoptResolved(ctx context.Context, a descriptor.HandleAddress, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	err = d.store.Update(ctx, func(tx *store.Tx) error {
		if bundle, err = d.verifyCard(tx, served, now); err != nil {
			return err
		}

		pinnedID, err := tx.HandlePin(a.Home, a.Name)
		if err != nil {
			return err
		}
		pinnedHandle, err := tx.PinnedHandle(bundle.ACEID, a.Home)
		if err != nil {
			return err
		}
		if err := a.CheckResolved(bundle, pinnedID, pinnedHandle); err != nil {
			return err
		}

		if err := tx.SetHandlePin(a.Home, a.Name, bundle.ACEID); err != nil {
			return err
		}
		return saveCard(tx, bundle)
	})
	return bundle, d.NoteConflict(ctx, statedID(served), err, now)
}

// AdoptListed is like [Directory.AdoptCard], for an entry in a relay's directory. A relay
// can list any number of entries, so only the horizon is stored for an unknown
// identity.
//
// Codes: those of AdoptCard.
func (d *Directory) AdoptListed(ctx context.Context, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	err = d.store.Update(ctx, func(tx *store.Tx) error {
		if bundle, err = d.verifyCard(tx, served, now); err != nil {
			return err
		}
		if err := checkPinnedHandle(tx, bundle); err != nil {
			return err
		}

		kept, _, err := tx.Card(bundle.ACEID)
		if err != nil {
			return err
		}
		isOwn := bundle.ACEID == d.id.ACEID()
		if isOwn || kept.IssuedAt >= bundle.IssuedAt {
			return nil
		}

		pin, err := d.LoadPin(tx, bundle.ACEID, now)
		if err != nil {
			return err
		}
		isKnown := pin != nil || kept.Raw != nil
		if isKnown {
			return saveCard(tx, bundle)
		}
		return tx.SetCard(bundle.ACEID, store.Card{IssuedAt: bundle.IssuedAt, ClaimsDigest: bundle.ClaimsDigest()})
	})
	return bundle, err
}

// verifyCard verifies a card against the pin and horizon of the identity it names.
func (d *Directory) verifyCard(tx *store.Tx, served wire.Value, now int64) (*descriptor.CardBundle, error) {
	o := d.verify
	id := statedID(served)
	if wire.IsACEID(id) {
		var err error
		if o.Pin, err = d.LoadPin(tx, id, now); err != nil {
			return nil, err
		}
	}

	bundle, err := descriptor.VerifyCardValue(served, now, o)
	if err != nil {
		return nil, err
	}

	kept, _, err := tx.Card(bundle.ACEID)
	if err != nil {
		return nil, err
	}
	horizon := descriptor.CardHorizon{IssuedAt: kept.IssuedAt, ClaimsDigest: kept.ClaimsDigest}
	stale := horizon.Accept(bundle)
	if stale != nil && d.dropsCard(bundle.State(), kept, now) {
		// This departs from 04#card-record: the date of a thief's card must not lock the owner out.
		return bundle, tx.DeleteCard(bundle.ACEID)
	}
	return bundle, stale
}

// checkPinnedHandle checks a card against the handle that is pinned for its identity at its home.
func checkPinnedHandle(tx *store.Tx, bundle *descriptor.CardBundle) error {
	handle, err := tx.PinnedHandle(bundle.ACEID, bundle.Home)
	if err != nil {
		return err
	}
	return bundle.CheckPinnedHandle(handle)
}

// statedID returns the unverified ACE ID in a card bundle, for looking up its pin.
func statedID(served wire.Value) string {
	card, _ := served.Get("card")
	id, _ := card.Get("aceId")
	text, _ := id.AsString()
	return text
}

func saveCard(tx *store.Tx, b *descriptor.CardBundle) error {
	return tx.SetCard(b.ACEID, store.Card{IssuedAt: b.IssuedAt, ClaimsDigest: b.ClaimsDigest(), Raw: b.Raw()})
}
