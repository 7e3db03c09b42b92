package peers

import (
	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// LoadIssuer returns the keys offered to a peer, without their seeds
// (04#peer-prekeys).
func LoadIssuer(tx *store.Tx, peer string) (prekey.Issuer, error) {
	issuer := prekey.Issuer{Peer: peer}
	keys, err := tx.PublicPrekeys(peer)
	if err != nil {
		return issuer, err
	}

	for _, key := range keys {
		if key.Slot == store.SlotInUse {
			issuer.InUse = offerOf(key)
		} else {
			issuer.Offered = offerOf(key)
		}
	}
	return issuer, nil
}

func offerOf(k store.Prekey) *prekey.Offer {
	return &prekey.Offer{Key: prekey.Key{ID: k.ID, PublicKey: k.PublicKey}, Carried: k.At}
}

// SaveIssuer stores the changes between two states of an issuer.
func SaveIssuer(tx *store.Tx, before, after prekey.Issuer, deleted []prekey.Key) error {
	for _, k := range deleted {
		if err := tx.DeletePrekey(k.ID); err != nil {
			return err
		}
	}

	if after.InUse != before.InUse {
		if err := saveOffer(tx, before, after.InUse, store.SlotInUse); err != nil {
			return err
		}
	}
	if after.Offered != before.Offered {
		return saveOffer(tx, before, after.Offered, store.SlotOffered)
	}
	return nil
}

// saveOffer puts an offer, if there is one, into a slot. A key that is already stored is moved.
func saveOffer(tx *store.Tx, before prekey.Issuer, o *prekey.Offer, slot string) error {
	if o == nil {
		return nil
	}

	wasOffered := before.Offered != nil && before.Offered.ID == o.ID
	wasInUse := before.InUse != nil && before.InUse.ID == o.ID
	if wasOffered || wasInUse {
		return tx.MovePrekey(o.ID, slot, o.Carried)
	}

	return tx.PutPrekey(store.Prekey{
		ID:        o.ID,
		Peer:      before.Peer,
		Slot:      slot,
		PublicKey: o.PublicKey,
		Seed:      o.Seed,
		At:        o.Carried,
	})
}

// LoadPublished returns the identity's current and superseded published prekeys
// (04#prekey). The caller must destroy the seeds.
func LoadPublished(tx *store.Tx) (prekey.Published, error) {
	kept, err := tx.Prekeys("")
	if err != nil {
		destroySeeds(kept)
		return prekey.Published{}, err
	}

	var p prekey.Published
	for _, k := range kept {
		key := prekey.Key{ID: k.ID, PublicKey: k.PublicKey, Seed: k.Seed}
		if k.Slot == store.SlotCurrent {
			p.Current = key
		} else {
			p.Superseded = append(p.Superseded, prekey.Superseded{Key: key, At: k.At})
		}
	}
	return p, nil
}

// RotatePublished generates a new published prekey and supersedes the current one
// (04#prekey). The caller publishes a descriptor with the new key.
//
// A restored backup has no current prekey, and admitted peers may still use the lost
// one. They are all marked as needing the new descriptor; see delivery.Node.RefreshesDue.
func RotatePublished(tx *store.Tx, now int64) (publicKey []byte, err error) {
	before, err := LoadPublished(tx)
	if err != nil {
		return nil, err
	}
	defer DestroyPublished(before)

	next := prekey.Generate()
	defer next.Seed.Destroy()

	_, deleted := before.Rotate(next, now)
	if err := supersede(tx, before.Current, now); err != nil {
		return nil, err
	}
	for _, k := range deleted {
		if err := tx.DeletePrekey(k.ID); err != nil {
			return nil, err
		}
	}

	err = tx.PutPrekey(store.Prekey{
		ID:        next.ID,
		Slot:      store.SlotCurrent,
		PublicKey: next.PublicKey,
		Seed:      next.Seed,
		At:        now,
	})
	return next.PublicKey, err
}

func supersede(tx *store.Tx, current prekey.Key, now int64) error {
	if current.ID != "" {
		return tx.MovePrekey(current.ID, store.SlotSuperseded, now)
	}
	// Until the old descriptor expires (04#caching), a peer encrypts receipts to the
	// lost prekey. Receipts get no answer, so the peer cannot notice (06#receipts).
	return tx.SetPrekeyLost(now + wire.MaxDescriptorLifetime)
}

// DestroyPublished clears the seeds that LoadPublished returned.
func DestroyPublished(p prekey.Published) {
	if p.Current.Seed != nil {
		p.Current.Seed.Destroy()
	}
	for _, s := range p.Superseded {
		s.Seed.Destroy()
	}
}

func destroySeeds(keys []store.Prekey) {
	for _, key := range keys {
		key.Seed.Destroy()
	}
}

// MayOpen reports whether a stored prekey may decrypt a packet from the given sender. A
// published prekey serves any sender, and a peer prekey only the peer it was offered to
// (03#encryption).
func MayOpen(k store.Prekey, from string, now int64) bool {
	key := prekey.Key{ID: k.ID}

	var ok bool
	switch k.Slot {
	case store.SlotCurrent:
		_, ok = prekey.Published{Current: key}.Find(k.ID, now)
	case store.SlotSuperseded:
		superseded := []prekey.Superseded{{Key: key, At: k.At}}
		_, ok = prekey.Published{Superseded: superseded}.Find(k.ID, now)
	default:
		_, ok = prekey.Issuer{Peer: k.Peer, Offered: offerOf(k)}.Find(k.ID, from, now)
	}
	return ok
}

// DeleteExpiredSeeds deletes the seeds whose retention has expired. 04#prekey requires
// that whenever a packet is opened.
func DeleteExpiredSeeds(tx *store.Tx, now int64) error {
	return tx.DeletePrekeys(now - wire.OfflineWindowSeconds)
}

// LoadHeldPrekey returns the prekey held from a peer (04#peer-prekeys).
func LoadHeldPrekey(tx *store.Tx, peer string) (prekey.Held, error) {
	h, ok, err := tx.HeldPrekey(peer)
	if err != nil || !ok {
		return prekey.Held{}, err
	}
	return prekey.Held{ID: suite.Hex256(h.PublicKey), PublicKey: h.PublicKey, Timestamp: h.Timestamp, Pin: h.Pin}, nil
}

// DropHeldPrekey deletes the prekey held from a peer if it has the given ID, and reports
// whether it did.
func DropHeldPrekey(tx *store.Tx, from, id string) (bool, error) {
	held, err := LoadHeldPrekey(tx, from)
	if err != nil {
		return false, err
	}
	if _, dropped := held.Drop(id); !dropped {
		return false, nil
	}
	return true, tx.DropHeldPrekey(from)
}
