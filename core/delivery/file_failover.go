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
	minCheckSeconds = 10
	maxCheckSeconds = 300

	relayCheckTimeout = 5 * time.Second
)

// checkRelay checks the relays at which parts and offers wait for a silent recipient. If a relay
// is down, or the recipient has left it, its parts become unsent and its offers become due, so
// that they take another relay. The check uses only lookups, and queues no packet.
func (s *FileSender) checkRelay(ctx context.Context, now int64) (offersDue bool, err error) {
	if now < s.checkAfter {
		return false, nil
	}

	var route store.FileRoute
	var holders []string
	err = s.n.store.View(ctx, func(tx *store.Tx) (err error) {
		route, err = tx.FileRoute(s.peer)
		if err != nil {
			return err
		}
		if !isStalled(route, now) {
			return nil
		}
		holders, err = relaysHoldingFiles(tx, s.peer)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(holders) == 0 {
		return false, nil
	}

	silence := now - max(route.PostedAt, route.HeardAt)
	s.checkAfter = now + min(max(silence/4, minCheckSeconds), maxCheckSeconds)

	gone := s.n.files.goneRelays(ctx, s.peer, holders, now)
	if len(gone) == 0 {
		return false, nil
	}
	err = s.n.store.Update(ctx, func(tx *store.Tx) (err error) {
		offersDue, err = s.resendFrom(tx, gone, now)
		return err
	})
	return offersDue, err
}

// relaysHoldingFiles returns the relays that hold unconfirmed parts or offers for a peer.
func relaysHoldingFiles(tx *store.Tx, peer string) ([]string, error) {
	relays, err := tx.FlightRelays(peer)
	if err != nil {
		return nil, err
	}
	offers, err := relayedOffers(tx, peer)
	if err != nil {
		return nil, err
	}

	for _, offer := range offers {
		if !slices.Contains(relays, offer.Relay) {
			relays = append(relays, offer.Relay)
		}
	}
	return relays, nil
}

// resendFrom makes the parts unsent, and the offers due, that wait at the relays in gone.
func (s *FileSender) resendFrom(tx *store.Tx, gone []string, now int64) (offersDue bool, err error) {
	flights, err := tx.Flights(s.peer)
	if err != nil {
		return false, err
	}
	lost := slices.DeleteFunc(flights, func(f store.Flight) bool { return !slices.Contains(gone, f.Relay) })
	if _, err := loseFlights(tx, lost); err != nil {
		return false, err
	}

	offers, err := relayedOffers(tx, s.peer)
	if err != nil {
		return false, err
	}
	for _, offer := range offers {
		if !slices.Contains(gone, offer.Relay) {
			continue
		}

		offer.NextAttemptAt = now
		if err := tx.SaveOutbox(offer); err != nil {
			return false, err
		}
		offersDue = true
	}
	return offersDue, nil
}

// relayedOffers returns the entries of the uploaded files to a peer that a relay has accepted.
func relayedOffers(tx *store.Tx, peer string) (entries []store.OutboxEntry, err error) {
	files, err := tx.Uploads().PostedFiles(peer, transfer.ByUpload, math.MaxInt32)
	if err != nil {
		return nil, err
	}

	for _, f := range files {
		entry, err := findEntry(tx, f.MessageID)
		if err != nil {
			return nil, err
		}
		if entry.Relay != "" {
			entries = append(entries, entry)
		}
	}
	return entries, nil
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
	justRefreshed := s.refreshedAt == now
	if !repeated || justRefreshed || s.n.Linked(ctx, s.peer) {
		return
	}
	s.refreshedAt = now

	ctx, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()

	peer, err := s.n.peers.View(ctx, s.peer, now)
	if err != nil {
		return
	}
	_, _ = s.n.peers.Refresh(ctx, peer, now) // the cached descriptor may still work
}

// goneRelays returns the holders that a peer no longer lists or that do not answer. It
// returns none unless another relay of the peer answers.
func (o *outgoingFiles) goneRelays(ctx context.Context, id string, holders []string, now int64) []string {
	peer, err := o.n.peers.View(ctx, id, now)
	if err != nil || peer.Agent == nil {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	if refreshed, err := o.n.peers.Refresh(limited, peer, now); err == nil {
		peer = refreshed
	}

	noAlternative := len(holders) == 1 && slices.Equal(holders, peer.Agent.Relays)
	if noAlternative {
		return nil
	}

	var working []string
	for _, relay := range peer.Agent.Relays {
		if o.answers(ctx, relay, id) {
			working = append(working, relay)
		}
	}
	if len(working) == 0 {
		return nil
	}
	return slices.DeleteFunc(holders, func(relay string) bool { return slices.Contains(working, relay) })
}
