package delivery

import (
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/store"
)

const (
	// While a recipient is silent, the relays that hold its parts are checked after a
	// quarter of that time, within these bounds.
	minCheckSeconds, maxCheckSeconds = 10, 300
	relayCheckTimeout                = 5 * time.Second
)

// checkRelay makes the parts unsent that wait at a relay which the recipient has left or
// which is down, so that they take another one. It queues nothing to find that out.
func (s *FileSender) checkRelay(ctx context.Context, now int64) error {
	if now < s.checkAfter {
		return nil
	}
	var r store.FileRoute
	var holders []string
	err := s.n.store.View(ctx, func(tx *store.Tx) (err error) {
		if r, err = tx.FileRoute(s.peer); err == nil && isStalled(r, now) {
			holders, err = tx.FlightRelays(s.peer)
		}
		return err
	})
	if err != nil || len(holders) == 0 {
		return err
	}
	s.checkAfter = now + min(max((now-max(r.PostedAt, r.HeardAt))/4, minCheckSeconds), maxCheckSeconds)
	gone := s.n.goneRelays(ctx, s.peer, holders, now)
	if len(gone) == 0 {
		return nil
	}
	return s.n.store.Update(ctx, func(tx *store.Tx) error {
		flights, err := tx.Flights(s.peer)
		if err != nil {
			return err
		}
		_, err = loseFlights(tx, slices.DeleteFunc(flights, func(f store.Flight) bool { return !slices.Contains(gone, f.Relay) }))
		return err
	})
}

// refreshAfterSetback looks the peer up before packets are repeated, as a retry does
// (06#outbox-sender step 1), because the peer may have another prekey or relay.
func (s *FileSender) refreshAfterSetback(ctx context.Context, next plannedFlight, now int64) {
	repeated := next.file.Setbacks > 0 || next.Part == store.SyncPart
	if !repeated || s.refreshedAt == now || s.n.Linked(ctx, s.peer) {
		return
	}
	s.refreshedAt = now
	ctx, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	if p, err := s.n.viewPeer(ctx, s.peer, now); err == nil {
		_, _ = s.n.refreshed(ctx, p, now) // the cached descriptor may still work
	}
}

// goneRelays returns the holders that a peer no longer lists or that do not answer. It
// returns none unless another relay of the peer answers.
func (n *Node) goneRelays(ctx context.Context, id string, holders []string, now int64) []string {
	p, err := n.viewPeer(ctx, id, now)
	if err != nil || p.agent == nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	if refreshed, err := n.refreshed(limited, p, now); err == nil {
		p = refreshed
	}
	if slices.Equal(holders, p.agent.Relays) && len(holders) == 1 {
		return nil
	}
	working := slices.DeleteFunc(slices.Clone(p.agent.Relays), func(relay string) bool {
		limited, cancel := context.WithTimeout(ctx, relayCheckTimeout)
		defer cancel()
		_, err := n.net.Lookup(limited, relay, id)
		return isTransient(err) || limited.Err() != nil
	})
	if len(working) == 0 {
		return nil
	}
	return slices.DeleteFunc(holders, func(relay string) bool { return slices.Contains(working, relay) })
}
