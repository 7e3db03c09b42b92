package presence

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
)

// RelayStatus is the state of the identity at one of its relays.
type RelayStatus struct {
	URL               string
	Home              bool  // the card record and the handle are at this relay
	Published         bool  // the relay has confirmed the current descriptor, which is usable
	UnconfirmedBlocks int   // blocks and unblocks that the relay has not confirmed
	Asked             bool  // the relay was contacted
	Registered        bool  // it confirmed the registration with the current key
	Err               error // why it did not, or nil
	Outdated          bool  // Err means that it lacks the identity or its newest key
}

// Values of [RelayStatus.State].
const (
	RelayOK      = "ok"
	RelayBehind  = "behind"  // it lacks the newest key, descriptor or block; upkeep sends them
	RelayDown    = "down"    // it does not answer, or is busy
	RelayRefused = "refused" // it refuses the identity's requests
	RelayUnknown = "unknown" // it was not contacted, and was up to date at the last contact
)

// State summarizes the status in one word.
func (r RelayStatus) State() string {
	switch {
	case r.Err != nil && (relayerr.Transient(r.Err) || !relayerr.Answered(r.Err)):
		return RelayDown
	case r.Err != nil && !r.Outdated:
		return RelayRefused
	case r.Outdated || !r.Published || r.UnconfirmedBlocks > 0:
		return RelayBehind
	case !r.Asked:
		return RelayUnknown
	}
	return RelayOK
}

// StoredRelayStates returns what the store knows of each relay.
func (s *Service) StoredRelayStates(tx *store.Tx, now int64) (states []RelayStatus, err error) {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return nil, err
	}
	usable := false
	if ok {
		agent, err := descriptor.DecodeStored(own.Raw)
		if err != nil {
			return nil, err
		}
		usable = agent.Usable(now, s.config.Identity.State())
	}
	kept, err := s.KeptDescriptor(tx, now)
	if err != nil {
		return nil, err
	}

	for _, relay := range s.relays {
		has, err := hasDescriptor(tx, own, relay)
		if err != nil {
			return nil, err
		}
		blocks, err := s.blocksMissingAt(tx, relay)
		if err != nil {
			return nil, err
		}
		hasKept := kept != nil && slices.Contains(kept.Relays, relay)
		published := (has && usable) || hasKept
		states = append(states, RelayStatus{URL: relay, Home: relay == s.config.Relay, Published: published, UnconfirmedBlocks: len(blocks)})
	}
	return states, nil
}

// Answer is what the relays' responses say about the identity. With several relays, it
// is the most informative response.
type Answer struct {
	Answered     bool  // a relay responded
	Registered   bool  // it confirmed the registration with the current key
	Unclear      bool  // the registration is unknown: the relay is busy or refuses the local clock
	ClockRefused bool  // it refuses the local clock
	KeysReplaced bool  // it knows newer keys for the identity
	Refusal      error // it refused the request for a reason that registering would not fix
}

// Ask tests the registration at each relay by fetching one inbox entry, and updates states,
// which come from StoredRelayStates. Without a valid signing key it only compares the relays'
// public logs. It fails only if ctx is cancelled.
func (s *Service) Ask(ctx context.Context, states []RelayStatus, now int64) (a Answer, err error) {
	if len(states) == 0 {
		return a, nil
	}
	if id := s.config.Identity; !id.State().Usable(id.SigningTime(now)) {
		_, err := s.CompareLog(ctx)
		return Answer{KeysReplaced: errors.Is(err, fault.KELConflict)}, nil
	}
	errs := s.probeRelays(ctx, now)
	if errors.Is(ctx.Err(), context.Canceled) {
		return a, ctx.Err()
	}
	for i, err := range errs {
		r := &states[i]
		r.Asked, r.Registered, r.Err = true, err == nil, err
		r.Outdated = s.NeedsRegistration(ctx, r.URL, err)
	}
	best := states[s.decisive(ctx, errs)]
	a.Registered = best.Err == nil
	a.Answered = best.Err == nil || relayerr.Answered(best.Err)
	a.ClockRefused = relayerr.Remote(best.Err) == string(fault.StaleTimestamp)
	a.KeysReplaced = s.meansReplaced(ctx, best.Err)
	a.Unclear = relayerr.Answered(best.Err) && (a.ClockRefused || relayerr.Transient(best.Err))
	if best.State() == RelayRefused {
		a.Refusal = best.Err
	}
	return a, nil
}

// probeRelays makes a signed, read-only request to each of askedRelays.
func (s *Service) probeRelays(ctx context.Context, now int64) []error {
	return s.AtRelays(ctx, s.askedRelays(), func(ctx context.Context, relay string, _ func()) error {
		return s.client.CheckInbox(ctx, relay, now)
	})
}

// decisiveProbe is probeRelays reduced to the answer that says most about the identity's
// key: a refusal of the key by a relay that had accepted the current log, then a success,
// then any other response. The home relay wins a tie.
func (s *Service) decisiveProbe(ctx context.Context, now int64) (relay string, err error) {
	errs := s.probeRelays(ctx, now)
	i := s.decisive(ctx, errs)
	return s.askedRelays()[i], errs[i]
}

// decisive returns the index of that answer among errs, which has one per relay.
func (s *Service) decisive(ctx context.Context, errs []error) (best int) {
	rank := func(i int) int {
		switch err := errs[i]; {
		case refusesKey(err) && !s.NeedsRegistration(ctx, s.relays[i], err):
			return 4
		case err == nil:
			return 3
		case relayerr.Remote(err) == string(fault.StaleTimestamp):
			return 2
		case relayerr.Answered(err):
			return 1
		}
		return 0
	}
	for i := 1; i < len(errs); i++ {
		if rank(i) > rank(best) {
			best = i
		}
	}
	return best
}
