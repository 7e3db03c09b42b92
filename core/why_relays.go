package core

import (
	"context"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/store"
)

// readRelays reads what the store knows of both sides' relays.
func (f *facts) readRelays(tx *store.Tx, id string) error {
	m, err := f.endpoint.presence.MoveStatus(tx, f.now)
	if err != nil {
		return err
	}
	f.moved, f.overlap = m.Announcing, m.Overlap
	if f.blockLackedBy, err = f.endpoint.presence.RelaysLacking(tx, f.block); err != nil {
		return err
	}
	if f.ownRelays, err = f.endpoint.presence.StoredRelayStates(tx, f.now); err != nil {
		return err
	}
	agent, err := cachedAgent(tx, id)
	if agent != nil {
		for _, relay := range agent.Relays {
			f.peerRelays = append(f.peerRelays, presence.RelayStatus{URL: relay, Published: true})
		}
	}
	return err
}

// askRelays checks the relays of each side that has several. The peer's get a health
// check.
func (f *facts) askRelays(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probes sync.WaitGroup
	defer probes.Wait()
	for i := range f.peerRelays {
		if r := &f.peerRelays[i]; len(f.peerRelays) > 1 {
			probes.Go(func() {
				r.Asked = true
				_, r.Err = f.endpoint.client.Health(ctx, r.URL)
			})
		}
	}
	if len(f.ownRelays) > 1 && f.endpoint.config.Identity.State().Usable(f.now) {
		_ = f.endpoint.presence.AskRelays(ctx, f.ownRelays, f.now) // the states stay unknown
	}
}

// relayReasons describes each of several relays. They stop delivery if all have failed.
func relayReasons(relays []presence.RelayStatus) (reasons []Reason) {
	if len(relays) <= 1 {
		return nil
	}
	works := slices.ContainsFunc(relays, func(r presence.RelayStatus) bool { return r.Err == nil })
	for _, r := range relays {
		reasons = append(reasons, Reason{Code: WhyRelayState, Relay: r.URL, Detail: r.State(), Stops: !works})
	}
	return reasons
}
