package presence

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// An identity moves when it publishes at another Config.Relay or with other
// Config.MoreRelays. Peers keep using their cached descriptor (04#caching), so upkeep
// sends each contact a request that carries the new one. Until then, packets arrive at
// the former relays.
//
// With Config.TemporaryRelay a move begins but does not finish. It ends without an
// announcement when the identity publishes at its home relay again.
const (
	// announceSeconds is how long upkeep tries to tell a contact. After that, the
	// permits on both sides have expired.
	announceSeconds = wire.MaxPermitLifetime
	// formerRelaySeconds is how long packets can be at a former relay: peers post
	// there until the old descriptor expires, and the relay keeps what they post.
	formerRelaySeconds = wire.MaxDescriptorLifetime + wire.OfflineWindowSeconds
	maxFormerRelays    = 3
)

// MovePlan is the result of PlanMove. core.MovePlan documents the fields.
type MovePlan struct {
	From     string
	Contacts int
}

// PlanMove checks that the identity can move to Config.Relay, and changes nothing.
func (s *Service) PlanMove(ctx context.Context) (plan MovePlan, err error) {
	now, err := s.now()
	if err != nil {
		return plan, err
	}
	if _, err := s.client.Health(ctx, s.config.Relay); err != nil {
		return plan, err
	}
	if err := s.checkHandleFree(ctx); err != nil {
		return plan, err
	}
	err = s.store.View(ctx, func(tx *store.Tx) error {
		m, err := tx.Move()
		if err != nil {
			return err
		}
		if plan.From, err = knownRelay(tx, m); err != nil {
			return err
		}
		if plan.From != "" && plan.From != s.config.Relay {
			if plan.From == descriptor.NoRelay {
				plan.From = ""
			}
			plan.Contacts, err = tx.CountAdmitted()
			return err
		}
		plan.From = ""
		for _, former := range s.FormerRelays(m, now) {
			plan.From = former.URL
		}
		plan.Contacts, err = untoldContacts(tx, now)
		return err
	})
	return plan, err
}

// checkHandleFree fails if the home relay has bound the card's handle to another
// identity. A relay can still refuse a handle that passes, for example a reserved one.
func (s *Service) checkHandleFree(ctx context.Context) error {
	if s.config.Card.Handle == "" {
		return nil
	}
	served, err := s.client.Handle(ctx, s.config.Relay, s.config.Card.Handle)
	if errors.Is(err, fault.UnknownPeer) {
		return nil
	}
	card, _ := served.Get("card")
	if owner, _ := card.Get("aceId"); err != nil || owner.Equal(wire.NewString(s.aceID())) {
		return err
	}
	taken := fault.New(fault.RelayRejected, "the handle %s belongs to another identity", s.Handle())
	taken.Remote = string(relayapi.HandleTaken)
	return taken
}

// knownRelay returns the relay at which peers know the identity, or "" if it has never
// signed a descriptor.
func knownRelay(tx *store.Tx, m store.Move) (string, error) {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok || m.Leaving != "" {
		return m.Leaving, err
	}
	agent, err := descriptor.DecodeStored(own.Raw)
	if err != nil {
		return "", err
	}
	return agent.Relays[0], nil
}

// beginMove is called before the stored descriptor is replaced. If the old descriptor
// lists other relays, beginMove records them and dates the new documents after
// both old ones. The date matters because peers follow the newer document when a
// descriptor and a card record disagree.
func (p *Publication) beginMove(tx *store.Tx, old *descriptor.PublishedAgent) error {
	if old == nil || slices.Equal(old.Relays, p.listedRelays()) {
		return nil
	}
	card, _, err := tx.Own(store.OwnCard)
	if err != nil {
		return err
	}
	p.after = max(p.after, old.IssuedAt, card.IssuedAt)
	m, err := tx.Move()
	if err != nil {
		return err
	}

	switch {
	case !p.config.TemporaryRelay:
		m.Kept = nil
	case m.Leaving == "":
		if m.Kept, err = describeKept(tx, old); err != nil {
			return err
		}
	}

	if m.Leaving == "" {
		m.Leaving, m.Also = old.Relays[0], old.Relays[1:]
	}
	return tx.SetMove(m)
}

// describeKept describes the stored descriptor, which is old. It returns nil if no relay has it.
func describeKept(tx *store.Tx, old *descriptor.PublishedAgent) (*store.KeptDescriptor, error) {
	own, _, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return nil, err
	}

	var relays []string
	for _, relay := range old.Relays {
		has, err := hasDescriptor(tx, own, relay)
		if err != nil {
			return nil, err
		}
		if has {
			relays = append(relays, relay)
		}
	}
	if len(relays) == 0 {
		return nil, nil
	}
	return &store.KeptDescriptor{Relays: relays, KELEnd: old.KELEnd(), ExpiresAt: old.ExpiresAt}, nil
}

// KeptDescriptor returns what the home relay still serves after a publication at a temporary
// relay. It returns nil if there was none, or if that descriptor is no longer usable.
func (s *Service) KeptDescriptor(tx *store.Tx, now int64) (*store.KeptDescriptor, error) {
	m, err := tx.Move()
	if err != nil || m.Kept == nil {
		return nil, err
	}

	if strings.HasPrefix(m.Disclosed, "https://") {
		return nil, nil // real contacts may write to the temporary relay, so upkeep is needed
	}

	log := s.config.Identity.State()
	usable := now < m.Kept.ExpiresAt && m.Kept.KELEnd == log.LastHash() && log.Usable(now)
	if !usable || !slices.Contains(m.Kept.Relays, s.config.Relay) {
		return nil, nil
	}
	return m.Kept, nil
}

// finishMove is called when a relay has accepted a descriptor. Contacts are told of a new
// home relay only when that relay has, so that they never switch to one that has refused
// the identity.
func (p *Publication) finishMove(tx *store.Tx, accepted string) error {
	m, err := tx.Move()
	if err != nil || m.Leaving == "" || p.config.TemporaryRelay || accepted != p.config.Relay && m.Leaving != p.config.Relay {
		return err
	}
	known, disclosed := slices.Concat([]string{m.Leaving}, m.Also), m.Disclosed
	m.Leaving, m.Also, m.Disclosed = "", nil, ""
	m.Kept = nil
	if disclosed != "" && !p.IsCurrent(disclosed) {
		known = slices.Insert(known, 0, disclosed)
	}
	if slices.Equal(known, p.relays) {
		return tx.SetMove(m)
	}
	m.At, m.Former = p.now, p.FormerRelays(m, p.now)
	m.Overlap = disclosed == "" && slices.ContainsFunc(known, p.IsCurrent)
	for _, url := range known {
		if p.IsCurrent(url) || url == descriptor.NoRelay {
			continue
		}
		if err := tx.ForgetRelay(url); err != nil {
			return err
		}
		m.Former = slices.DeleteFunc(m.Former, func(f store.FormerRelay) bool { return f.URL == url })
		m.Former = append(m.Former, store.FormerRelay{URL: url, Until: p.now + formerRelaySeconds})
	}
	m.Former = m.Former[max(0, len(m.Former)-maxFormerRelays):]
	if err := tx.SetMove(m); err != nil {
		return err
	}
	return tx.SetDescriptorDue(p.now + announceSeconds)
}

// NoteDisclosure is called before the descriptor goes to a peer. A peer that learns a
// temporary relay in this way keeps using it, so the return must be announced.
func (s *Service) NoteDisclosure(ctx context.Context) error {
	if !s.config.TemporaryRelay {
		return nil
	}
	return s.store.Update(ctx, func(tx *store.Tx) error {
		m, err := tx.Move()
		if err != nil || m.Leaving == "" || m.Disclosed == s.config.Relay {
			return err
		}

		// Only peers in development accept an http relay (02#relay-urls), so the contacts of a
		// real identity have nothing to correct.
		if strings.HasPrefix(s.config.Relay, "http://") && strings.HasPrefix(m.Leaving, "https://") {
			return nil
		}

		m.Disclosed = s.config.Relay
		return tx.SetMove(m)
	})
}

// isAnnouncing reports whether a move is being announced. If so, the move is why
// contacts need a new descriptor.
func isAnnouncing(tx *store.Tx, now int64) (bool, error) {
	m, err := tx.Move()
	return m.At != 0 && now < m.At+announceSeconds, err
}

// untoldContacts counts the contacts that have not been told of a move.
func untoldContacts(tx *store.Tx, now int64) (int, error) {
	if moved, err := isAnnouncing(tx, now); err != nil || !moved {
		return 0, err
	}
	return tx.CountDescriptorsDue(now)
}

// MoveStatus describes the unfinished parts of a move.
type MoveStatus struct {
	KnownAt    string   // with Config.TemporaryRelay, the other relay at which contacts know the identity
	Undrained  []string // former relays that may hold packets, but whose last fetch failed
	Announcing bool     // contacts are being told of the move
	Untold     int      // contacts that have not been told
	Away       int      // those of them who were found away since the move
	Overlap    bool     // the move kept a relay that contacts know
}

// MoveStatus reads the state of the last move.
func (s *Service) MoveStatus(tx *store.Tx, now int64) (status MoveStatus, err error) {
	m, err := tx.Move()
	if err != nil {
		return status, err
	}
	status.Overlap = m.Overlap
	if s.config.TemporaryRelay {
		known, err := knownRelay(tx, m)
		if err != nil {
			return status, err
		}
		if known != s.config.Relay && known != descriptor.NoRelay {
			status.KnownAt = known
		}
	}
	for _, former := range s.FormerRelays(m, now) {
		if former.FailedAt != 0 {
			status.Undrained = append(status.Undrained, former.URL)
		}
	}
	if status.Announcing, err = isAnnouncing(tx, now); err != nil {
		return status, err
	}
	if status.Untold, err = untoldContacts(tx, now); err == nil && status.Untold > 0 {
		status.Away, err = tx.CountDescriptorsDueAway(now, m.At)
	}
	return status, err
}
