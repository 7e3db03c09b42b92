package presence

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/dated"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
)

const (
	// descriptorLifetime is the maximum that 04#fields allows, so that an agent
	// that runs only occasionally stays reachable.
	descriptorLifetime = wire.MaxDescriptorLifetime
	// prekeyLife is the age in seconds at which a published prekey is replaced. At this
	// rate, the superseded keys stay well within MAX_RETAINED_PREKEYS (04#prekey).
	prekeyLife = 86400
)

// PublishDescriptor gives every relay the same descriptor, which is newer than any that
// they serve.
func (p *Publication) PublishDescriptor(ctx context.Context) error {
	relays := p.askedRelays()
	served := make([]wire.Value, len(relays))
	missed := p.at(ctx, relays, func(ctx context.Context, relay string) (err error) {
		served[slices.Index(relays, relay)], err = p.served(ctx, relay, p.client.Descriptor)
		return err
	})
	if missed != nil && !IsPartial(missed) {
		return missed
	}
	newest := int64(-1)
	for _, v := range served {
		newest = max(newest, p.issuedAt(v, "descriptor"))
	}
	var agent *descriptor.PublishedAgent
	err := p.store.Update(ctx, func(tx *store.Tx) (err error) {
		if err := p.noteOtherInstallation(tx, served); err != nil {
			return err
		}
		agent, _, err = p.prepareDescriptor(tx, newest)
		return err
	})
	if err != nil {
		return p.clockCause(ctx, err)
	}
	p.done.DescriptorExpires = agent.ExpiresAt
	err = p.at(ctx, relays, func(ctx context.Context, relay string) error {
		if !served[slices.Index(relays, relay)].Equal(agent.Value()) {
			if err := p.registered(ctx, relay, func() error { return p.client.PutDescriptor(ctx, relay, agent.Raw()) }); err != nil {
				return err
			}
			p.update(func(done *Published) { done.Descriptor = true })
		}
		return p.confirmDescriptor(ctx, relay, agent.IssuedAt)
	})
	err = p.clockCause(ctx, err)
	return cmp.Or(err, missed)
}

// prepareDescriptor returns the descriptor to publish: the previous one if it is
// up to date, or else a new one. A new descriptor and its prekey are stored
// before they are sent.
func (p *Publication) prepareDescriptor(tx *store.Tx, served int64) (agent *descriptor.PublishedAgent, fresh bool, err error) {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return nil, false, err
	}
	if ok {
		if agent, err = descriptor.DecodeStored(own.Raw); err != nil {
			return nil, false, err
		}
		if err := tx.OpenAbsenceIfRestored(own.IssuedAt); err != nil { // before the first prekey is made
			return nil, false, err
		}
	}
	key, rotated, err := p.prekey(tx)
	if err != nil {
		return nil, false, err
	}
	sealed, err := p.sealedPermitsDue(tx, p.now)
	if err != nil {
		return nil, false, err
	}
	if agent != nil && !p.force && !rotated && !sealed.stale && agent.IssuedAt >= served && p.upToDate(agent) {
		return agent, false, nil
	}
	if err := p.beginMove(tx, agent); err != nil {
		return nil, false, err
	}
	previous := p.previous(own, served)
	fields := descriptor.Fields{ExpiresAt: p.expiry(previous), Relays: p.listedRelays(), Prekey: key, Profiles: p.listed(), Ext: p.ext(p.now)}
	if err := p.addSealedPermits(tx, &fields, sealed); err != nil {
		return nil, false, err
	}
	agent, err = descriptor.Build(p.config.Identity, fields, p.now, previous, p.options())
	if err != nil {
		return nil, false, err
	}
	return agent, true, tx.SetOwn(store.OwnDescriptor, store.Document{IssuedAt: agent.IssuedAt, Raw: agent.Raw()})
}

// expiry returns the expiry of a new descriptor, counted from the issuedAt that
// descriptor.Build will choose (04#verification).
func (p *Publication) expiry(previous int64) int64 {
	return max(p.config.Identity.SigningTime(p.now), previous+1) + descriptorLifetime
}

// upToDate reports whether a descriptor is up to date and needs no renewal.
func (p *Publication) upToDate(a *descriptor.PublishedAgent) bool {
	profiles, ext := sealedpermit.Without(a)
	return a.Usable(p.now, p.config.Identity.State()) && !tooFarAhead(a.IssuedAt, p.now) &&
		2*(a.ExpiresAt-p.now) >= a.ExpiresAt-a.IssuedAt &&
		slices.Equal(a.Relays, p.listedRelays()) && slices.Equal(profiles, p.listed()) && ext.Equal(p.ext(p.now))
}

// prekey returns the current public prekey, rotating it first if that is due.
func (p *Publication) prekey(tx *store.Tx) (publicKey []byte, rotated bool, err error) {
	kept, err := tx.Prekeys("")
	if err != nil {
		return nil, false, err
	}
	for _, k := range kept {
		k.Seed.Destroy()
		if k.Slot == store.SlotCurrent && !p.newPrekey && p.now-k.At < prekeyLife && !tooFarAhead(k.At, p.now) {
			return k.PublicKey, false, nil
		}
	}
	publicKey, err = delivery.RotatePublished(tx, p.now)
	return publicKey, true, err
}

// listed returns the enabled profiles for a descriptor, which never lists core.
func (s *Service) listed() []descriptor.Profile {
	var list []descriptor.Profile
	for _, m := range s.config.Profiles.Manifests() {
		if m.ID != profile.CoreID {
			list = append(list, descriptor.Profile{ID: m.ID, Digest: m.Digest})
		}
	}

	if s.config.MessageTimes {
		return dated.Add(list)
	}
	return list
}

// ext returns the configured extensions without expired credentials. A
// credential that its issuer does not renew counts as revoked
// (delegation#credentials).
func (s *Service) ext(now int64) wire.Value {
	if s.config.Ext.Equal(wire.NewObject()) {
		return wire.Value{} // verifiers refuse an empty ext
	}
	value, ok := s.config.Ext.Get(profile.DelegationID)
	if !ok {
		return s.config.Ext
	}
	credentials, _ := value.Get("credentials")
	var valid []wire.Value
	for _, c := range credentials.Items() {
		end, _ := c.Get("expiresAt")
		if at, ok := end.AsInt(); !ok || now < at {
			valid = append(valid, c) // keep malformed ones so that the verifier reports them
		}
	}
	ext := s.config.Ext.Without(profile.DelegationID)
	if len(valid) > 0 {
		ext = ext.With(profile.DelegationID, wire.NewObject(wire.M("credentials", wire.NewArray(valid...))))
	}
	if len(ext.Members()) == 0 {
		return wire.Value{}
	}
	return ext
}

// confirmDescriptor records that a relay has the descriptor, accepted now or by an
// earlier request whose response was lost. Document.Relay names the home relay if that
// has it, and otherwise another relay that does.
func (p *Publication) confirmDescriptor(ctx context.Context, relay string, issuedAt int64) error {
	return p.store.Update(ctx, func(tx *store.Tx) error {
		own, _, err := tx.Own(store.OwnDescriptor)
		if err != nil || own.IssuedAt != issuedAt {
			return err
		}
		// The descriptor may have been published while the relay was temporary.
		if err := p.finishMove(tx, relay); err != nil {
			return err
		}
		if known, err := hasDescriptor(tx, own, relay); err != nil || known {
			return err
		}
		if err := tx.AddAudit(store.Audit{At: p.now, Event: audit.DescriptorPublished, Relay: relay}); err != nil {
			return err
		}
		if len(p.relays) > 1 {
			if err := tx.SetDescriptorAt(relay, issuedAt); err != nil {
				return err
			}
		}
		if own.Relay != p.config.Relay {
			own.Relay = relay
		}
		return tx.SetOwn(store.OwnDescriptor, own)
	})
}

// hasDescriptor reports whether, according to the store, a relay has confirmed the
// identity's newest descriptor.
func hasDescriptor(tx *store.Tx, own store.Document, relay string) (bool, error) {
	if own.Relay == relay || own.Relay == "" {
		return own.Relay != "", nil
	}
	at, err := tx.DescriptorAt(relay)
	return at == own.IssuedAt, err
}

// LocalAgent returns a usable descriptor for links to carry, and signs one if necessary.
func (s *Service) LocalAgent(ctx context.Context) (agent *descriptor.PublishedAgent, err error) {
	now, err := s.now()
	if err != nil {
		return nil, err
	}
	hasCard := false
	err = s.store.View(ctx, func(tx *store.Tx) error {
		own, ok, err := tx.Own(store.OwnDescriptor)
		if err != nil || !ok {
			return err
		}
		if agent, err = descriptor.DecodeStored(own.Raw); err == nil {
			_, hasCard, err = tx.Own(store.OwnCard)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	// Other differences from the Config do not count: another process may have
	// published newer settings.
	current := agent != nil && agent.Usable(now, s.config.Identity.State()) && !tooFarAhead(agent.IssuedAt, now) &&
		2*(agent.ExpiresAt-now) >= agent.ExpiresAt-agent.IssuedAt
	unpublished := agent == nil || agent.Relays[0] == descriptor.NoRelay
	follows := s.config.Relay == "" && unpublished
	if current && hasCard && !follows {
		return agent, nil
	}
	p := &Publication{Service: s, now: now}
	err = s.store.Update(ctx, func(tx *store.Tx) (err error) {
		if follows || !current {
			agent, _, err = p.prepareDescriptor(tx, -1)
		}
		if err == nil && (follows || !hasCard) {
			_, _, err = p.prepareCard(tx, -1)
		}
		return err
	})
	return agent, err
}
