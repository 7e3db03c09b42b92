package core

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// formerTimeout limits how long former relays delay the home relay.
	formerTimeout = 10 * time.Second
	// formerRetrySeconds is how long a former relay is skipped after a failure. It
	// may have shut down permanently.
	formerRetrySeconds = 3600
	// formerInterval is how often a listener checks former relays.
	formerInterval = 10 * time.Minute
)

// PullFormer is like [Endpoint.Pull] for the relays that the identity has left in the
// last 14 days. Pull, Listen and Poll check those relays too, before the home relay,
// but they ignore failures and then skip the relay for an hour.
//
// Codes: those of Pull.
func (e *Endpoint) PullFormer(ctx context.Context, on func(Event)) (report PullReport, err error) {
	release, err := e.lockReceive()
	if err != nil {
		return report, err
	}
	defer func() { err = errors.Join(err, release()) }()
	err = e.drainFormer(ctx, 0, 0, &report, on)
	return report, err
}

// checkFormer drains the former relays before the home relay is read, so that older
// messages come first. The caller holds the receive lock.
func (e *Endpoint) checkFormer(ctx context.Context, most int, report *PullReport, on func(Event)) {
	timeout := formerTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/3)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = e.drainFormer(ctx, formerRetrySeconds, most, report, on) // Status reports a failure
}

// nextFormerCheck returns when a listener must start over to check the former relays,
// or the zero time if there are none.
func (l *listening) nextFormerCheck(ctx context.Context) time.Time {
	var m store.Move
	err := l.store.View(ctx, func(tx *store.Tx) (err error) {
		m, err = tx.Move()
		return err
	})
	if err == nil && len(l.formerRelays(m, l.config.Clock())) == 0 {
		return time.Time{}
	}
	return time.Now().Add(formerInterval)
}

// drainFormer receives up to most entries (0 means all) from the former relays that
// have not failed in the last skipSeconds, and adds them to report.
func (e *Endpoint) drainFormer(ctx context.Context, skipSeconds int64, most int, report *PullReport, on func(Event)) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	var m store.Move
	var card store.Document
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		if m, err = tx.Move(); err == nil && len(m.Former) > 0 {
			card, _, err = tx.Own(store.OwnCard)
		}
		return err
	})
	if err != nil {
		return err
	}
	var failures []error
	for _, former := range e.formerRelays(m, now) {
		skipped := former.FailedAt <= now && now < former.FailedAt+skipSeconds
		if skipped || ctx.Err() != nil || most > 0 && report.Fetched >= most {
			continue
		}
		pulled, err := e.node.Pull(ctx, delivery.Pulling{
			Net: &relayNet{client: e.client, home: former.URL}, Max: max(0, most-report.Fetched), Clock: e.config.Clock,
			On: func(r delivery.Result) {
				report.add(r)
				e.emit(ctx, r, on)
			},
		})
		report.Fetched += pulled.Fetched
		report.Held = report.Held || pulled.Last == delivery.Hold
		report.Retrying = report.Retrying || pulled.Last == delivery.Retry
		updated := former
		switch {
		case errors.Is(err, fault.NotRegistered): // the relay has no queue for this identity
			updated.Until, err = 0, nil
		case err == nil:
			updated.FailedAt, updated.Card = 0, e.forwardCard(ctx, former, card)
		case pulled.Fetched == 0 && !errors.Is(ctx.Err(), context.Canceled):
			updated.FailedAt = now
		}
		failures = append(failures, err)
		if updated != former {
			failures = append(failures, e.saveFormer(context.WithoutCancel(ctx), former, updated))
		}
	}
	return errors.Join(failures...)
}

// forwardCard uploads the card record that names the new home to a former relay. That
// relay then stops listing the identity, and peers that look there find the new home
// (04#card-record). It returns the issuedAt of the last record that the relay accepted
// or permanently refused.
func (e *Endpoint) forwardCard(ctx context.Context, former store.FormerRelay, card store.Document) int64 {
	if card.Relay != e.config.Relay || card.IssuedAt == former.Card {
		return former.Card
	}
	if err := e.client.PutCard(ctx, former.URL, card.Raw); ctx.Err() != nil || err != nil && fault.CodeOf(err).Retryable() {
		return former.Card
	}
	return card.IssuedAt
}

// saveFormer updates the record of a former relay, unless another move has changed it.
func (e *Endpoint) saveFormer(ctx context.Context, old, updated store.FormerRelay) error {
	return e.store.Update(ctx, func(tx *store.Tx) error {
		m, err := tx.Move()
		i := slices.Index(m.Former, old)
		if err != nil || i < 0 {
			return err
		}
		m.Former[i] = updated
		return tx.SetMove(m)
	})
}
