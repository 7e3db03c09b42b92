package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/kel"
)

// LookupEverywhere is [Endpoint.Lookup], but asks every known relay of a pinned peer, including
// the endpoint's own. It can therefore find a recovery after a thief has moved the identity to
// another relay. An unresponsive relay adds up to three seconds.
func (e *Endpoint) LookupEverywhere(ctx context.Context, aceID string) (*Peer, error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	outcome, err := e.node.SearchOtherRelays(ctx, aceID, now)
	if err != nil {
		return nil, err
	}

	peer, err := e.Lookup(ctx, aceID)
	if err != nil {
		return nil, err
	}
	if outcome == kel.Recovered || peer.PinOutcome == string(kel.Unchanged) {
		peer.PinOutcome = string(outcome)
	}
	return peer, nil
}
