package diagnosis

import (
	"cmp"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// cause explains the messages to the peer from the store, and from the answers that [Why] has just
// had. asked is false if it has contacted no relay.
func (f *facts) cause(tx *store.Tx, peer string, asked bool) (access.Cause, error) {
	observer := Observer{Endpoint: f.endpoint, Tx: tx, Now: f.now, Neighbours: f.neighbours}
	e, err := observer.collectLatest(peer, access.Queue)
	if err != nil {
		return access.Cause{}, err
	}
	if !asked {
		return observer.explain(e), nil
	}
	e.facts = f.toPeer.Facts
	e.LookedUpSince = e.LookedUpSince || f.lookup == nil // also within the second of a rejection

	// A lookup shows only whether a relay answers and serves the peer.
	outlastsLookup := func(failure access.Failure) bool {
		wasSilent := failure.Code == fault.RelayUnavailable && failure.Status == 0
		return !wasSilent && failure.Note != access.PeerMissing
	}
	switch present := f.presentFailures(); {
	case present != nil:
		e.Failures = present
		e.Outdated = false
	case f.lookup == nil && !slices.ContainsFunc(e.Failures, outlastsLookup):
		e.Outdated = true
	}
	return observer.explain(e), nil
}

// presentFailures returns how the peer's relays fail now, or nil if one of them may take a message.
func (f *facts) presentFailures() (failures []access.Failure) {
	for _, r := range f.peerRelays {
		switch {
		case errors.Is(f.lookup, fault.UnknownPeer):
			failures = append(failures, access.Failure{Relay: r.URL, Code: fault.UnknownPeer, Note: access.PeerMissing})
		case r.State() == presence.RelayDown && !relayerr.Answered(r.Err):
			failures = append(failures, access.Failure{Relay: r.URL, Code: cmp.Or(fault.CodeOf(r.Err), fault.RelayUnavailable)})
		default:
			return nil
		}
	}
	return failures
}

// countNeighboursAsWay lifts the stops that only concern relays which do not answer, or the lack
// of a relay. Neighbours forward a packet in those cases.
func (f *facts) countNeighboursAsWay(reasons []Reason) []Reason {
	if f.neighbours == 0 {
		return reasons
	}

	// A relay that is out of reach has not moved.
	reasons = slices.DeleteFunc(reasons, func(r Reason) bool { return r.Finding != nil && r.Finding.Code == "relay_address" })

	lifted := false
	for i, r := range reasons {
		relayIsDown := r.Code == RelayState && r.Detail == presence.RelayDown
		hasNoRelay := r.Code == NotPublished && f.endpoint.MeshOnly
		if r.Stops && (relayIsDown || hasNoRelay) {
			reasons[i].Stops = false
			lifted = true
		}
	}
	if !lifted {
		return reasons
	}
	return append(reasons, Reason{Code: Neighbours, Count: f.neighbours})
}

// refusalBy returns a relay's failure if it is a permanent refusal, or else nil.
func refusalBy(relay string, failures []access.Failure) error {
	for _, f := range failures {
		if f.Relay == relay && f.IsRefusal() {
			return &fault.Error{Code: f.Code, Status: f.Status, Remote: f.RemoteCode}
		}
	}
	return nil
}
