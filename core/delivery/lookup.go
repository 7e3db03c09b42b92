package delivery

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
func (n *Node) Lookup(ctx context.Context, id string, now int64) (Found, error) {
	return n.lookup(ctx, id, 0, now)
}

// errOlderLog is how a lookup passes over a relay that has missed a key change.
var errOlderLog = errors.New("the relay serves older keys")

// lookup is Lookup for a log that reaches a delegation's seq. If a peer has several
// relays, one that serves an older log is used only if no other can have a newer one.
func (n *Node) lookup(ctx context.Context, id string, seq, now int64) (Found, error) {
	p, groups, err := n.lookupRelays(ctx, id, now)
	if err != nil {
		return Found{}, err
	}
	failure := error(fault.New(fault.UnknownPeer, "no relay knows %s", id))
	if p.agent != nil && p.agent.ExpiresAt <= now {
		failure = errOffline(id)
	}
	var mu sync.Mutex
	found := map[string]Found{} // by relay
	several := p.agent != nil && len(p.agent.Relays) > 1
	for _, relays := range groups {
		by, failures := n.router.Try(ctx, relays, now, func(ctx context.Context, relay string) error {
			f, err := n.lookupAt(ctx, relay, p, now)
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
		if by == "" && !isTransient(failure) {
			by = older
		}
		if by != "" {
			return found[by], nil
		}
	}
	if errors.Is(failure, fault.UnknownPeer) {
		n.unknown.add(id, now)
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
func (n *Node) lookupRelays(ctx context.Context, id string, now int64) (p peer, groups [][]string, err error) {
	var relays []string
	err = n.store.View(ctx, func(tx *store.Tx) error {
		if p, err = n.loadPeer(tx, id, now); err != nil {
			return err
		}
		if p.agent != nil {
			relays = append(relays, p.agent.Relays...)
			if p.pin == nil || p.agent.KELEnd() != p.pin.LastHash() {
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
		case p.agent != nil && HasMoved(p.agent, bundle):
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
	add(relays, p.agent != nil && len(p.agent.Relays) > 1)
	add(slices.Concat([]string{n.home}, n.moreRelays), true)
	return p, groups, err
}

// HasMoved reports whether a card record shows that a descriptor is outdated: the
// record is newer, and its home is not one of the descriptor's relays (04#card-record).
// Those relays may still serve the old descriptor, so a lookup asks the home first.
func HasMoved(agent *descriptor.PublishedAgent, card *descriptor.CardBundle) bool {
	return card.IssuedAt > agent.IssuedAt && !slices.Contains(agent.Relays, card.Home)
}

func (n *Node) lookupAt(ctx context.Context, relay string, p peer, now int64) (Found, error) {
	published, err := n.net.Lookup(ctx, relay, p.id)
	if err != nil {
		return Found{}, err
	}
	found, err := n.adoptFound(ctx, p, published, now)
	if err != nil && p.state() == admission.Admitted {
		err = n.explainAbsence(p.id, published, err, now)
	}
	return found, err
}

// ImportAgent adopts a PublishedAgent that was shared out of band, as if a relay had
// served it.
//
// Codes: invalid_argument for this identity's own, those of 04#verification, and
// stale_descriptor or stale_peer_binding if it is not usable now.
func (n *Node) ImportAgent(ctx context.Context, published wire.Value, now int64) (Found, error) {
	id := descriptor.StatedID(published)
	if !wire.IsACEID(id) {
		return Found{}, fault.New(fault.InvalidAuthorization, "descriptor.aceId: %.80q is not an ACE ID", id)
	}
	if err := n.checkOther(id); err != nil {
		return Found{}, err
	}
	p, err := n.viewPeer(ctx, id, now)
	if err != nil {
		return Found{}, err
	}
	return n.adoptFound(ctx, p, published, now)
}

// adoptFound pins a peer's PublishedAgent and returns the descriptor to use.
func (n *Node) adoptFound(ctx context.Context, p peer, published wire.Value, now int64) (Found, error) {
	var a adopted
	err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
		a, err = n.adopt(tx, p.id, published, now)
		return err
	})
	if err != nil {
		return Found{}, n.noteConflict(ctx, p.id, err, now)
	}
	found := Found{Agent: a.agent, Pin: a.pin, Outcome: a.outcome}
	if a.refused != nil {
		// 04#caching: an older descriptor does not replace a usable cached one.
		found.Agent = p.agent
	}
	if !(peer{agent: found.Agent, pin: a.pin}).usable(now) {
		if a.refused != nil {
			return Found{}, a.refused
		}
		return Found{}, fault.New(fault.StalePeerBinding, "the published keys of %s are older than the known ones", p.id)
	}
	return found, nil
}

// ensureAgent returns the peer with a usable descriptor, refreshing one that is
// missing, expired or stale. If the refresh fails, there is no fallback to a stale
// descriptor (04#caching).
func (n *Node) ensureAgent(ctx context.Context, p peer, now int64) (peer, error) {
	if p.usable(now) {
		return p, nil
	}
	return n.refreshed(ctx, p, now)
}

func (n *Node) refreshed(ctx context.Context, p peer, now int64) (peer, error) {
	return n.refreshedTo(ctx, p, 0, now)
}

// refreshedTo is refreshed with the seq of [Node.lookup].
func (n *Node) refreshedTo(ctx context.Context, p peer, seq, now int64) (peer, error) {
	found, err := n.lookup(ctx, p.id, seq, now)
	if err != nil {
		return p, err
	}
	p.agent, p.pin = found.Agent, found.Pin
	return p, nil
}

// PinnedLog returns a peer's pinned log, or nil (01#pinning). Code: storage_failed.
func (n *Node) PinnedLog(ctx context.Context, id string, now int64) (pin *kel.State, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		pin, err = n.loadPin(tx, id, now)
		return err
	})
	return pin, err
}
