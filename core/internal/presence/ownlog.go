package presence

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// OwnRecord holds the documents that a relay serves for the identity. core.OwnRecord documents the fields.
type OwnRecord struct {
	Log        *kel.State
	Descriptor *descriptor.PublishedAgent
	Card       *descriptor.CardBundle
}

// LookupOwn fetches an identity's documents from a relay. If they carry different logs,
// it returns the one that supersedes the other.
func LookupOwn(ctx context.Context, client *relayclient.Client, relay, aceID string, urls wire.URLPolicy, now int64) (OwnRecord, error) {
	o := descriptor.Options{URLs: urls}
	var own OwnRecord
	agent, err := client.Descriptor(ctx, relay, aceID)
	if err == nil {
		own.Descriptor, _ = descriptor.VerifyValue(agent, now, o)
		err = own.take(agent, aceID, now)
	}
	if err != nil && !errors.Is(err, fault.UnknownPeer) {
		return OwnRecord{}, err
	}
	card, err := client.Card(ctx, relay, aceID)
	if err == nil {
		own.Card, _ = descriptor.VerifyCardValue(card, now, o)
		err = own.take(card, aceID, now)
	}
	if err != nil && !errors.Is(err, fault.UnknownPeer) {
		return OwnRecord{}, err
	}
	return own, nil
}

// take adopts a document's log if it supersedes r.Log. On a conflict, r.Log is
// kept.
func (r *OwnRecord) take(document wire.Value, aceID string, now int64) error {
	log, _ := document.Get("kel")
	state, err := kel.Verify(log, now)
	if err != nil {
		return err
	}
	if state.ACEID() != aceID {
		return fault.New(fault.KELConflict, "the relay serves the log of %s", state.ACEID())
	}
	if _, after, err := kel.Reconcile(r.Log, state); err == nil {
		r.Log = after
	}
	return nil
}

// KeyAtRelay checks that the relays know no other current signing key for the identity.
// core.Endpoint.KeyAtRelay lists the codes.
func (s *Service) KeyAtRelay(ctx context.Context) error {
	now, err := s.now()
	if err != nil {
		return err
	}
	if !s.config.Identity.State().Usable(now) {
		return nil // no request can be signed
	}
	relay, err := s.decisiveProbe(ctx, now)
	switch remote := relayerr.Remote(err); {
	case refusesKey(err):
		return fault.New(fault.KELConflict, "the relay %s has a different signing key for %s", relay, s.aceID())
	case remote == string(fault.StaleTimestamp):
		refused := fault.New(fault.IdentityUnavailable, "the relay %s refuses requests because the clock of this machine differs from its own", relay)
		refused.Remote = remote
		return refused
	case err == nil || relayerr.Answered(err):
		return nil
	}
	return err
}

// refusesKey reports whether a relay refused a request because it has another signing key.
func refusesKey(err error) bool {
	remote := relayerr.Remote(err)
	return remote == string(relayapi.StaleSeq) || remote == string(fault.InvalidSignature)
}

// LogAtRelay is the result of comparing a local log with a relay's copy.
type LogAtRelay string

// Results of [CompareLog]. In each case the identity may continue to sign.
const (
	LogSame    LogAtRelay = "same"    // both end with the same event
	LogBehind  LogAtRelay = "behind"  // the local log extends or supersedes the relay's
	LogUnknown LogAtRelay = "unknown" // the relay has no documents for the identity
)

// CompareLog compares log with a relay's copy. Code: kel_conflict if the relay has events
// that log lacks.
func CompareLog(ctx context.Context, client *relayclient.Client, relay string, log *kel.State, urls wire.URLPolicy, now int64) (LogAtRelay, error) {
	own, err := LookupOwn(ctx, client, relay, log.ACEID(), urls, now)
	if err != nil || own.Log == nil {
		return LogUnknown, err
	}
	// Reconcile as a peer would that has pinned the relay's log.
	outcome, _, err := kel.Reconcile(own.Log, log)
	switch {
	case err != nil:
		return "", err
	case own.Log.LastHash() == log.LastHash():
		return LogSame, nil
	case outcome == kel.Unchanged:
		return "", fault.New(fault.KELConflict, "the relay has key changes of %s up to number %d, but this machine only up to number %d", log.ACEID(), own.Log.Seq(), log.Seq())
	}
	return LogBehind, nil
}

// CompareLog compares the local log with each relay's. A conflict at any relay is
// reported. Otherwise the first relay that has a log decides.
func (s *Service) CompareLog(ctx context.Context) (LogAtRelay, error) {
	now, err := s.now()
	if err != nil {
		return "", err
	}
	relays := s.askedRelays()
	found := make([]LogAtRelay, len(relays))
	errs := s.AtRelays(ctx, relays, func(ctx context.Context, relay string, _ func()) (err error) {
		client := s.config.Anonymous(relay)
		defer client.Close()
		found[slices.Index(relays, relay)], err = CompareLog(ctx, client, relay, s.config.Identity.State(), s.config.URLs, now)
		return err
	})
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, fault.KELConflict) }); i >= 0 {
		return found[i], errs[i]
	}
	if !slices.Contains(errs, nil) {
		return found[0], s.JoinRelayErrors(relays, errs)
	}
	for i, err := range errs {
		if err == nil && found[i] != LogUnknown {
			return found[i], nil
		}
	}
	return LogUnknown, nil
}

// LookupOwn asks each relay, and returns the record whose log supersedes the others, with
// its relay. One relay that responds is enough.
func (s *Service) LookupOwn(ctx context.Context) (own OwnRecord, relay string, err error) {
	now, err := s.now()
	if err != nil {
		return own, "", err
	}
	relays := s.askedRelays()
	found := make([]OwnRecord, len(relays))
	errs := s.AtRelays(ctx, relays, func(ctx context.Context, relay string, _ func()) (err error) {
		client := s.config.Anonymous(relay)
		defer client.Close()
		found[slices.Index(relays, relay)], err = LookupOwn(ctx, client, relay, s.aceID(), s.config.URLs, now)
		return err
	})
	if !slices.Contains(errs, nil) {
		return own, relays[0], s.JoinRelayErrors(relays, errs)
	}
	relay = relays[0]
	for i, other := range found {
		if other.Log == nil {
			continue
		}
		if outcome, _, err := kel.Reconcile(own.Log, other.Log); err == nil && outcome != kel.Unchanged {
			own, relay = other, relays[i]
		}
	}
	return own, relay, nil
}

// KeysReplaced reports whether a relay knows newer keys for the identity. Without a clear
// answer, the result is false.
func (s *Service) KeysReplaced(ctx context.Context) bool {
	now, err := s.now()
	if err != nil || s.config.Relay == "" {
		return false
	}
	_, err = s.decisiveProbe(ctx, now)
	return s.meansReplaced(ctx, err)
}

// meansReplaced interprets the error of a signed request to an own relay. A
// recovered log can be as long as the local one, or shorter. The errors for that also
// have harmless causes, so the relay's log decides.
func (s *Service) meansReplaced(ctx context.Context, err error) bool {
	switch fault.Code(relayerr.Remote(err)) {
	case relayapi.StaleSeq:
		return true
	case relayapi.FutureSeq, fault.InvalidSignature:
		_, err := s.CompareLog(ctx)
		return errors.Is(err, fault.KELConflict)
	}
	return false
}
