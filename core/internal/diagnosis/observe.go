package diagnosis

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// This file collects the observations for [access.Decision.Explain]. It concludes nothing.

// Observer reads what has happened to outgoing messages. It contacts no relay.
type Observer struct {
	Endpoint
	Tx         *store.Tx
	Now        int64
	Neighbours int
}

// evidence is what the store has about a message or a peer.
type evidence struct {
	access.Observed
	facts access.Facts
	entry store.OutboxEntry // the message that was observed; zero if there is none
	name  string            // of the peer, or its ACE ID
}

// Observe calls read with an observer. It asks the mesh only if a message has failed.
func (e Endpoint) Observe(ctx context.Context, now int64, read func(Observer) error) error {
	var failing []string
	err := e.Store.View(ctx, func(tx *store.Tx) (err error) {
		failing, err = tx.FailingPeers(1)
		return err
	})
	if err != nil {
		return err
	}

	observer := Observer{Endpoint: e, Now: now}
	if len(failing) > 0 {
		observer.Neighbours = e.CountNeighbours(ctx)
	}
	return e.Store.View(ctx, func(tx *store.Tx) error {
		observer.Tx = tx
		return read(observer)
	})
}

// CountNeighbours returns the number of linked mesh nodes. Do not call it in a transaction.
func (e Endpoint) CountNeighbours(ctx context.Context) int {
	if e.ListNeighbours == nil {
		return 0
	}
	return len(e.ListNeighbours(ctx))
}

// OfEntry returns the cause for one outgoing message, whose content it does not need.
func (o Observer) OfEntry(entry store.OutboxEntry) (access.Cause, error) {
	entry, err := o.firstInLine(entry)
	if err != nil {
		return access.Cause{}, err
	}

	stage := access.Attempt
	switch {
	case entry.State == store.Pending && entry.LastError == "":
		missingAt, err := o.Tx.Observations().EntryMissingAt()
		if err != nil || missingAt == 0 {
			return access.Cause{}, err
		}
	case entry.State == store.Pending, entry.State == store.PendingApproval:
	case entry.RemoteCode == string(fault.UnsupportedSchema):
	case entry.RemoteCode == string(fault.NotPermitted):
		stage = access.Queue // only that decision considers rejections
	default:
		return access.Cause{}, nil
	}

	e, err := o.collect(entry.Peer, entry, stage)
	if err != nil {
		return access.Cause{}, err
	}
	if entry.State == store.Rejected { // the message and its receipt have both arrived
		e.OwnEntryMissing = false
		e.Accepted = stage == access.Attempt
	}
	return o.explain(e), nil
}

// firstInLine returns the message whose first attempt must precede that of entry, or else entry.
// An attempt with a refused clock does not count, so its message stays ahead of the others.
func (o Observer) firstInLine(entry store.OutboxEntry) (store.OutboxEntry, error) {
	if entry.State != store.Pending || entry.Attempts > 0 || entry.LastError != "" {
		return entry, nil
	}

	first, found, err := o.Tx.Observations().FailedFirstInLine(entry.Peer)
	if err != nil || !found {
		return entry, err
	}
	return first, nil
}

// OfPeer returns the cause for the messages to a peer.
func (o Observer) OfPeer(peer string) (access.Cause, error) {
	e, err := o.collectLatest(peer, access.Queue)
	if err != nil {
		return access.Cause{}, err
	}
	return o.explain(e), nil
}

func (o Observer) explain(e evidence) access.Cause {
	return access.Decide(e.facts).Explain(e.Observed, e.name, o.Identity.ACEID())
}

// collectLatest collects the evidence of a peer's last failed message, or else of the last one
// whose type it did not support.
func (o Observer) collectLatest(peer string, stage access.Stage) (evidence, error) {
	id, err := o.Tx.Observations().LastFailed(peer)
	if err != nil {
		return evidence{}, err
	}
	unsupported, err := o.Tx.Observations().Unsupported(o.Now - refusalSeconds)
	if err != nil {
		return evidence{}, err
	}

	entry, _, err := o.Tx.Outbox(cmp.Or(id, unsupported[peer]))
	if err != nil {
		return evidence{}, err
	}
	return o.collect(peer, delivery.AsOf(entry, o.Now), stage)
}

func (o Observer) collect(peer string, entry store.OutboxEntry, stage access.Stage) (evidence, error) {
	e := evidence{entry: entry}
	if entry.SettledAt == 0 {
		e.MessageID = entry.MessageID
	}
	if entry.State == store.PendingApproval {
		e.Held = true
		e.Secret = entry.Secret
		e.OverBudget = entry.Reason == delivery.ReasonOverBudget
		return e, nil
	}

	decision, err := o.Node.Access(o.Tx, peer, stage, o.Now)
	if err != nil {
		return e, err
	}
	name, err := o.Tx.Name(peer)
	if err != nil {
		return e, err
	}
	missingAt, err := o.Tx.Observations().EntryMissingAt()
	if err != nil {
		return e, err
	}

	e.facts = decision.Facts
	e.name = cmp.Or(name, peer)
	e.OwnEntryMissing = missingAt != 0
	if entry.Type != file.ID { // neighbours do not forward the content of a file
		e.Neighbours = o.Neighbours
	}

	switch {
	case entry.RemoteCode == string(fault.UnsupportedSchema):
		err = o.collectProfile(&e)
	case entry.State == store.Pending && entry.LastError != "":
		err = o.collectFailures(&e)
	}
	return e, err
}

// collectProfile adds both sides' digests of the profile of a rejected message.
func (o Observer) collectProfile(e *evidence) error {
	message, installed := o.Profiles.Type(e.entry.Type)
	if !installed {
		return nil
	}
	agent, err := storedAgent(o.Tx, e.entry.Peer)
	if err != nil || agent == nil {
		return err
	}
	pin, _, err := o.Tx.Pin(e.entry.Peer)
	if err != nil {
		return err
	}

	manifest, _ := o.Profiles.Profile(message.Profile)
	e.Profile = manifest.ID
	e.OwnDigest = manifest.Digest
	e.LookedUpSince = pin.FetchedAt > e.entry.SettledAt
	for _, listed := range agent.Profiles {
		if listed.ID == manifest.ID {
			e.PeerDigest = listed.Digest
		}
	}
	return nil
}

// collectFailures adds the failures of the last attempt, and whether they still count.
func (o Observer) collectFailures(e *evidence) error {
	attempt, stored, err := o.Tx.Observations().LastAttempt(e.entry.MessageID)
	if err != nil {
		return err
	}
	if len(stored) == 0 {
		stored = []store.RelayFailure{
			{Relay: attempt.Relay, Code: e.entry.LastError, Status: attempt.Status, RemoteCode: attempt.RemoteCode},
		}
	}

	for _, f := range stored {
		failure := observedFailure(f)
		if e.entry.Reason == delivery.ReasonRelayFull && f.Relay == attempt.Relay { // earlier releases stored no note
			failure.Note = access.StoreFull
		}
		e.Failures = append(e.Failures, failure)
	}

	switch e.entry.Reason {
	case delivery.ReasonNoIdentity, delivery.ReasonBlocked, delivery.ReasonNoPermit:
		e.Outdated = true // a decision stopped the attempt, and the present one replaces it
		return nil
	}
	if e.entry.LastError == string(fault.UnknownPeer) {
		e.facts.PeerAway = !e.facts.Usable
		e.Outdated = true // likewise
		return nil
	}

	e.Outdated, err = o.isOutdated(e.entry.Peer, attempt)
	return err
}

func observedFailure(f store.RelayFailure) access.Failure {
	return access.Failure{
		Relay:      f.Relay,
		Code:       fault.Code(f.Code),
		Status:     f.Status,
		RemoteCode: f.RemoteCode,
		RetryAfter: f.RetryAfter,
		Note:       access.Note(f.Note),
	}
}

// isOutdated reports whether the way to the peer has changed since an attempt, or has worked.
func (o Observer) isOutdated(peer string, attempt store.Attempt) (bool, error) {
	agent, err := storedAgent(o.Tx, peer)
	if err != nil {
		return false, err
	}
	permit, _, err := o.Tx.Permit(peer, store.PermitHeld)
	if err != nil {
		return false, err
	}

	hasLeftRelay := agent != nil && attempt.Relay != "" && !slices.Contains(agent.Relays, attempt.Relay)
	hasNewPermit := attempt.Code == string(fault.NotPermitted) && attempt.PermitExpiresAt != permit.ExpiresAt
	if hasLeftRelay || hasNewPermit {
		return true, nil
	}
	return o.Tx.Observations().AcceptedAfter(peer, attempt)
}

// storedAgent returns the last known descriptor of a peer, or nil.
func storedAgent(tx *store.Tx, peer string) (*descriptor.PublishedAgent, error) {
	raw, err := tx.Descriptor(peer)
	if err != nil || raw == nil {
		return nil, err
	}
	return descriptor.DecodeStored(raw)
}
