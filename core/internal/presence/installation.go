package presence

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// A descriptor is stored before it is sent. So if a relay serves a newer one than the store has,
// another installation has published it. That only causes a warning, because a machine that was
// reset to a snapshot looks the same.

// otherInstallationSeconds is how long after its last known publication another installation
// is reported.
const otherInstallationSeconds = wire.MaxDescriptorLifetime

// foreignDescriptor returns the issuedAt of the newest of the served descriptors that another
// installation has published, or 0. A restored or new store has no confirmed descriptor, and
// expects to find one.
func (s *Service) foreignDescriptor(tx *store.Tx, served []wire.Value, now int64) (issuedAt int64, err error) {
	own, _, err := tx.Own(store.OwnDescriptor)
	if err != nil || own.Relay == "" {
		return 0, err
	}
	for _, v := range served {
		document, _ := v.Get("descriptor")
		stated, _ := document.Get("issuedAt")
		if at, _ := stated.AsInt(); at <= own.IssuedAt {
			continue
		}
		if agent, err := descriptor.VerifyValue(v, now, s.options()); err == nil && agent.ACEID == s.aceID() {
			issuedAt = max(issuedAt, agent.IssuedAt)
		}
	}
	return issuedAt, nil
}

// noteOtherInstallation records a foreign descriptor before it is replaced. The owner's choice of
// this installation ends the warning, but still counts as a change that the rooms act on.
func (p *Publication) noteOtherInstallation(tx *store.Tx, served []wire.Value) error {
	found, err := p.foreignDescriptor(tx, served, p.now)
	if err == nil && found != 0 && p.after == 0 { // an import states what was published before
		err = tx.SetOtherInstallation(found)
	}
	if err != nil || !p.chosen {
		return err
	}
	return tx.SetOtherInstallation(0)
}

// Served says whether the identity's relays serve its descriptor. Both fields are false if that is
// unknown.
type Served struct {
	Somewhere bool
	Nowhere   bool
}

// FindOtherInstallation asks the relays for a descriptor that another installation has published,
// and records it. It skips a relay that has just been unresponsive, and ignores one that fails.
// Codes: storage_failed, lock_busy.
func (s *Service) FindOtherInstallation(ctx context.Context, now int64) (Served, error) {
	failing := s.FailingRelays(ctx, now) // each wait for one would delay a pull
	relays := slices.DeleteFunc(slices.Clone(s.askedRelays()), func(relay string) bool { return failing[relay] != 0 })
	served := make([]wire.Value, len(relays))
	errs := s.AtRelays(ctx, relays, func(ctx context.Context, relay string, _ func()) (err error) {
		served[slices.Index(relays, relay)], err = s.client.Descriptor(ctx, relay, s.aceID())
		return err
	})

	mayServe := func(err error) bool { return !errors.Is(err, fault.UnknownPeer) }
	result := Served{
		Somewhere: slices.Contains(errs, nil),
		Nowhere:   len(relays) == len(s.askedRelays()) && !slices.ContainsFunc(errs, mayServe),
	}

	ctx = context.WithoutCancel(ctx) // an unresponsive relay may have used up the deadline
	var found int64
	find := func(tx *store.Tx) (err error) {
		found, err = s.foreignDescriptor(tx, served, now)
		return err
	}
	if err := s.store.View(ctx, find); err != nil || found == 0 {
		return result, err
	}
	return result, s.store.Update(ctx, func(tx *store.Tx) error { return tx.SetOtherInstallation(found) })
}

// OtherInstallation returns when another installation is last known to have published, or 0 if
// that is long ago.
func OtherInstallation(tx *store.Tx, now int64) (int64, error) {
	at, err := tx.OtherInstallation()
	if now-at >= otherInstallationSeconds {
		at = 0
	}
	return at, err
}
