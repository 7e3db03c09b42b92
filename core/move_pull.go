package core

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/progress"
)

const (
	// formerTimeout limits how long unresponsive former relays delay the home relay.
	formerTimeout = 10 * time.Second
	// formerRetrySeconds is how long a former relay is skipped after a failure. It
	// may have shut down permanently.
	formerRetrySeconds = 3600
	// formerInterval is how often a listener checks former relays.
	formerInterval = 10 * time.Minute
)

// PullFormer is like [Endpoint.Pull] for the relays that the identity has left in the
// last 14 days. Pull, Listen and Poll check those relays too, before the current ones,
// but they ignore failures and then skip the relay for an hour.
//
// Codes: those of Pull.
func (e *Endpoint) PullFormer(ctx context.Context, on func(Event)) (PullReport, error) {
	return e.pullWith(on, func(r *receiver) error { return r.drainFormer(ctx, 0) })
}

// checkFormer drains the former relays. It runs before the current relays are read, so
// that older messages come first.
func (r *receiver) checkFormer(ctx context.Context) {
	timeout := formerTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/3)
	}
	ctx, cancel := progress.WithTimeout(ctx, timeout)
	defer cancel()
	_ = r.drainFormer(ctx, formerRetrySeconds) // Status reports a failure
}

// followFormer calls checkFormer regularly until ctx is done.
func (r *receiver) followFormer(ctx context.Context) {
	ticker := time.NewTicker(formerInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			r.checkFormer(ctx)
		}
	}
}

// drainFormer drains the former relays that have not failed in the last skipSeconds.
func (r *receiver) drainFormer(ctx context.Context, skipSeconds int64) error {
	e := r.Endpoint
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
	for _, former := range e.presence.FormerRelays(m, now) {
		skipped := former.FailedAt <= now && now < former.FailedAt+skipSeconds
		if skipped || ctx.Err() != nil {
			continue
		}
		l := r.newLoop(ctx, former.URL)
		responded := false
		l.onPage = func() { responded = true }
		err := l.drain(ctx)
		l.reading.Stop()
		updated := former
		switch {
		case errors.Is(err, fault.NotRegistered): // the relay has no queue for this identity
			updated.Until, err = 0, nil
		case err == nil:
			updated.FailedAt, updated.Card = 0, e.presence.ForwardCard(ctx, former, card)
		case !responded && !errors.Is(ctx.Err(), context.Canceled):
			updated.FailedAt = now
		}
		failures = append(failures, err)
		if updated != former {
			failures = append(failures, e.presence.SaveFormer(context.WithoutCancel(ctx), former, updated))
		}
	}
	return errors.Join(failures...)
}
