package rekey

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// checkNewest refuses to append to a log that is not the newest: a relay
// may hold events that another copy of the identity, or a thief of its root,
// has signed, and no seq may be signed twice (01#rotation-and-recovery).
func checkNewest(ctx context.Context, a *app.App, s *app.Session) error {
	served, relay, err := servedLog(ctx, a, s)
	if err != nil {
		return err
	}
	if served == nil {
		return checkKey(ctx, a, s)
	}
	log := s.Keys().Identity.State()
	outcome, _, err := kel.Reconcile(log, served)
	if err == nil && outcome == kel.Unchanged {
		return checkKey(ctx, a, s)
	}
	return OutdatedLog(relay, log, served, outcome, err)
}

// checkKey detects a newer log that the relay holds but does not serve. It also refuses
// a wrong clock: an event dated in the future makes the log invalid until that time
// (01#verifier-rules rule 1).
func checkKey(ctx context.Context, a *app.App, s *app.Session) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if !s.Keys().Identity.State().Usable(a.Now()) {
		return checkClock(ctx, a, s.Relay(), a.URLPolicy(s.Identity())) // an expired key cannot sign a request
	}
	err := s.Endpoint().KeyAtRelay(ctx)
	switch {
	case errors.Is(err, fault.KELConflict):
		return apperr.SetHint(err, newestHint)
	case errors.Is(err, fault.IdentityUnavailable):
		return apperr.SetHint(err, clockHint)
	case err != nil:
		return apperr.SetHint(err, relayFirstHint)
	}
	return nil
}

// checkClock checks the clock without a signed request. A key may only seem expired
// because the clock is ahead.
func checkClock(ctx context.Context, a *app.App, relay string, urls wire.URLPolicy) error {
	health, _ := a.AskHealth(ctx, relay, urls) // the date is valid even with an error
	ahead := a.Now() - health.Date
	if health.Date == 0 || ahead <= wire.TimestampWindowSeconds {
		return nil
	}
	return apperr.SetHint(fault.New(fault.IdentityUnavailable, "the clock of this machine is %d s ahead of the relay %s", ahead, relay), clockHint)
}

// The hints for the checks that precede a key change.
const (
	clockHint      = "set the clock first, because peers reject a key dated in the future; if the relay's clock is the wrong one, pass --no-publish"
	relayFirstHint = "ace checks the relay for a newer log first; try again, or skip the check with --no-publish"
	newestHint     = "the keys were changed on another machine. If that was you, use that machine. If not, run: ace identity recover --next-root FILE"
)

// OutdatedLog returns the error for a relay whose log is newer than the local one or
// conflicts with it. outcome and err are the results of [kel.Reconcile].
// Code: kel_conflict.
func OutdatedLog(relay string, log, served *kel.State, outcome kel.Outcome, err error) error {
	what := fmt.Sprintf("has key changes up to number %d, this copy only up to number %d", served.Seq(), log.Seq())
	switch {
	case err != nil:
		what = fmt.Sprintf("has a conflicting log: %v", err)
	case outcome == kel.Recovered:
		what = "has a newer log: the identity was recovered with its recovery key"
	}
	return apperr.SetHint(fault.New(fault.KELConflict, "the relay %s %s", relay, what), newestHint)
}

// servedLog returns the newest log that the identity's relays serve, or nil, and the
// relay that serves it.
func servedLog(ctx context.Context, a *app.App, s *app.Session) (*kel.State, string, error) {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	own, relay, err := s.Endpoint().LookupOwn(ctx)
	if err != nil {
		return nil, "", apperr.SetHint(err, relayFirstHint)
	}
	return own.Log, relay, nil
}
