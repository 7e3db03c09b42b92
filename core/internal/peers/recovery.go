package peers

import (
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// A thief of a peer's root controls the length of the pinned log and the relays in the cached
// descriptor. This file finds the owner's recovery without relying on either.

// searchTimeout is how long a relay may be silent during a search.
const searchTimeout = 3 * time.Second

// LogWithNewRoot returns the log of an unverified PublishedAgent if that log is valid and
// replaces the pin's root, as a recovery does (01#verifier-rules rule 6). Otherwise it returns nil.
func (d *Directory) LogWithNewRoot(pin *kel.State, published wire.Value, now int64) *kel.State {
	log, _ := published.Get("kel")
	if !revealsNextRoot(log.Items(), pin) {
		return nil
	}

	state, err := d.verify.KELs.Verify(log, now)
	if err != nil {
		return nil
	}
	outcome, _, err := kel.Reconcile(pin, state)
	if err != nil || outcome == kel.Unchanged {
		return nil
	}
	return state
}

// revealsNextRoot reports whether an event has the root to which the pin commits. A forger does
// not know that key before its owner uses it, so a forged log costs no signature verification.
func revealsNextRoot(events []wire.Value, pin *kel.State) bool {
	return len(events) <= wire.MaxKELEvents && slices.ContainsFunc(events, func(event wire.Value) bool {
		root, ok := event.Get("root")
		if !ok {
			return false
		}
		key := wire.NewReader(root, "root").Base64("publicKey", wire.PublicKeyBytes, wire.PublicKeyBytes)
		return kel.Commitment(wire.SchemeMLDSA65, key) == pin.Next()
	})
}

// AdoptNewRoot pins a result of [Directory.LogWithNewRoot]. It keeps the descriptor too if that
// is valid. A descriptor can expire in a queue, and its log still revokes the old keys.
func (d *Directory) AdoptNewRoot(tx *store.Tx, log *kel.State, published wire.Value, now int64) error {
	id := log.ACEID()
	pin, err := d.LoadPin(tx, id, now)
	if err != nil {
		return err
	}
	outcome, state, conflict := kel.Reconcile(pin, log)
	if pin == nil || conflict != nil {
		return nil // another process has erased or replaced the pin
	}

	if _, invalid := d.VerifySource(id, published, pin, now); invalid == nil {
		_, err := d.Adopt(tx, id, published, now)
		return err
	}

	if err := d.noteAdopted(tx, id, pin, Adopted{Pin: state, Outcome: outcome}, now); err != nil {
		return err
	}
	return tx.SetPin(id, store.Pin{KEL: state.Raw(), FetchedAt: now})
}

// dropsCard reports whether log is a recovery that has dropped the key of a stored card.
func (d *Directory) dropsCard(log *kel.State, card store.Card, now int64) bool {
	bundle, err := parseJSON(card.Raw)
	if err != nil {
		return false // only the card's horizon is stored
	}
	events, _ := bundle.Get("kel")
	signedUnder, err := d.verify.KELs.Verify(events, now)
	if err != nil {
		return false
	}

	outcome, _, err := kel.Reconcile(signedUnder, log)
	return err == nil && outcome == kel.Recovered
}

// ClaimSearch allows one search per peer and PIN_REFRESH_INTERVAL_SECONDS. The limit is separate
// from that of 06#receive-pipeline step 3, so that a search never delays a new signing key.
func (d *Directory) ClaimSearch(id string, now int64) bool {
	if d.searched.IsRecent(id, now, wire.PinRefreshIntervalSeconds) {
		return false
	}
	d.searched.Add(id, now)
	return true
}

// SearchRelays returns every relay that may know a pinned peer: those of [Directory.Lookup] in
// its order, and then the home of the peer's handle. It returns none for a peer without a pin.
func (d *Directory) SearchRelays(ctx context.Context, id string, now int64) ([]string, error) {
	p, groups, err := d.lookupRelays(ctx, id, now)
	if err != nil || p.Pin == nil {
		return nil, err
	}

	var handleHome string
	err = d.store.View(ctx, func(tx *store.Tx) (err error) {
		handleHome, _, err = tx.AnyPinnedHandle(id)
		return err
	})
	if err != nil {
		return nil, err
	}
	return distinctRelays(append(slices.Concat(groups...), handleHome), nil), nil
}

// SearchAt adopts what a relay serves for a peer only if that advances the pin. A failure leaves
// the pin unchanged, and is not reported: most relays of a search are expected to be outdated.
func (d *Directory) SearchAt(ctx context.Context, relay, id string, now int64) kel.Outcome {
	asking, cancel := progress.WithTimeout(ctx, searchTimeout)
	defer cancel()
	published, err := d.net.Lookup(asking, relay, id)
	if err != nil {
		return kel.Unchanged
	}

	p, err := d.View(ctx, id, now)
	if err != nil || p.Pin == nil {
		return kel.Unchanged
	}
	agent, err := d.VerifySource(id, published, p.Pin, now)
	if err != nil {
		return kel.Unchanged
	}
	if outcome, _, err := kel.Reconcile(p.Pin, agent.State()); err != nil || outcome == kel.Unchanged {
		return kel.Unchanged
	}

	found, err := d.AdoptFound(ctx, p, published, now)
	if err != nil {
		return kel.Unchanged
	}
	return found.Outcome
}
