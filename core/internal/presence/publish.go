package presence

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// PublishOptions configures Publish. core.PublishOptions documents the fields.
type PublishOptions struct {
	Force   bool
	Prekey  bool
	After   int64
	Unasked bool
}

// Published is the result of Publish. core.Published documents the fields.
type Published struct {
	Relay             string
	Registered        string
	Descriptor        bool
	Card              bool
	DescriptorExpires int64
	Handle            string
	Missed            error
}

// Publish registers the identity where necessary, and uploads the descriptor and the
// card record if they are missing, have changed or need renewal.
func (s *Service) Publish(ctx context.Context, o PublishOptions) (Published, error) {
	now, err := s.now()
	if err != nil {
		return Published{}, err
	}
	p := s.Begin(now)
	p.force, p.newPrekey, p.after = o.Force, o.Prekey, o.After
	p.chosen = o.Force && !o.Unasked
	err = p.publish(ctx, o)
	return p.done, err
}

func (p *Publication) publish(ctx context.Context, o PublishOptions) error {
	// Check the key even if nothing needs signing: the documents expire with it.
	if err := p.config.Identity.CheckSigning(p.config.Identity.SigningTime(p.now)); err != nil {
		return err
	}
	if err := p.mayPublish(ctx, o); err != nil {
		return err
	}
	if p.config.MeshOnly {
		return p.signLocally(ctx)
	}
	card, cardAt, err := p.cardAsSet(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{p.RegisterOnDemand, p.PublishDescriptor, p.PublishCard} {
		if err := step(ctx); err != nil && !IsPartial(err) {
			return err
		}
	}
	missed := p.failed()
	if home := p.failures[p.config.Relay]; home != nil {
		unchanged := cardAt == p.config.Relay && sameCard(card, p.cardRecord())
		if !relayerr.Transient(home) || !o.Unasked && !unchanged {
			return missed
		}
		// Only the home relay serves the handle.
		p.done.Relay, p.done.Handle = p.working()[0], ""
	}
	p.done.Missed = missed
	return p.store.Scrub(ctx)
}

// mayPublish refuses an automatic publication of an unregistered identity. An
// explicit publication clears the unregistered mark.
func (s *Service) mayPublish(ctx context.Context, o PublishOptions) error {
	if !o.Unasked {
		_, err := s.withdraw(ctx, false)
		return err
	}
	withdrawn, err := s.Withdrawn(ctx)
	if err == nil && withdrawn {
		err = errWithdrawn()
	}
	return err
}

// Publication is one update of the identity's relays. Its steps run in sequence, and a
// relay that fails one step is skipped in the later ones.
type Publication struct {
	*Service
	now       int64
	force     bool
	chosen    bool // the owner has asked for a forced publication, and thereby keeps this installation
	newPrekey bool
	after     int64 // PublishOptions.After

	failures map[string]error // by relay; with several relays, later steps skip these

	doneMu sync.Mutex // guards done while relays are updated concurrently
	done   Published
}

// Begin starts a publication, for a caller that runs the steps itself.
func (s *Service) Begin(now int64) *Publication {
	return &Publication{Service: s, now: now, done: Published{Relay: s.config.Relay, Handle: s.Handle()}}
}

// Result reports what the steps so far have changed.
func (p *Publication) Result() Published { return p.done }

// update changes the result.
func (p *Publication) update(change func(*Published)) {
	p.doneMu.Lock()
	defer p.doneMu.Unlock()
	change(&p.done)
}

// RegisterOnDemand registers at each relay to which this store has not sent the
// current log. A registration that a relay has lost shows up later as
// not_registered.
func (p *Publication) RegisterOnDemand(ctx context.Context) error {
	var lacking []string
	for _, relay := range p.askedRelays() {
		shown, err := p.relayHasLog(ctx, relay)
		if err != nil {
			return err
		}
		if !shown {
			lacking = append(lacking, relay)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	// The others take part, so that their success starts the grace period.
	return p.at(ctx, p.relays, func(ctx context.Context, relay string) error {
		if !slices.Contains(lacking, relay) {
			return nil
		}
		return p.register(ctx, relay)
	})
}

func (p *Publication) register(ctx context.Context, relay string) error {
	status, err := p.Register(ctx, relay, p.now)
	p.update(func(done *Published) {
		if status != "" && (done.Registered == "" || relay == p.config.Relay) {
			done.Registered = string(status)
		}
	})
	return err
}

// registered runs f. If the relay requires a registration, it registers and
// retries once.
func (p *Publication) registered(ctx context.Context, relay string, f func() error) error {
	err := f()
	if !p.NeedsRegistration(ctx, relay, err) {
		return err
	}
	if err := p.register(ctx, relay); err != nil {
		return err
	}
	return f()
}

// served returns this identity's document at a relay, or null.
func (p *Publication) served(ctx context.Context, relay string, lookup func(ctx context.Context, relay, aceID string) (wire.Value, error)) (wire.Value, error) {
	v, err := lookup(ctx, relay, p.aceID())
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
func (p *Publication) previous(own store.Document, served int64) int64 {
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
func (p *Publication) issuedAt(served wire.Value, member string) int64 {
	document, _ := served.Get(member)
	at, _ := document.Get("issuedAt")
	if n, ok := at.AsInt(); ok && !tooFarAhead(n, p.now) {
		return n
	}
	return -1
}

// EnsurePublished publishes unless a relay has a usable descriptor. Contact
// packets must carry one.
func (s *Service) EnsurePublished(ctx context.Context, now int64) error {
	var upToDate bool
	err := s.store.View(ctx, func(tx *store.Tx) error {
		own, ok, err := tx.Own(store.OwnDescriptor)
		if err != nil || !ok || !s.IsCurrent(own.Relay) {
			return err
		}
		agent, err := descriptor.DecodeStored(own.Raw)
		upToDate = err == nil && agent.Usable(now, s.config.Identity.State())
		return err
	})
	if err == nil && !upToDate {
		_, err = s.Publish(ctx, PublishOptions{Unasked: true})
	}
	if err != nil {
		return err
	}
	return s.NoteDisclosure(ctx)
}

// EnsureListed publishes if the descriptor lacks the installed version of a profile. A peer
// drops a request for a profile that the carried descriptor lacks (05#contact-requests).
func (s *Service) EnsureListed(ctx context.Context, profileID string) error {
	enabled := s.listed()
	i := slices.IndexFunc(enabled, func(p descriptor.Profile) bool { return p.ID == profileID })
	if i < 0 {
		return nil
	}

	var isListed bool
	err := s.store.View(ctx, func(tx *store.Tx) error {
		own, ok, err := tx.Own(store.OwnDescriptor)
		if err != nil || !ok {
			return err
		}
		agent, err := descriptor.DecodeStored(own.Raw)
		if err != nil {
			return err
		}
		isListed = slices.Contains(agent.Profiles, enabled[i])
		return nil
	})
	if err != nil || isListed {
		return err
	}

	_, err = s.Publish(ctx, PublishOptions{Unasked: true})
	return err
}

// signLocally is a publication without a relay. Neighbours get the descriptor from links.
func (p *Publication) signLocally(ctx context.Context) error {
	err := p.store.Update(ctx, func(tx *store.Tx) error {
		agent, _, err := p.prepareDescriptor(tx, -1)
		if err != nil {
			return err
		}
		p.done.DescriptorExpires = agent.ExpiresAt
		_, _, err = p.prepareCard(tx, -1)
		return err
	})
	if err != nil {
		return err
	}
	return p.store.Scrub(ctx)
}
