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
	found := map[string]Found{} // by relay
	several := p.Agent != nil && len(p.Agent.Relays) > 1
	for _, relays := range groups {
		by, failures := d.router.Try(ctx, relays, now, func(ctx context.Context, relay string) error {
			f, err := d.LookupAt(ctx, relay, p, now)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			found[relay] = f
			if several && f.Pin.Seq() < seq {
				return errOlderLog
			}
			return nil
		})
		if by == "" && ctx.Err() != nil {
			return Found{}, ctx.Err()
		}
		older := ""
		for _, f := range failures {
			if errors.Is(f.Err, errOlderLog) {
				older = f.Relay
			} else if weight(f.Err) > weight(failure) {
				failure = f.Err
			}
		}
		if by == "" && (errors.Is(failure, context.Canceled) || !fault.CodeOf(failure).Retryable()) {
			by = older
		}
		if by != "" {
			return found[by], nil
		}
	}
	if errors.Is(failure, fault.UnknownPeer) {
		d.unknown.Add(id, now)
	}
	return Found{}, failure
}

// weight ranks lookup failures; the highest is reported. A transient failure ranks
// highest, because that relay may know the peer.
func weight(err error) int {
	switch {
	case fault.CodeOf(err).Retryable():
		return 2
	case fault.CodeOf(err) != fault.UnknownPeer:
		return 1
	}
	return 0
}

// lookupRelays returns the relays to ask for a peer: those of its cached descriptor,
// the home in its card record, and this identity's own. It groups those that may be
// asked concurrently: the relays of an identity that has several. A stale descriptor is
// good enough, because a lookup is anonymous (04#caching). If the descriptor's key is
// superseded, the card's home is skipped: a thief of that key could have signed the
// card record too.
func (d *Directory) lookupRelays(ctx context.Context, id string, now int64) (p Peer, groups [][]string, err error) {
	var relays []string
	err = d.store.View(ctx, func(tx *store.Tx) error {
		if p, err = d.Load(tx, id, now); err != nil {
			return err
		}
		if p.Agent != nil {
			relays = append(relays, p.Agent.Relays...)
			if p.Pin == nil || p.Agent.KELEnd() != p.Pin.LastHash() {
				return nil
			}
		}
		card, ok, err := tx.Card(id)
		if err != nil || !ok || card.Raw == nil {
			return err
		}
		bundle, err := descriptor.DecodeStoredCard(card.Raw)
		switch {
		case err != nil:
		case p.Agent != nil && HasMoved(p.Agent, bundle):
			relays = slices.Insert(relays, 0, bundle.Home)
		default:
			relays = append(relays, bundle.Home)
		}
		return err
	})
	asked := map[string]bool{"": true}
	add := func(list []string, together bool) {
		first := len(groups)
		for _, relay := range list {
			if asked[relay] {
				continue
			}
			asked[relay] = true
			if !together || len(groups) == first {
				groups = append(groups, nil)
			}
			groups[len(groups)-1] = append(groups[len(groups)-1], relay)
		}
	}
	add(relays, p.Agent != nil && len(p.Agent.Relays) > 1)
	add(d.ownRelays, true)
	return p, groups, err
}

// HasMoved reports whether a card record shows that a descriptor is outdated: the
// record is newer, and its home is not one of the descriptor's relays (04#card-record).
// Those relays may still serve the old descriptor, so a lookup asks the home first.
func HasMoved(agent *descriptor.PublishedAgent, card *descriptor.CardBundle) bool {
	return card.IssuedAt > agent.IssuedAt && !slices.Contains(agent.Relays, card.Home)
}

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
	if !(Peer{Agent: found.Agent, Pin: a.Pin}).Usable(now) {
		if a.Refused != nil {
			return Found{}, a.Refused
		}
		return Found{}, fault.New(fault.StalePeerBinding, "the published keys of %s are older than the known ones", p.ID)
	}
	return found, nil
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

func (d *Directory) Refresh(ctx context.Context, p Peer, now int64) (Peer, error) {
	return d.RefreshTo(ctx, p, 0, now)
}

// RefreshTo is refreshed with the seq of [Directory.lookup].
func (d *Directory) RefreshTo(ctx context.Context, p Peer, seq, now int64) (Peer, error) {
	found, err := d.lookup(ctx, p.ID, seq, now)
	if err != nil {
		return p, err
	}
	p.Agent, p.Pin = found.Agent, found.Pin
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

func OfflineError(id string) error {
	return fault.New(fault.UnknownPeer, "%s has probably been offline for more than a week", id)
}
