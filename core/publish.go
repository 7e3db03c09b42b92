package core

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// descriptorLifetime is the maximum that 04#fields allows, so that an agent
	// that runs only occasionally stays reachable.
	descriptorLifetime = wire.MaxDescriptorLifetime
	// prekeyLife is the age in seconds at which a published prekey is replaced. At this
	// rate, the superseded keys stay well within MAX_RETAINED_PREKEYS (04#prekey).
	prekeyLife = 86400
)

// PublishOptions configures [Endpoint.Publish].
type PublishOptions struct {
	Force  bool // publish even if the documents are up to date
	Prekey bool // replace the prekey, for example because its seed may have leaked
	// After, if not 0, makes the issuedAt of new documents later than this time.
	// Use it when peers may have seen a document that was not signed from this
	// store.
	After int64
	// Unasked marks an automatic publication, which does not undo
	// [Endpoint.Unregister].
	Unasked bool
}

// Published reports what [Endpoint.Publish] changed and what is now published.
type Published struct {
	Relay             string
	Registered        string // registered, idempotent, refreshed or rotated; "" when no registration was needed
	Descriptor        bool   // a new descriptor was published
	Card              bool   // a new card record was published
	DescriptorExpires int64
	Handle            string // "@name@host" or ""
}

// Publish makes the identity reachable at its home relay. It registers the
// identity if necessary, and uploads the descriptor and card record if they are
// missing or have changed. It also renews a descriptor with less than half of
// its lifetime left.
//
// Publish undoes [Endpoint.Unregister]. With o.Unasked set, it fails with
// [ErrWithdrawn] instead.
//
// Codes: identity_unavailable, invalid_argument for invalid document fields,
// storage_failed, and the relay codes (07#client-rules).
func (e *Endpoint) Publish(ctx context.Context, o PublishOptions) (Published, error) {
	now, err := e.now()
	if err != nil {
		return Published{}, err
	}
	// Check the key even if nothing needs signing: the documents expire with it.
	if err := e.config.Identity.CheckSigning(e.config.Identity.SigningTime(now)); err != nil {
		return Published{}, err
	}
	if err := e.mayPublish(ctx, o); err != nil {
		return Published{}, err
	}
	p := &publication{Endpoint: e, now: now, force: o.Force, newPrekey: o.Prekey, after: o.After, done: Published{Relay: e.config.Relay, Handle: e.handle()}}
	if err := p.registerOnDemand(ctx); err != nil {
		return p.done, err
	}
	if err := p.publishDescriptor(ctx); err != nil {
		return p.done, err
	}
	if err := p.publishCard(ctx); err != nil {
		return p.done, err
	}
	return p.done, e.store.Scrub(ctx)
}

// mayPublish refuses an automatic publication of an unregistered identity. An
// explicit publication clears the unregistered mark.
func (e *Endpoint) mayPublish(ctx context.Context, o PublishOptions) error {
	if !o.Unasked {
		_, err := e.withdraw(ctx, false)
		return err
	}
	withdrawn, err := e.Withdrawn(ctx)
	if err == nil && withdrawn {
		err = errWithdrawn()
	}
	return err
}

// handle returns this identity's handle address, or "".
func (e *Endpoint) handle() string {
	if e.config.Card.Handle == "" {
		return ""
	}
	_, host, _ := strings.Cut(e.config.Relay, "://")
	return descriptor.HandleAddress{Name: e.config.Card.Handle, Host: host}.String()
}

// publication is the state of one Publish call.
type publication struct {
	*Endpoint
	now       int64
	force     bool
	newPrekey bool
	after     int64 // PublishOptions.After
	done      Published
}

// registerOnDemand registers if this store has not sent the current log to the
// relay. A registration that the relay has lost shows up later as
// not_registered.
func (p *publication) registerOnDemand(ctx context.Context) error {
	shown, err := p.relayHasLog(ctx)
	if err != nil || shown {
		return err
	}
	return p.register(ctx)
}

// relayHasLog reports whether, according to the store, the relay has accepted
// the current log.
func (e *Endpoint) relayHasLog(ctx context.Context) (bool, error) {
	var known store.Registration
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		known, _, err = tx.Registration(e.config.Relay)
		return err
	})
	return known.KELEnd == e.config.Identity.State().LastHash(), err
}

func (p *publication) register(ctx context.Context) error {
	status, err := p.Endpoint.register(ctx, p.now)
	p.done.Registered = string(status)
	return err
}

// registered runs f. If the relay requires a registration, it registers and
// retries once.
func (p *publication) registered(ctx context.Context, f func() error) error {
	err := f()
	if !p.needsRegistration(ctx, err) {
		return err
	}
	if err := p.register(ctx); err != nil {
		return err
	}
	return f()
}

// conflictSteps are the offsets, in seconds, tried for a registration's
// timestamp when the relay holds a newer one, for example after the local store
// was lost. All are within TIMESTAMP_WINDOW_SECONDS.
var conflictSteps = []int64{0, 2, 20, 120, 280}

// needsRegistration reports whether err shows that the relay lacks the identity
// or its current log, for example because registration failed after a key
// change. Requests then fail with future_seq, and documents with kel_conflict. A
// recovery replaces events, so requests may also fail with stale_seq, or with
// invalid_signature if another key had the same seq (07#errors).
func (e *Endpoint) needsRegistration(ctx context.Context, err error) bool {
	if errors.Is(err, fault.NotRegistered) {
		return true
	}
	switch remoteError(err) {
	case string(relayapi.FutureSeq), string(fault.KELConflict):
		return true
	case string(relayapi.StaleSeq), string(fault.InvalidSignature):
		shown, err := e.relayHasLog(ctx)
		return err == nil && !shown
	}
	return false
}

// onceRegistered runs f. If the relay requires a registration, it registers and
// retries once.
func (e *Endpoint) onceRegistered(ctx context.Context, now int64, f func() error) error {
	err := f()
	if !e.needsRegistration(ctx, err) {
		return err
	}
	if _, err := e.register(ctx, now); err != nil {
		return err
	}
	return f()
}

// register registers the identity at its home relay. Timestamps increase
// strictly, across processes (07#registration step 6). Code: not_registered if
// the owner has unregistered the identity.
func (e *Endpoint) register(ctx context.Context, now int64) (relayapi.Status, error) {
	return e.registerWith(ctx, now, false)
}

// registerWith implements register. unregistering allows a registration made only in
// order to unregister.
func (e *Endpoint) registerWith(ctx context.Context, now int64, unregistering bool) (status relayapi.Status, err error) {
	for _, ahead := range conflictSteps {
		var at int64
		if at, err = e.reserveTimestamp(ctx, now+ahead, unregistering); err != nil {
			return "", err
		}
		status, err = e.client.Register(ctx, e.config.Relay, at)
		if err == nil {
			return status, e.recordRegistration(ctx, status, at, now)
		}
		if remoteError(err) != string(relayapi.IdentityConflict) {
			return "", err
		}
	}
	return "", err
}

// reserveTimestamp reserves a timestamp for registering or unregistering.
func (e *Endpoint) reserveTimestamp(ctx context.Context, now int64, unregistering bool) (at int64, err error) {
	err = e.store.Update(ctx, func(tx *store.Tx) error {
		withdrawn, err := tx.Withdrawn()
		if err == nil && withdrawn && !unregistering {
			err = errWithdrawn()
		}
		if err != nil {
			return err
		}
		last, ok, err := tx.Registration(e.config.Relay)
		if err != nil {
			return err
		}
		at = now
		if ok && !tooFarAhead(last.Timestamp, now) {
			at = max(now, last.Timestamp+1)
		}
		return tx.SetRegistration(e.config.Relay, store.Registration{Timestamp: at, KELEnd: last.KELEnd})
	})
	return at, err
}

// recordRegistration records that the relay accepted the current log with
// timestamp at.
func (e *Endpoint) recordRegistration(ctx context.Context, status relayapi.Status, at, now int64) error {
	log := e.config.Identity.State()
	err := e.store.Update(ctx, func(tx *store.Tx) error {
		if err := tx.AddAudit(store.Audit{At: now, Event: audit.RelayRegistered, Relay: e.config.Relay, KELSeq: log.Seq()}); err != nil {
			return err
		}
		if status == relayapi.Registered {
			if err := e.markRelayStateLost(tx); err != nil {
				return err
			}
		}
		last, _, err := tx.Registration(e.config.Relay)
		if err != nil {
			return err
		}
		return tx.SetRegistration(e.config.Relay, store.Registration{Timestamp: max(at, last.Timestamp), KELEnd: log.LastHash()})
	})
	if err == nil && status == relayapi.Registered {
		e.forgotten.Store(true)
	}
	return err
}

// markRelayStateLost records that the relay has none of this identity's blocks and
// no descriptor. The card record stays marked as published, because its handle
// is fixed while the home relay is unchanged (04#card-record).
func (e *Endpoint) markRelayStateLost(tx *store.Tx) error {
	if err := tx.ForgetSettledBlocks(e.config.Relay); err != nil {
		return err
	}
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok || own.Relay != e.config.Relay {
		return err
	}
	own.Relay = ""
	return tx.SetOwn(store.OwnDescriptor, own)
}

func (p *publication) publishDescriptor(ctx context.Context) error {
	served, err := p.served(ctx, p.client.Descriptor)
	if err != nil {
		return err
	}
	var agent *descriptor.PublishedAgent
	var fresh bool
	err = p.store.Update(ctx, func(tx *store.Tx) (err error) {
		agent, fresh, err = p.prepareDescriptor(tx, p.issuedAt(served, "descriptor"))
		return err
	})
	if err != nil {
		return p.clockCause(ctx, err)
	}
	p.done.DescriptorExpires = agent.ExpiresAt
	if !fresh && served.Equal(agent.Value()) {
		return p.confirm(ctx, store.OwnDescriptor, agent.IssuedAt)
	}
	err = p.registered(ctx, func() error { return p.client.PutDescriptor(ctx, p.config.Relay, agent.Raw()) })
	if err != nil {
		return p.clockCause(ctx, err)
	}
	p.done.Descriptor = true
	return p.confirm(ctx, store.OwnDescriptor, agent.IssuedAt)
}

// prepareDescriptor returns the descriptor to publish: the previous one if it is
// up to date, or else a new one. A new descriptor and its prekey are stored
// before they are sent.
func (p *publication) prepareDescriptor(tx *store.Tx, served int64) (agent *descriptor.PublishedAgent, fresh bool, err error) {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return nil, false, err
	}
	if ok {
		if agent, err = descriptor.DecodeStored(own.Raw); err != nil {
			return nil, false, err
		}
	}
	key, rotated, err := p.prekey(tx)
	if err != nil {
		return nil, false, err
	}
	if agent != nil && !p.force && !rotated && agent.IssuedAt >= served && p.upToDate(agent) {
		return agent, false, nil
	}
	if err := p.beginMove(tx, agent); err != nil {
		return nil, false, err
	}
	previous := p.previous(own, served)
	agent, err = descriptor.Build(p.config.Identity, descriptor.Fields{
		ExpiresAt: p.expiry(previous), Relays: []string{p.config.Relay}, Prekey: key, Profiles: p.listed(), Ext: p.ext(p.now),
	}, p.now, previous, p.options())
	if err != nil {
		return nil, false, err
	}
	return agent, true, tx.SetOwn(store.OwnDescriptor, store.Document{IssuedAt: agent.IssuedAt, Raw: agent.Raw()})
}

// expiry returns the expiry of a new descriptor, counted from the issuedAt that
// descriptor.Build will choose (04#verification).
func (p *publication) expiry(previous int64) int64 {
	return max(p.config.Identity.SigningTime(p.now), previous+1) + descriptorLifetime
}

// upToDate reports whether a descriptor is up to date and needs no renewal.
func (p *publication) upToDate(a *descriptor.PublishedAgent) bool {
	return a.Usable(p.now, p.config.Identity.State()) && !tooFarAhead(a.IssuedAt, p.now) &&
		2*(a.ExpiresAt-p.now) >= a.ExpiresAt-a.IssuedAt &&
		slices.Equal(a.Relays, []string{p.config.Relay}) && slices.Equal(a.Profiles, p.listed()) && a.Ext.Equal(p.ext(p.now))
}

// prekey returns the current public prekey, rotating it first if that is due.
func (p *publication) prekey(tx *store.Tx) (publicKey []byte, rotated bool, err error) {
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
func (e *Endpoint) listed() []descriptor.Profile {
	var list []descriptor.Profile
	for _, m := range e.profiles.Manifests() {
		if m.ID != profile.CoreID {
			list = append(list, descriptor.Profile{ID: m.ID, Digest: m.Digest})
		}
	}
	return list
}

func (p *publication) publishCard(ctx context.Context) error {
	served, err := p.served(ctx, p.client.Card)
	if err != nil {
		return err
	}
	var card *descriptor.CardBundle
	var fresh bool
	err = p.store.Update(ctx, func(tx *store.Tx) (err error) {
		card, fresh, err = p.prepareCard(tx, p.issuedAt(served, "card"))
		return err
	})
	if err != nil {
		return p.clockCause(ctx, err)
	}
	if !fresh && served.Equal(card.Value()) {
		return p.confirm(ctx, store.OwnCard, card.IssuedAt)
	}
	err = p.registered(ctx, func() error { return p.client.PutCard(ctx, p.config.Relay, card.Raw()) })
	if err != nil {
		return p.clockCause(ctx, err)
	}
	p.done.Card = true
	return p.confirm(ctx, store.OwnCard, card.IssuedAt)
}

// prepareCard returns the card record to publish. It must be signed again after
// every dlg event (04#card-record). Codes: invalid_argument for a handle other
// than the one claimed at that relay, those of [descriptor.BuildCard].
func (p *publication) prepareCard(tx *store.Tx, served int64) (card *descriptor.CardBundle, fresh bool, err error) {
	own, ok, err := tx.Own(store.OwnCard)
	if err != nil {
		return nil, false, err
	}
	if ok {
		if card, err = descriptor.DecodeStoredCard(own.Raw); err != nil {
			return nil, false, err
		}
	}
	record := p.config.Card
	record.Home = p.config.Relay
	if own.Relay == record.Home && card.Handle != "" && card.Handle != record.Handle {
		// 04#card-record: a handle cannot change while the home relay stays the same.
		return nil, false, fault.New(fault.InvalidArgument, "the handle %q is permanent at this relay and cannot be changed to %q", card.Handle, record.Handle)
	}
	if card != nil && !p.force && card.IssuedAt >= served && sameCard(card.CardRecord, record) &&
		card.KELEnd() == p.config.Identity.State().LastHash() && !tooFarAhead(card.IssuedAt, p.now) {
		return card, false, nil
	}
	if card, err = descriptor.BuildCard(p.config.Identity, record, p.now, p.previous(own, served), p.options()); err != nil {
		return nil, false, err
	}
	return card, true, tx.SetOwn(store.OwnCard, store.Document{IssuedAt: card.IssuedAt, Raw: card.Raw()})
}

// sameCard compares the content of two records, ignoring issuer and time.
func sameCard(a, b descriptor.CardRecord) bool {
	return a.Home == b.Home && a.Handle == b.Handle && a.Contact == b.Contact && a.Listed == b.Listed &&
		a.Card.Description == b.Card.Description && a.Card.Image == b.Card.Image &&
		slices.Equal(a.Card.Tags, b.Card.Tags) && slices.Equal(a.Pay, b.Pay) && slices.Equal(a.ERC8004, b.ERC8004)
}

// served returns this identity's document at the home relay, or null.
func (p *publication) served(ctx context.Context, lookup func(ctx context.Context, relay, aceID string) (wire.Value, error)) (wire.Value, error) {
	v, err := lookup(ctx, p.config.Relay, p.ACEID())
	if errors.Is(err, fault.UnknownPeer) {
		return wire.Value{}, nil
	}
	return v, err
}

// tooFarAhead reports whether at is too far in the future for verifiers to accept.
// Such a time comes from a fast clock or a dishonest relay, and any document
// dated after it would be refused too.
func tooFarAhead(at, now int64) bool { return at > now+wire.TimestampWindowSeconds }

// previous returns the issuedAt that the next document must exceed: the latest
// of the stored document, the served document and p.after, or -1.
func (p *publication) previous(own store.Document, served int64) int64 {
	if p.after > 0 && !tooFarAhead(p.after, p.now) {
		served = max(served, p.after)
	}
	if own.Raw == nil || tooFarAhead(own.IssuedAt, p.now) {
		return served
	}
	return max(served, own.IssuedAt)
}

// issuedAt returns the issuedAt of a served document, or -1. After a store is
// lost, only the relay knows this time, and it refuses documents that are not
// newer.
func (p *publication) issuedAt(served wire.Value, member string) int64 {
	document, _ := served.Get(member)
	at, _ := document.Get("issuedAt")
	if n, ok := at.AsInt(); ok && !tooFarAhead(n, p.now) {
		return n
	}
	return -1
}

// publications maps each document kind to the audit event for publishing it.
var publications = map[store.DocumentKind]audit.Event{
	store.OwnDescriptor: audit.DescriptorPublished,
	store.OwnCard:       audit.CardPublished,
}

// confirm records that the relay has a document, accepted now or by an earlier
// request whose response was lost.
func (p *publication) confirm(ctx context.Context, kind store.DocumentKind, issuedAt int64) error {
	return p.store.Update(ctx, func(tx *store.Tx) error {
		own, _, err := tx.Own(kind)
		if err != nil || own.IssuedAt != issuedAt {
			return err
		}
		// The descriptor may have been published while the relay was temporary.
		if kind == store.OwnDescriptor {
			if err := p.finishMove(tx); err != nil {
				return err
			}
		}
		// A card record that the relay lost is still marked as published; see
		// markRelayStateLost.
		if taken := kind == store.OwnCard && p.done.Card; own.Relay == p.config.Relay && !taken {
			return nil
		}
		if err := tx.AddAudit(store.Audit{At: p.now, Event: publications[kind], Relay: p.config.Relay}); err != nil {
			return err
		}
		own.Relay = p.config.Relay
		return tx.SetOwn(kind, own)
	})
}

// ensurePublished publishes unless the relay has a usable descriptor. Contact
// packets must carry one.
func (e *Endpoint) ensurePublished(ctx context.Context, now int64) error {
	var upToDate bool
	err := e.store.View(ctx, func(tx *store.Tx) error {
		own, ok, err := tx.Own(store.OwnDescriptor)
		if err != nil || !ok || own.Relay != e.config.Relay {
			return err
		}
		agent, err := descriptor.DecodeStored(own.Raw)
		upToDate = err == nil && agent.Usable(now, e.config.Identity.State())
		return err
	})
	if err == nil && !upToDate {
		_, err = e.Publish(ctx, PublishOptions{Unasked: true})
	}
	if err != nil {
		return err
	}
	return e.noteDisclosure(ctx)
}

func remoteError(err error) string {
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Remote
	}
	return ""
}
