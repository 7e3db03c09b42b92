package peers

import (
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
)

// The descriptor carries a permit for each contact that has lapsed; see package
// sealedpermit. The contact finds it with the lookup that precedes its next request.

// SealedPermitRecipients returns the descriptors of up to limit peers that can take a sealed
// permit. If there are more, the selection rotates weekly. It sorts ids.
func (d *Directory) SealedPermitRecipients(tx *store.Tx, ids []string, limit int, now int64) []*descriptor.PublishedAgent {
	slices.Sort(ids)

	var due []*descriptor.PublishedAgent
	for _, id := range ids {
		p, err := d.Load(tx, id, now)
		if err != nil {
			continue // a damaged peer must not prevent a publication; its request reports the error
		}
		if p.takesSealedPermit(now) {
			due = append(due, p.Agent)
		}
	}
	if len(due) <= limit {
		return due
	}

	week := int(now / wire.OfflineWindowSeconds)
	first := (week * limit) % len(due)
	return slices.Concat(due[first:], due[:first])[:limit]
}

// takesSealedPermit reports whether the peer's descriptor is usable or expired less than a
// week ago. The peer keeps that prekey until a week after its next run. A permit therefore
// stays published for that run, however often this identity runs before it.
func (p Peer) takesSealedPermit(now int64) bool {
	if p.Agent == nil {
		return false
	}

	prekeyKept := now < p.Agent.ExpiresAt+wire.OfflineWindowSeconds
	lastValidAt := min(now, p.Agent.ExpiresAt-1)
	return prekeyKept && p.Usable(lastValidAt)
}

// SealPermits issues a permit to each contact of [Directory.SealedPermitRecipients] and encrypts it.
// The permits do not count as delivered, so the refreshes stay due.
func (d *Directory) SealPermits(tx *store.Tx, contacts []*descriptor.PublishedAgent, now int64) (sealed []wire.Value, err error) {
	for _, c := range contacts {
		permit, err := d.IssuePermit(c.ACEID, now)
		if err != nil {
			return nil, err
		}
		entry, err := sealedpermit.Seal(permit.Raw(), c.Prekey, d.id.ACEID(), c.ACEID)
		if err != nil {
			continue // the contact has published an invalid prekey
		}

		if err := noteIssued(tx, c.ACEID, permit, now); err != nil {
			return nil, err
		}
		sealed = append(sealed, entry)
	}
	return sealed, nil
}

// takeSealedPermit holds the permit that a verified descriptor carries for this identity, if
// its owner is admitted and no valid one is held. The admission table stays unchanged
// (05#invitations step 2). A request then becomes due, because the peer needs a permit too.
func (d *Directory) takeSealedPermit(tx *store.Tx, agent *descriptor.PublishedAgent, pin *kel.State, now int64) error {
	id := agent.ACEID
	entries := sealedpermit.Entries(agent.Ext)
	if len(entries) == 0 {
		return nil
	}

	row, _, err := tx.Contact(id, now)
	if err != nil || row.State != string(admission.Admitted) {
		return err
	}
	held, err := d.HeldPermit(tx, Peer{ID: id, Pin: pin}, now)
	if err != nil || held != nil {
		return err
	}

	raw, err := d.openSealedPermit(tx, entries, id, now)
	if err != nil || raw == nil {
		return err
	}
	permit, err := DecodePermit(raw)
	if err != nil || permit.Verify(pin, id, d.id.ACEID(), now) != nil {
		return nil // the descriptor is valid without it
	}

	if err := d.HoldPermit(tx, id, pin, permit, now); err != nil {
		return err
	}
	return tx.SetUnanswered(id)
}

// openSealedPermit tries the published prekeys that may still open a packet (04#prekey).
func (d *Directory) openSealedPermit(tx *store.Tx, entries [][]byte, issuer string, now int64) ([]byte, error) {
	keys, err := tx.Prekeys("")
	defer destroySeeds(keys) // a failed query may return some keys
	if err != nil {
		return nil, err
	}

	for _, key := range keys {
		if !MayOpen(key, issuer, now) {
			continue
		}
		if permit := sealedpermit.Open(entries, key.Seed, issuer, d.id.ACEID()); permit != nil {
			return permit, nil
		}
	}
	return nil, nil
}
