package core

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/shortid"
)

// Trace is the locally recorded timeline of one outgoing or incoming message.
type Trace struct {
	MessageID      string
	Outgoing       bool
	Peer, PeerName string // for a dropped packet, the claimed sender
	Type           string // "" if the packet was not accepted or its message is no longer stored
	State          string // as in [Outgoing]; if incoming, "received", "removed" or the packet's outcome
	Handled        bool   // the received message is marked as handled
	Events         []TraceEvent
	PostID         string // the post that the message is or delivers, or ""
}

// Values of TraceEvent.Event. Audit event names also occur.
const (
	TraceQueued   = "queued"
	TraceHeld     = "held"             // held for approval before being queued
	TraceAttempt  = "attempt"          // a send attempt; with neither Relay nor Code, its receipt came before any relay answered
	TraceOmitted  = "attempts_omitted" // Count attempts are no longer stored
	TraceSigned   = "signed"           // signed by the peer; At is by the peer's clock
	TraceReceived = "received"
	TraceSeen     = "seen" // accepted or refused; only the deduplication record remains

	// TraceCustody means that Custodian has confirmed a copy, which settles nothing.
	TraceCustody = "custody"

	// TraceReceiptGivenUp means that the message was processed but its receipt
	// could not be sent.
	TraceReceiptGivenUp = "receipt_given_up"

	TraceHandled = "handled" // handled by handler attempt Attempt, or marked directly if that is 0

	// These two describe the last handler attempt of an unhandled message.
	TraceHandling      = "handling" // still running, or its process died
	TraceHandlerFailed = "handler_failed"

	// TraceHandlerGivenUp means that handling stopped after Count failures or
	// because of Code. Attempt and Reason are set until the message is marked as
	// handled or queued for the handler again.
	TraceHandlerGivenUp = "handler_given_up"
)

// TraceEvent is one step in a [Trace]. Event is a Trace constant, an audit event
// name, the final state of an outgoing message, or the reason why it was never
// sent.
type TraceEvent struct {
	At         int64
	Event      string
	Attempt    int    // attempt number, starting at 1
	Relay      string // the relay that accepted the packet or whose failure is reported
	Status     int    // HTTP status
	Code       string // error code of the failure or from the receipt
	RemoteCode string // error code from the relay
	Prekey     string // ID of the prekey that the packet was encrypted to
	PeerPrekey bool   // the prekey was a peer prekey, not the published one
	// PermitExpiresAt is the expiry of the permit used. NextAttemptAt is the time
	// of the scheduled retry.
	PermitExpiresAt, NextAttemptAt int64
	Count                          int
	Reason                         string    // how a handler's attempt failed
	Custodian                      Custodian // of a TraceCustody event
}

// States of incoming messages: stored in the inbox, or known only from the
// deduplication record.
const (
	stateReceived = "received"
	stateRemoved  = "removed"
)

// Trace returns the timeline of a message, given its ID or a unique prefix of at
// least 8 characters. There are several results if several senders chose the
// same ID. If from is not "", only messages received from that peer match.
//
// Code: invalid_argument if id is malformed, ambiguous or unknown. Old messages
// may have been pruned.
func (e *Endpoint) Trace(ctx context.Context, id, from string) (traces []Trace, err error) {
	if err := shortid.Check(id); err != nil {
		return nil, err
	}
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		t := &tracer{tx: tx, now: now}
		if err := t.gather(id, from); err != nil {
			return err
		}
		traces, err = t.finish(id)
		return err
	})
	return traces, err
}

// tracer collects the traces of one ID.
type tracer struct {
	tx     *store.Tx
	now    int64
	traces []*Trace
}

// maxTraced limits the messages examined for one ID prefix.
const maxTraced = 16

func (t *tracer) gather(id, from string) error {
	if from == "" {
		sent, err := t.tx.OutboxWithPrefix(id, 2)
		if err != nil {
			return err
		}
		for _, entry := range sent {
			if err := t.addOutgoing(entry); err != nil {
				return err
			}
		}
	}
	received, err := t.tx.MessagesWithPrefix(id, from, maxTraced)
	if err != nil {
		return err
	}
	for _, m := range received {
		trace := &Trace{
			MessageID: m.MessageID, Peer: m.Peer, Type: m.Type, State: stateReceived, Handled: m.Handled,
			Events: []TraceEvent{{At: m.SentAt, Event: TraceSigned}, {At: m.ReceivedAt, Event: TraceReceived}},
		}
		if err := t.addHandling(trace); err != nil {
			return err
		}
		if m.HandledAt != 0 {
			trace.Events = append(trace.Events, TraceEvent{At: m.HandledAt, Event: TraceHandled, Attempt: m.HandledRun})
		}
		t.traces = append(t.traces, trace)
	}
	if len(t.traces) > 0 && !strings.HasPrefix(t.traces[0].MessageID, id) { // id names a post
		id = t.traces[0].MessageID
		if !t.traces[0].Outgoing {
			from = t.traces[0].Peer
		}
	}
	if err := t.addAudits(id, from); err != nil {
		return err
	}
	return t.addSeen(id, from)
}

// addSeen adds packets known only from their deduplication record: the message
// was pruned, or the packet carried none (06#deduplication).
func (t *tracer) addSeen(id, from string) error {
	entries, err := t.tx.SeenWithPrefix(id, from, maxTraced)
	if err != nil {
		return err
	}
	for _, e := range entries {
		known := slices.ContainsFunc(t.traces, func(trace *Trace) bool {
			return !trace.Outgoing && trace.MessageID == e.MessageID && trace.Peer == e.Peer
		})
		if !known {
			t.traces = append(t.traces, &Trace{
				MessageID: e.MessageID, Peer: e.Peer, State: stateRemoved, Events: []TraceEvent{{At: e.Timestamp, Event: TraceSeen}},
			})
		}
	}
	return nil
}

// addHandling adds the stored handler history: each time the message was given
// up and, if it is unhandled, the last attempt.
func (t *tracer) addHandling(trace *Trace) error {
	givenUp, err := t.tx.Audits(store.AuditFilter{MessageID: trace.MessageID, Peer: trace.Peer, Events: []audit.Event{audit.MessageGivenUp}})
	if err != nil {
		return err
	}
	for _, r := range givenUp {
		trace.Events = append(trace.Events, TraceEvent{At: r.At, Event: TraceHandlerGivenUp, Code: r.Code, Count: int(r.Count)})
	}
	h, err := t.tx.Handling(trace.Peer, trace.MessageID)
	if err != nil || h.Attempts == 0 || trace.Handled {
		return err
	}
	event := TraceEvent{At: h.StartedAt, Event: TraceHandling, Attempt: h.Attempts}
	switch {
	case h.GivenUp && len(givenUp) > 0:
		last := &trace.Events[len(trace.Events)-1]
		last.Attempt, last.Reason = h.Attempts, h.LastError
		return nil
	case h.GivenUp: // the audit entry was pruned
		event.Event, event.Reason, event.Count = TraceHandlerGivenUp, h.LastError, h.Failures
	case !h.Running:
		event.Event, event.Reason, event.NextAttemptAt = TraceHandlerFailed, h.LastError, h.NextAttemptAt
	}
	trace.Events = append(trace.Events, event)
	return nil
}

func (t *tracer) addOutgoing(e store.OutboxEntry) error {
	e = delivery.AsOf(e, t.now)
	trace := &Trace{MessageID: e.MessageID, Outgoing: true, Peer: e.Peer, Type: e.Type, State: stateOf(e)}
	unqueued := e.State == store.PendingApproval || rejectedLocally(e)
	if e.HeldAt != 0 {
		trace.Events = append(trace.Events, TraceEvent{At: e.HeldAt, Event: TraceHeld})
	}
	if !unqueued {
		trace.Events = append(trace.Events, TraceEvent{At: e.CreatedAt, Event: TraceQueued})
	}
	attempts, err := t.tx.Attempts(e.MessageID)
	if err != nil {
		return err
	}
	last, at := 0, e.CreatedAt
	omitted := func(until int) {
		if n := until - last - 1; n > 0 {
			trace.Events = append(trace.Events, TraceEvent{At: at, Event: TraceOmitted, Count: n})
		}
	}
	for _, a := range attempts {
		omitted(a.Number)
		last, at = a.Number, a.At
		trace.Events = append(trace.Events, TraceEvent{
			At: a.At, Event: TraceAttempt, Attempt: a.Number, Relay: a.Relay, Status: a.Status, Code: a.Code, RemoteCode: a.RemoteCode,
			Prekey: a.Prekey, PeerPrekey: a.PrekeyIsPeer, PermitExpiresAt: a.PermitExpiresAt, NextAttemptAt: a.NextAttemptAt,
		})
	}
	omitted(e.Attempts + 1)
	custodians, err := custodiansOf(t.tx, e.MessageID)
	if err != nil {
		return err
	}
	for _, c := range custodians {
		trace.Events = append(trace.Events, TraceEvent{At: c.ConfirmedAt, Event: TraceCustody, Custodian: c})
	}
	if e.SettledAt != 0 && !unqueued {
		end := TraceEvent{At: e.SettledAt, Event: stateOf(e), Code: e.RemoteCode}
		if end.Event == StateAbandoned && (e.Reason == delivery.ReasonRevoked || e.Reason == delivery.ReasonRevokedByPeer) {
			end.Code = e.Reason
		}
		trace.Events = append(trace.Events, end)
	}
	if rejectedLocally(e) {
		trace.Events = append(trace.Events, TraceEvent{At: e.SettledAt, Event: e.Reason})
	}
	t.traces = append(t.traces, trace)
	return nil
}

// rejectedLocally reports whether an entry was rejected locally while awaiting
// approval, and so was never sent.
func rejectedLocally(e store.OutboxEntry) bool {
	return e.Reason == delivery.ReasonDenied || e.Reason == delivery.ReasonApprovalExpired || e.Reason == delivery.ReasonWithdrawn
}

// addAudits adds audit events, including those of packets that have no other
// record.
func (t *tracer) addAudits(id, from string) error {
	rows, err := t.tx.Audits(store.AuditFilter{MessageID: id, Peer: from})
	if err != nil {
		return err
	}
	for _, r := range rows {
		trace := t.of(r)
		if trace == nil {
			continue
		}
		if trace.lacksReceipt(r) {
			trace.Events = append(trace.Events, TraceEvent{At: r.At, Event: TraceReceiptGivenUp, Code: r.Code})
			continue
		}
		trace.Events = append(trace.Events, TraceEvent{At: r.At, Event: string(r.Event), Code: r.Code})
		if trace.Type == "" { // no message record, so derive the state from the audit log
			trace.State = stateAfter(trace.State, r.Event)
		}
	}
	return nil
}

// lacksReceipt reports whether r quarantined a packet only because its receipt
// failed. The audit log uses the same event for packets that were never
// decrypted, so this checks for an earlier received, withheld, rejected or
// duplicate event.
func (t *Trace) lacksReceipt(r store.Audit) bool {
	return r.Event == audit.MessageQuarantined && slices.ContainsFunc(t.Events, func(e TraceEvent) bool {
		switch e.Event {
		case TraceReceived, string(audit.MessageWithheld), string(audit.MessageRejected), string(audit.MessageDuplicate):
			return e.At <= r.At
		}
		return false
	})
}

// stateAfter derives the state of a packet without a message record from an
// audit event. A duplicate or an unsent receipt leaves the state unchanged.
func stateAfter(before string, e audit.Event) string {
	switch e {
	case audit.MessageWithheld, audit.MessageQuarantined:
		return StateQuarantined
	case audit.QuarantineDropped:
		return "dropped"
	case audit.MessageDropped, audit.MessageRejected, audit.MessageRetried:
	default:
		if before != "" {
			return before
		}
	}
	_, what, _ := strings.Cut(string(e), ".")
	return what
}

// of returns the trace that an audit row belongs to, or nil if the row should be
// skipped.
func (t *tracer) of(r store.Audit) *Trace {
	if slices.Contains(audit.Match("approval.*"), r.Event) || r.Event == audit.MessageGivenUp {
		return nil // reported by addOutgoing and addHandling
	}
	outgoing := r.Event == audit.ReceiptUnknownPrekey || r.Event == audit.MessageContradicted
	for _, trace := range t.traces {
		if trace.Outgoing == outgoing && trace.MessageID == r.MessageID && trace.Peer == r.Peer {
			return trace
		}
	}
	if outgoing {
		return nil
	}
	trace := &Trace{MessageID: r.MessageID, Peer: r.Peer}
	t.traces = append(t.traces, trace)
	return trace
}

func (t *tracer) finish(id string) (traces []Trace, err error) {
	for _, trace := range t.traces {
		if trace.MessageID != t.traces[0].MessageID {
			return nil, fault.New(fault.InvalidArgument, "%q matches several messages: give more characters of the ID", id)
		}
		if trace.PeerName, err = t.tx.NameFor(trace.Peer, trace.MessageID); err != nil {
			return nil, err
		}
		if trace.PostID, err = t.tx.PostIDOf(trace.Peer, trace.MessageID); err != nil {
			return nil, err
		}
		timed := trace.Events
		if trace.Type != "" { // the first event stays first, even if another clock dated it
			timed = timed[1:]
		}
		slices.SortStableFunc(timed, func(a, b TraceEvent) int { return cmp.Compare(a.At, b.At) })
		traces = append(traces, *trace)
	}
	if len(traces) == 0 {
		return nil, fault.New(fault.InvalidArgument, "no record of message %.80q: it was never queued or received, or it has been pruned", id)
	}
	return traces, nil
}
