package delivery

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// While a recipient is silent, the relays that hold its parts are checked after a
	// quarter of that time, within these bounds.
	minCheckSeconds, maxCheckSeconds = 10, 300
	relayCheckTimeout                = 5 * time.Second
)

// checkRelay makes the parts unsent that wait at a relay which the recipient has left or
// which is down, so that they take another one. Offers that wait there become due, and it
// reports whether any has. It queues nothing to find that out.
func (s *FileSender) checkRelay(ctx context.Context, now int64) (offersDue bool, err error) {
	if now < s.checkAfter {
		return false, nil
	}
	var r store.FileRoute
	var holders []string
	var offers []store.OutboxEntry
	err = s.n.store.View(ctx, func(tx *store.Tx) (err error) {
		if r, err = tx.FileRoute(s.peer); err != nil || !isStalled(r, now) {
			return err
		}
		if holders, err = tx.FlightRelays(s.peer); err != nil {
			return err
		}
		offers, err = relayedOffers(tx, s.peer)
		for _, e := range offers {
			if !slices.Contains(holders, e.Relay) {
				holders = append(holders, e.Relay)
			}
		}
		return err
	})
	if err != nil || len(holders) == 0 {
		return false, err
	}
	s.checkAfter = now + min(max((now-max(r.PostedAt, r.HeardAt))/4, minCheckSeconds), maxCheckSeconds)
	gone := s.n.files.goneRelays(ctx, s.peer, holders, now)
	if len(gone) == 0 {
		return false, nil
	}
	err = s.n.store.Update(ctx, func(tx *store.Tx) error {
		flights, err := tx.Flights(s.peer)
		if err != nil {
			return err
		}
		_, err = loseFlights(tx, slices.DeleteFunc(flights, func(f store.Flight) bool { return !slices.Contains(gone, f.Relay) }))
		if err != nil {
			return err
		}
		offers, err = relayedOffers(tx, s.peer)
		for _, e := range offers {
			if slices.Contains(gone, e.Relay) {
				e.NextAttemptAt, offersDue = now, true
				if err == nil {
					err = tx.SaveOutbox(e)
				}
			}
		}
		return err
	})
	return offersDue, err
}

// relayedOffers returns the entries of the uploaded files to a peer that a relay has accepted.
func relayedOffers(tx *store.Tx, peer string) (entries []store.OutboxEntry, err error) {
	files, err := tx.Uploads().PostedFiles(peer, transfer.ByUpload, math.MaxInt32)
	for i := 0; err == nil && i < len(files); i++ {
		var e store.OutboxEntry
		if e, err = findEntry(tx, files[i].MessageID); err == nil && e.Relay != "" {
			entries = append(entries, e)
		}
	}
	return entries, err
}

// answers reports whether a relay responds to a lookup.
func (o *outgoingFiles) answers(ctx context.Context, relay, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	_, err := o.n.net.Lookup(ctx, relay, id)
	return !isTransient(err) && ctx.Err() == nil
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
	if p, err := s.n.peers.View(ctx, s.peer, now); err == nil {
		_, _ = s.n.peers.Refresh(ctx, p, now) // the cached descriptor may still work
	}
}

// goneRelays returns the holders that a peer no longer lists or that do not answer. It
// returns none unless another relay of the peer answers.
func (o *outgoingFiles) goneRelays(ctx context.Context, id string, holders []string, now int64) []string {
	p, err := o.n.peers.View(ctx, id, now)
	if err != nil || p.Agent == nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	if refreshed, err := o.n.peers.Refresh(limited, p, now); err == nil {
		p = refreshed
	}
	if slices.Equal(holders, p.Agent.Relays) && len(holders) == 1 {
		return nil
	}
	working := slices.DeleteFunc(slices.Clone(p.Agent.Relays), func(relay string) bool { return !o.answers(ctx, relay, id) })
	if len(working) == 0 {
		return nil
	}
	return slices.DeleteFunc(holders, func(relay string) bool { return slices.Contains(working, relay) })
}
