package peers

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Found is a peer whose descriptor was looked up.
type Found struct {
	Agent   *descriptor.PublishedAgent // usable now
	Pin     *kel.State
	Outcome kel.Outcome // what the lookup did to the pin
}

// Lookup fetches a peer's descriptor, verifies it against the pin and pins it
// (04#caching). It asks the peer's known relays and then the home relay, and stops at
// the first usable descriptor.
//
// Codes: unknown_peer if no relay knows the peer, a transient code if a relay could not
// be reached, otherwise the code of the verification failure.
func (d *Directory) Lookup(ctx context.Context, id string, now int64) (Found, error) {
	return d.lookup(ctx, id, 0, now)
}

// errOlderLog is how a lookup passes over a relay that has missed a key change.
var errOlderLog = errors.New("the relay serves older keys")

// lookup is Lookup for a log that reaches a delegation's seq. If a peer has several
// relays, one that serves an older log is used only if no other can have a newer one.
func (d *Directory) lookup(ctx context.Context, id string, seq, now int64) (Found, error) {
	p, groups, err := d.lookupRelays(ctx, id, now)
	if err != nil {
		return Found{}, err
	}

	failure := error(fault.New(fault.UnknownPeer, "no relay knows %s", id))
	if p.Agent != nil && p.Agent.ExpiresAt <= now {
		failure = OfflineError(id)
	}

	var mu sync.Mutex
	found := map[string]Found{} // by relay; guarded by mu while relays are asked
	ask := func(ctx context.Context, relay string) error {
		result, err := d.LookupAt(ctx, relay, p, now)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		found[relay] = result
		if p.hasSeveralRelays() && result.Pin.Seq() < seq {
			return errOlderLog
		}
		return nil
	}

	for _, relays := range groups {
		servedBy, failures := d.router.Try(ctx, relays, now, ask)
		if servedBy != "" {
			return found[servedBy], nil
		}
		if err := ctx.Err(); err != nil {
			return Found{}, err
		}

		outdatedRelay := ""
		for _, f := range failures {
			if errors.Is(f.Err, errOlderLog) {
				outdatedRelay = f.Relay
			} else if failureRank(f.Err) > failureRank(failure) {
				failure = f.Err
			}
		}

		// A relay that failed transiently may have the newer log.
		transient := fault.CodeOf(failure).Retryable() && !errors.Is(failure, context.Canceled)
		if outdatedRelay != "" && !transient {
			return found[outdatedRelay], nil
		}
	}

	if errors.Is(failure, fault.UnknownPeer) {
		d.unknown.Add(id, now)
	}
	return Found{}, failure
}

// failureRank ranks lookup failures; the highest is reported. A transient failure ranks
// highest, because that relay may know the peer.
func failureRank(err error) int {
	switch {
	case fault.CodeOf(err).Retryable():
		return 2
	case fault.CodeOf(err) != fault.UnknownPeer:
		return 1
	}
	return 0
}

// lookupRelays returns the relays to ask for a peer: first the peer's, and then this identity's
// own. It groups those that may be asked concurrently: the relays of an identity that has several.
func (d *Directory) lookupRelays(ctx context.Context, id string, now int64) (p Peer, groups [][]string, err error) {
	var known []string
	err = d.store.View(ctx, func(tx *store.Tx) error {
		p, err = d.Load(tx, id, now)
		if err != nil {
			return err
		}
		known, err = d.knownRelays(tx, p, now)
		return err
	})
	if err != nil {
		return p, nil, err
	}

	theirs := distinctRelays(known, nil)
	if p.hasSeveralRelays() {
		groups = append(groups, theirs)
	} else {
		for _, relay := range theirs {
			groups = append(groups, []string{relay})
		}
	}

	if own := distinctRelays(d.ownRelays, theirs); len(own) > 0 {
		groups = append(groups, own)
	}
	return p, groups, nil
}

// knownRelays returns the relays of a peer's cached descriptor and the home in its card record.
// A stale descriptor is good enough, because a lookup is anonymous (04#caching).
func (d *Directory) knownRelays(tx *store.Tx, p Peer, now int64) ([]string, error) {
	var relays []string
	if p.Agent != nil {
		relays = slices.Clone(p.Agent.Relays)
		keySuperseded := p.Pin == nil || p.Agent.KELEnd() != p.Pin.LastHash()
		if keySuperseded {
			return relays, nil // a thief of that key could have signed the card record too
		}
	}

	card, ok, err := tx.Card(p.ID)
	if err != nil {
		return nil, err
	}
	if !ok || card.Raw == nil {
		return relays, nil
	}
	bundle, err := descriptor.DecodeStoredCard(card.Raw)
	if err != nil {
		return nil, err
	}

	if p.Agent != nil && HasMoved(p.Agent, bundle) && !d.dropsCard(p.Pin, card, now) {
		return slices.Insert(relays, 0, bundle.Home), nil
	}
	return append(relays, bundle.Home), nil
}

// distinctRelays returns relays in order, without empty, repeated or excluded ones.
func distinctRelays(relays, excluded []string) []string {
	var distinct []string
	for _, relay := range relays {
		if relay != "" && !slices.Contains(distinct, relay) && !slices.Contains(excluded, relay) {
			distinct = append(distinct, relay)
		}
	}
	return distinct
}

// HasMoved reports whether a card record shows that a descriptor is outdated: the
// record is newer, and its home is not one of the descriptor's relays (04#card-record).
// Those relays may still serve the old descriptor, so a lookup asks the home first.
func HasMoved(agent *descriptor.PublishedAgent, card *descriptor.CardBundle) bool {
	return card.IssuedAt > agent.IssuedAt && !slices.Contains(agent.Relays, card.Home)
}

// LookupAt is [Directory.Lookup] at one relay.
func (d *Directory) LookupAt(ctx context.Context, relay string, p Peer, now int64) (Found, error) {
	published, err := d.net.Lookup(ctx, relay, p.ID)
	if err != nil {
		return Found{}, err
	}

	found, err := d.AdoptFound(ctx, p, published, now)
	if err != nil && p.State() == admission.Admitted {
		err = d.explainAbsence(p.ID, published, err, now)
	}
	return found, err
}

// AdoptFound pins a peer's PublishedAgent and returns the descriptor to use.
func (d *Directory) AdoptFound(ctx context.Context, p Peer, published wire.Value, now int64) (Found, error) {
	var a Adopted
	err := d.store.Update(ctx, func(tx *store.Tx) (err error) {
		a, err = d.Adopt(tx, p.ID, published, now)
		return err
	})
	if err != nil {
		return Found{}, d.NoteConflict(ctx, p.ID, err, now)
	}

	found := Found{Agent: a.Agent, Pin: a.Pin, Outcome: a.Outcome}
	if a.Refused != nil {
		// 04#caching: an older descriptor does not replace a usable cached one.
		found.Agent = p.Agent
	}

	updated := Peer{Agent: found.Agent, Pin: a.Pin}
	if updated.Usable(now) {
		return found, nil
	}
	if a.Refused != nil {
		return Found{}, a.Refused
	}
	return Found{}, fault.New(fault.StalePeerBinding, "the published keys of %s are older than the known ones", p.ID)
}

// EnsureAgent returns the peer with a usable descriptor, refreshing one that is
// missing, expired or stale. If the refresh fails, there is no fallback to a stale
// descriptor (04#caching).
func (d *Directory) EnsureAgent(ctx context.Context, p Peer, now int64) (Peer, error) {
	if p.Usable(now) {
		return p, nil
	}
	return d.Refresh(ctx, p, now)
}

// Refresh looks a peer up and returns it with the new descriptor and pin. After a failure, it
// returns p unchanged.
func (d *Directory) Refresh(ctx context.Context, p Peer, now int64) (Peer, error) {
	return d.RefreshTo(ctx, p, 0, now)
}

// RefreshTo is like [Directory.Refresh], but prefers a relay whose log reaches seq.
func (d *Directory) RefreshTo(ctx context.Context, p Peer, seq, now int64) (Peer, error) {
	found, err := d.lookup(ctx, p.ID, seq, now)
	if err != nil {
		return p, err
	}

	p.Agent = found.Agent
	p.Pin = found.Pin
	return p, nil
}

// explainAbsence replaces a verification failure if a contact's descriptor or signing key
// has merely expired. That happens to anyone who is away, and says nothing against the peer.
// Nothing of published is trusted: a relay may just as well serve no descriptor.
func (d *Directory) explainAbsence(id string, published wire.Value, failure error, now int64) error {
	if code := fault.CodeOf(failure); code == "" || code.Retryable() || code == fault.KELConflict {
		return failure
	}

	log, _ := published.Get("kel")
	state, err := d.verify.KELs.Verify(log, now)
	if err != nil || state.ACEID() != id {
		return failure
	}
	if state.Delegated() != nil && !state.Usable(now) {
		return fault.New(fault.UnknownPeer, "the signing key of %s has expired; the peer is reachable again when it has a new one", id)
	}

	document, _ := published.Get("descriptor")
	member, _ := document.Get("expiresAt")
	if at, ok := member.AsInt(); ok && at <= now {
		return OfflineError(id)
	}
	return failure
}

// OfflineError returns the unknown_peer error for a peer whose descriptor has expired.
func OfflineError(id string) error {
	return fault.New(fault.UnknownPeer, "%s has probably been offline for more than a week", id)
}
