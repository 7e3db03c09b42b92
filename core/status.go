package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// usableWarningSeconds is how long before the signing key expires that Status
// warns.
const usableWarningSeconds = 30 * 86400

// StatusOptions configures [Endpoint.Status].
type StatusOptions struct {
	Offline bool // do not contact the relay
}

// Status summarizes an endpoint's keys, publication and queues. Warnings are for
// people to read, and their wording may change.
type Status struct {
	ACEID             string
	UsableUntil       int64 // when the signing key expires; 0 if there is no expiry
	KELSeq            int64 // sequence number of the last log event
	Relay             string
	Reachable         bool   // the identity is registered and has a usable descriptor
	Answered          bool   // the relay was contacted and responded
	Registered        bool   // the relay confirmed the registration
	Unclear           bool   // registration is unknown: the relay is busy or refuses the local clock
	ClockRefused      bool   // the relay refuses the local clock
	KeysReplaced      bool   // see [Endpoint.KeysReplaced]
	DescriptorExpires int64  // expiry of the last published descriptor, or 0
	DescriptorStale   bool   // the log has changed since the descriptor was signed
	DescriptorAt      string // the relay that accepted the descriptor
	Handle            string
	Contact           string   // the card's contact mode: "open" or "closed"
	Unhandled         int      // received messages not marked as handled
	OutboxPending     int      // queued or relayed messages with no outcome yet
	Held              int      // messages awaiting approval
	Requests          int      // contact requests awaiting a decision
	Quarantined       int      // withheld messages plus quarantined packets
	Withdrawn         bool     // the owner has unregistered the identity
	UnconfirmedBlocks int      // blocks and unblocks that the relay has not confirmed
	Untold            int      // contacts that have not been told of a move to another relay
	KnownAt           string   // with Config.TemporaryRelay, the other relay at which contacts know the identity
	Undrained         []string // former relays that may hold packets, but whose last fetch failed
	// Relays describes each relay, the home relay first. With several, the fields above
	// count the identity as reachable if one relay works.
	Relays   []RelayStatus
	Warnings []string
}

// Status reads the store and makes one request to each relay, unless
// o.Offline is set or the identity cannot sign. It is not an error if the relay
// is unreachable or misses ctx's deadline; Answered is then false.
func (e *Endpoint) Status(ctx context.Context, o StatusOptions) (Status, error) {
	now, err := e.now()
	if err != nil {
		return Status{}, err
	}
	state := e.config.Identity.State()
	s := Status{ACEID: e.ACEID(), KELSeq: state.Seq(), Relay: e.config.Relay, Handle: e.presence.Handle(), Contact: e.config.Card.Contact}
	if d := state.Delegated(); d != nil {
		s.UsableUntil = d.NotAfter
	}
	var relays []presence.RelayStatus
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		if s.UnconfirmedBlocks, err = e.presence.UnconfirmedBlocks(tx); err == nil {
			relays, err = e.presence.StoredRelayStates(tx, now)
		}
		return cmp.Or(err, s.count(tx, state, now))
	})
	if err != nil {
		return s, err
	}
	if err := e.store.View(ctx, func(tx *store.Tx) error { return e.readMove(tx, &s, now) }); err != nil {
		return s, err
	}
	usable := state.Usable(e.config.Identity.SigningTime(now))
	asked := !o.Offline && usable
	if asked {
		if err := e.askRelay(ctx, &s, relays, now); err != nil {
			return s, err
		}
	}
	for _, r := range relays {
		s.Relays = append(s.Relays, publicRelayStatus(r))
	}
	s.Reachable = slices.ContainsFunc(s.Relays, func(r RelayStatus) bool { return r.Registered && r.Published })
	s.warnOfIdentity(now, usable)
	if !e.meshOnly() { // neighbours get the descriptor from links
		s.warnOfDescriptor(now)
	}
	s.warnOfRelay(asked)
	s.warnOfRelays()
	return s, nil
}

func (s *Status) count(tx *store.Tx, state *kel.State, now int64) error {
	unhandled, err := tx.CountUnhandled()
	if err != nil {
		return err
	}
	s.Unhandled = int(unhandled)
	if s.OutboxPending, err = tx.CountPending(); err != nil {
		return err
	}
	held, err := tx.OutboxHeld(math.MaxInt64)
	if err != nil {
		return err
	}
	for _, e := range held {
		if now < e.HeldUntil {
			s.Held++
		}
	}
	requests, err := tx.RequestHeads(now - wire.ContactRequestTTLSeconds)
	if err != nil {
		return err
	}
	s.Requests = len(requests)
	if s.Quarantined, err = tx.CountQuarantined(); err != nil {
		return err
	}
	if s.Withdrawn, err = tx.Withdrawn(); err != nil {
		return err
	}
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok || own.Relay == "" {
		return err
	}
	agent, err := descriptor.DecodeStored(own.Raw)
	if err == nil {
		s.DescriptorExpires, s.DescriptorAt = agent.ExpiresAt, own.Relay
		s.DescriptorStale = now < agent.ExpiresAt && !agent.Usable(now, state)
	}
	return err
}

// PublishedElsewhere reports whether the descriptor was last published at a relay that
// is not one of the identity's.
func (s Status) PublishedElsewhere() bool {
	return s.Relay != "" && s.DescriptorAt != "" && !slices.ContainsFunc(s.Relays, func(r RelayStatus) bool { return r.URL == s.DescriptorAt })
}

// askRelay asks each relay, and sums up the most telling answer. It fails only if ctx is
// cancelled.
func (e *Endpoint) askRelay(ctx context.Context, s *Status, relays []presence.RelayStatus, now int64) error {
	if err := e.presence.AskRelays(ctx, relays, now); err != nil || len(relays) == 0 {
		return err
	}
	errs := make([]error, len(relays))
	for i, r := range relays {
		errs[i] = r.Err
	}
	err := errs[e.presence.Decisive(ctx, errs)]
	s.Registered = err == nil
	s.Answered = err == nil || answered(err)
	s.ClockRefused = remoteError(err) == string(fault.StaleTimestamp)
	s.KeysReplaced = e.presence.MeansReplaced(ctx, err)
	s.Unclear = answered(err) && (s.ClockRefused || fault.CodeOf(err).Category() == fault.Transient)
	return nil
}

func (s *Status) add(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

func (s *Status) warnOfIdentity(now int64, usable bool) {
	switch {
	case !usable && s.UsableUntil == 0:
		s.add("the identity is not usable: no signing key is delegated; run ace identity delegate")
	case !usable:
		s.add("the signing key has expired, so messages cannot be sent or received: run ace identity delegate")
	case s.UsableUntil != 0 && s.UsableUntil-now < usableWarningSeconds:
		s.add("the signing key expires in %d days", (s.UsableUntil-now)/86400)
	}
}

func (s *Status) warnOfDescriptor(now int64) {
	switch {
	case s.Withdrawn:
		s.add("the identity is unregistered: nobody can reach it until it is published again")
	case s.DescriptorExpires == 0:
		s.add("nothing is published yet: peers cannot find this identity")
	case s.DescriptorExpires <= now:
		s.add("the published descriptor has expired: peers cannot reach this identity until it is published again")
	case s.DescriptorStale:
		// A relay drops the descriptor when the log changes (07#registration), so it
		// has none until a new one is published.
		s.add("the published descriptor was signed with an earlier key: peers cannot look this identity up until it is published again")
	case s.PublishedElsewhere():
		s.add("the descriptor was published at %s: peers cannot find this identity at its relay until it is published again", s.DescriptorAt)
	}
}

// warnOfRelay adds warnings about the relay. asked reports whether it was
// contacted.
func (s *Status) warnOfRelay(asked bool) {
	if s.UnconfirmedBlocks > 0 && len(s.Relays) == 1 {
		s.add("the relay has not confirmed %d of your decisions to block or unblock: it applies the previous ones until the next upkeep", s.UnconfirmedBlocks)
	}
	if asked && !s.Answered && len(s.Relays) <= 1 {
		s.add("the relay does not answer")
	}
	switch {
	case s.KeysReplaced:
		s.add("your keys were replaced on another machine. If that was you, use that machine. If not, run ace identity recover")
	case s.ClockRefused:
		s.add("the relay refuses requests because the clock of this machine differs from its own: set the clock, for example with timedatectl set-ntp true")
	case len(s.Relays) == 1 && errors.Is(s.Relays[0].Err, relayclient.ErrBanned):
		s.add("the relay's operator has banned your network: ask them to lift the ban")
	case s.Unclear:
		s.add("the relay is busy, so the registration could not be checked")
	case s.Answered && !s.Registered && !s.Withdrawn:
		s.add("the identity is not registered at its relay")
	}
}

// warnOfRelays adds a warning for each of several relays that is not in order.
func (s *Status) warnOfRelays() {
	if len(s.Relays) <= 1 || s.Withdrawn {
		return
	}
	for _, r := range s.Relays {
		switch r.State() {
		case RelayDown:
			switch {
			case errors.Is(r.Err, relayclient.ErrBanned):
				s.add("the operator of your relay %s has banned your network: ask them to lift the ban", r.URL)
			case r.Home:
				s.add("your home relay %s does not answer: strangers cannot look up your handle or request contact", r.URL)
			default:
				s.add("your relay %s does not answer", r.URL)
			}
		case RelayRefused:
			s.add("your relay %s refuses this identity: %v", r.URL, r.Err)
		case RelayBehind:
			s.add("your relay %s lacks your newest key, descriptor or blocks: run ace maintain", r.URL)
		}
	}
}

// readMove adds the unfinished parts of a move to a status.
func (e *Endpoint) readMove(tx *store.Tx, s *Status, now int64) error {
	m, err := e.presence.MoveStatus(tx, now)
	if err != nil || s.Withdrawn {
		return err
	}
	s.KnownAt, s.Undrained, s.Untold = m.KnownAt, m.Undrained, m.Untold
	if s.KnownAt != "" {
		s.add("%s is only a temporary relay, and your contacts know you at %s. To stay here, run ace identity move %[1]s", s.Relay, s.KnownAt)
	}
	for _, former := range s.Undrained {
		s.add("could not fetch from your former relay %s, where packets may be waiting", former)
	}
	if s.Untold > 0 && m.Overlap {
		s.add("your relays have changed, and %d of your contacts may not know yet: run ace maintain", s.Untold)
	} else if s.Untold > 0 {
		s.add("your relay has changed, and %d of your contacts may still send to the old one: run ace maintain", s.Untold)
	}
	return nil
}
