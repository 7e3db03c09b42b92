package delivery

import (
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// record releases an attempt's claim, counts the attempt and schedules the next one. If
// a receipt has settled the message meanwhile, its outcome stays.
//
// A stopped attempt is not counted. Neither is an attempt when both the peer's relay
// and the home relay refuse the local clock, because the message's seven days would
// start at the wrong time.
func (n *Node) record(tx *store.Tx, a *attempt) (store.OutboxEntry, error) {
	entry, found, err := tx.Outbox(a.entry.MessageID)
	if err != nil {
		return entry, err
	}
	if !found { // the owner deleted the message during the attempt
		entry = a.entry
		entry.State = store.Expired
		entry.Abandoned = true
		return entry, nil
	}
	if a.stopped {
		entry.ClaimedUntil = a.now
		return entry, tx.SetClaim(entry.MessageID, a.now)
	}

	entry.ClaimedUntil = 0
	counts := a.reason != ReasonClock
	if counts {
		if err := a.count(tx, &entry); err != nil {
			return entry, err
		}
	} else {
		entry.NextAttemptAt = a.now + clockDelay
	}
	a.copyResultTo(&entry)

	recoveryHasLeft := a.isRelayed() || (a.Err == nil && !a.copyLacksRecovery)
	if recoveryHasLeft && a.issued != nil {
		if err := n.peers.RecordIssued(tx, a.peer.ID, a.issued, a.now); err != nil {
			return entry, err
		}
	}
	if a.isRelayed() {
		if err := tx.Observations().ClearRefusedReceipt(entry.Peer); err != nil {
			return entry, err
		}
	}
	if err := postponeIfRateLimited(tx, entry.Peer, a.Err, a.now); err != nil {
		return entry, err
	}
	if err := a.addToHistory(tx, entry); err != nil {
		return entry, err
	}

	if counts {
		if err := n.park(tx, a, &entry); err != nil {
			return entry, err
		}
	}
	return entry, tx.SaveOutbox(entry)
}

// count adds the attempt to its entry and schedules the next one.
func (a *attempt) count(tx *store.Tx, entry *store.OutboxEntry) (err error) {
	entry.Attempts = a.number
	entry.NextAttemptAt = a.now + nextDelay(a.number, a.Err)
	entry.Prekey = a.prekey
	entry.PrekeyIsPeer = a.usesPeerPrekey

	if a.number == 1 {
		entry.FirstAttemptAt, err = a.windowStart(tx)
	}
	return err
}

// windowStart returns the start of the seven-day retry window for a first attempt.
func (a *attempt) windowStart(tx *store.Tx) (int64, error) {
	if a.isRelayed() { // a relay that accepts the packet also confirms the clock
		return a.now, nil
	}
	return lifetimeStart(tx, a.now)
}

// lifetimeStart returns the time from which a message's lifetime counts. That is now, unless the
// clock is far behind, in which case correcting it would expire the message. The lifetime then
// counts from this identity's published descriptor, whose time a relay has accepted.
func lifetimeStart(tx *store.Tx, now int64) (int64, error) {
	own, _, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return 0, err
	}

	// Each of the two times may be off by the timestamp window.
	clockIsBehind := own.Relay != "" && own.IssuedAt > now+2*wire.TimestampWindowSeconds
	if clockIsBehind {
		return own.IssuedAt, nil
	}
	return now, nil
}

// copyResultTo sets the entry's error, relay and reason from the attempt.
func (a *attempt) copyResultTo(entry *store.OutboxEntry) {
	entry.LastError = string(fault.CodeOf(a.Err))
	if a.isRelayed() {
		entry.Relay = a.Relay
	}

	switch {
	case entry.Abandoned:
		// An entry that was abandoned during the attempt keeps its reason.
	case entry.SettledAt == 0 && errors.Is(a.Err, relayerr.ErrFull):
		entry.Reason = ReasonRelayFull
	default:
		entry.Reason = a.reason
	}
}

// addToHistory stores the attempt's row, which names one relay, and the failure at each relay.
func (a *attempt) addToHistory(tx *store.Tx, entry store.OutboxEntry) error {
	if err := tx.AddAttempt(a.row(entry)); err != nil {
		return err
	}

	var failures []store.RelayFailure
	for _, failure := range a.Failures {
		stored := storedFailure(failure.Relay, failure.Err)
		stored.Note = string(a.notes[failure.Relay])
		failures = append(failures, stored)
	}

	// A lookup fails before any post, and its Retry-After holds too.
	if lookup := storedFailure("", a.Err); len(failures) == 0 && lookup.RetryAfter > 0 {
		failures = append(failures, lookup)
	}
	return tx.SetRelayFailures(entry.MessageID, a.number, failures)
}

// row returns the history row of an attempt, given the updated entry. The next attempt
// replaces the row of one that was not counted.
func (a *attempt) row(entry store.OutboxEntry) store.Attempt {
	row := store.Attempt{
		MessageID:     entry.MessageID,
		Number:        a.number,
		At:            a.now,
		Relay:         a.Relay,
		Code:          entry.LastError,
		Prekey:        a.prekey,
		PrekeyIsPeer:  a.usesPeerPrekey,
		NextAttemptAt: entry.NextAttemptAt,
	}

	if a.permit != nil {
		row.PermitExpiresAt = a.permit.ExpiresAt
	}
	if a.Relay != "" {
		failure := storedFailure(a.Relay, a.Err)
		row.Status = failure.Status
		row.RemoteCode = failure.RemoteCode
	}
	return row
}

// storedFailure returns the parts of a relay's error that the history keeps.
func storedFailure(relay string, err error) store.RelayFailure {
	stored := store.RelayFailure{Relay: relay, Code: string(fault.CodeOf(err))}
	failure, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return stored
	}

	stored.Status = failure.Status
	stored.RetryAfter = min(failure.RetryAfter, wire.OfflineWindowSeconds)
	if isCode(failure.Remote) {
		stored.RemoteCode = failure.Remote
	}
	return stored
}

// isCode reports whether text from a relay has the form of an error code. No other text
// from a relay is stored.
func isCode(text string) bool {
	return len(text) <= 64 && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}
