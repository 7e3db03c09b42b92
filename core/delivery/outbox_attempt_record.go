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
	entry, ok, err := tx.Outbox(a.entry.MessageID)
	if err != nil {
		return entry, err
	}
	if !ok { // the owner deleted the message during the attempt
		entry = a.entry
		entry.State, entry.Abandoned = store.Expired, true
		return entry, nil
	}
	if a.stopped {
		entry.ClaimedUntil = a.now
		return entry, tx.SetClaim(entry.MessageID, a.now)
	}
	entry.ClaimedUntil = 0
	if a.reason == ReasonClock {
		entry.NextAttemptAt = a.now + clockDelay
	} else if err := a.count(tx, &entry); err != nil {
		return entry, err
	}
	entry.LastError = string(fault.CodeOf(a.Err))
	if !entry.Abandoned { // an entry abandoned meanwhile keeps its reason
		entry.Reason = a.reason
		if entry.SettledAt == 0 && errors.Is(a.Err, relayerr.ErrFull) {
			entry.Reason = ReasonRelayFull
		}
	}
	if a.isRelayed() {
		entry.Relay = a.Relay
	}
	if a.Err == nil && a.issued != nil {
		if err := n.peers.RecordIssued(tx, a.peer.ID, a.issued, a.now); err != nil {
			return entry, err
		}
	}
	if err := postponeIfRateLimited(tx, entry.Peer, a.Err, a.now); err != nil {
		return entry, err
	}
	if err := tx.AddAttempt(a.row(entry)); err != nil {
		return entry, err
	}
	if a.reason != ReasonClock {
		if err := n.park(tx, a, &entry); err != nil {
			return entry, err
		}
	}
	var failures []store.RelayFailure // the row names only one relay
	for _, f := range a.Failures {
		failures = append(failures, storedFailure(f.Relay, f.Err))
	}
	if err := tx.SetRelayFailures(entry.MessageID, a.number, failures); err != nil {
		return entry, err
	}
	return entry, tx.SaveOutbox(entry)
}

func (a *attempt) count(tx *store.Tx, e *store.OutboxEntry) (err error) {
	e.Attempts, e.NextAttemptAt = a.number, a.now+nextDelay(a.number, a.Err)
	e.Prekey, e.PrekeyIsPeer = a.prekey, a.isPeer
	if a.number == 1 {
		e.FirstAttemptAt, err = a.windowStart(tx)
	}
	return err
}

// windowStart returns the start of the seven-day retry window for a first attempt. A
// relay that accepts the packet also confirms the clock. Otherwise the clock may be far
// behind, and correcting it would expire the message. The window then starts no earlier
// than this identity's published descriptor, whose time a relay has accepted.
func (a *attempt) windowStart(tx *store.Tx) (int64, error) {
	if a.isRelayed() {
		return a.now, nil
	}
	own, _, err := tx.Own(store.OwnDescriptor)
	// Each of the two times may be off by the timestamp window.
	if own.Relay != "" && own.IssuedAt > a.now+2*wire.TimestampWindowSeconds {
		return own.IssuedAt, err
	}
	return a.now, err
}

// row returns the history row of an attempt, given the updated entry. The next attempt
// replaces the row of one that was not counted.
func (a *attempt) row(e store.OutboxEntry) store.Attempt {
	row := store.Attempt{
		MessageID: e.MessageID, Number: a.number, At: a.now, Relay: a.Relay, Code: e.LastError,
		Prekey: a.prekey, PrekeyIsPeer: a.isPeer, NextAttemptAt: e.NextAttemptAt,
	}
	if a.permit != nil {
		row.PermitExpiresAt = a.permit.ExpiresAt
	}
	if a.Relay != "" {
		f := storedFailure(a.Relay, a.Err)
		row.Status, row.RemoteCode = f.Status, f.RemoteCode
	}
	return row
}

func storedFailure(relay string, err error) store.RelayFailure {
	stored := store.RelayFailure{Relay: relay, Code: string(fault.CodeOf(err))}
	if f, ok := errors.AsType[*fault.Error](err); ok {
		stored.Status = f.Status
		if isCode(f.Remote) {
			stored.RemoteCode = f.Remote
		}
	}
	return stored
}

// isCode reports whether text from a relay has the form of an error code. No other text
// from a relay is stored.
func isCode(text string) bool {
	return len(text) <= 64 && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}
