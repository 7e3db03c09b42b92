package core

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/internal/presence"
)

// MaxRelays is the number of relays that a descriptor can list (04#fields).
const MaxRelays = presence.MaxRelays

// Relays returns the identity's relays, the home relay first.
func (e *Endpoint) Relays() []string { return slices.Clone(e.relays) }

// RelayStatus is the state of the identity at one of its relays.
type RelayStatus struct {
	URL               string
	Home              bool  // the card record and the handle are at this relay
	Published         bool  // the relay has confirmed the current descriptor, which is usable
	UnconfirmedBlocks int   // blocks and unblocks that the relay has not confirmed
	Asked             bool  // the relay was contacted
	Registered        bool  // it confirmed the registration with the current key
	Err               error // why it did not, or nil

	outdated bool // Err means that it lacks the identity or its newest key
}

// Values of [RelayStatus.State].
const (
	RelayOK      = presence.RelayOK
	RelayBehind  = presence.RelayBehind  // it lacks the newest key, descriptor or block; upkeep sends them
	RelayDown    = presence.RelayDown    // it does not answer, or is busy
	RelayRefused = presence.RelayRefused // it refuses the identity's requests
	RelayUnknown = presence.RelayUnknown // it was not contacted, and was up to date at the last contact
)

// State summarizes the status in one word.
func (r RelayStatus) State() string {
	return presence.RelayStatus{Published: r.Published, UnconfirmedBlocks: r.UnconfirmedBlocks, Asked: r.Asked, Err: r.Err, Outdated: r.outdated}.State()
}

func publicRelayStatus(r presence.RelayStatus) RelayStatus {
	return RelayStatus{
		URL: r.URL, Home: r.Home, Published: r.Published, UnconfirmedBlocks: r.UnconfirmedBlocks,
		Asked: r.Asked, Registered: r.Registered, Err: r.Err, outdated: r.Outdated,
	}
}

// MovePlan describes what a move to Config.Relay involves.
type MovePlan struct {
	From     string // the relay that the identity is leaving or has just left, or ""
	Contacts int    // contacts that must still be told
}

// PlanMove checks that the identity can move to Config.Relay, and changes nothing. To
// move, call [Endpoint.Publish], [Endpoint.Upkeep] and [Endpoint.PullFormer].
//
// Codes: relay_rejected with the remote code handle_taken, and the relay codes
// (07#client-rules).
func (e *Endpoint) PlanMove(ctx context.Context) (plan MovePlan, err error) {
	planned, err := e.presence.PlanMove(ctx)
	return MovePlan(planned), err
}
