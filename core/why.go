package core

import (
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Why explains whether messages to and from a peer can be delivered. It reflects
// local knowledge only; the peer's own settings may still prevent delivery.
type Why struct {
	ACEID, Name string
	State       string // pending, admitted or blocked; "" for a stranger
	CanSend     bool   // nothing known prevents sending a message and getting its receipt
	CanReceive  bool   // nothing known prevents receiving the peer's messages
	Send        []Reason
	Receive     []Reason
}

// Reason is one fact that affects delivery. Code determines which other fields
// are set.
type Reason struct {
	Code   ReasonCode
	Stops  bool     // this reason prevents all delivery in its direction
	At     int64    // the relevant time, or 0
	Count  int      // number of messages or log events, or 0
	Detail string   // an error code, "" for none
	Thread string   // a thread ID, possibly chosen by the peer, or ""
	Rule   int      // policy rule number, starting at 1, or 0
	Relay  string   // a relay URL, possibly chosen by the peer, or ""
	Types  []string // message types that Rule applies to
}

// ReasonCode identifies the kind of a [Reason].
type ReasonCode string

// Reason codes. The comments name the [Reason] fields that each one sets.
const (
	WhyOwnKeyEnded       ReasonCode = "own_key_ended"       // both directions: this identity has no valid signing key
	WhyBlocked           ReasonCode = "blocked"             // both directions: the peer is blocked locally
	WhyLookupFailed      ReasonCode = "lookup_failed"       // the lookup failed with code Detail
	WhyNeverLookedUp     ReasonCode = "never_looked_up"     // no descriptor of the peer is stored
	WhyPeerKeyEnded      ReasonCode = "peer_key_ended"      // the peer has no valid signing key
	WhyDescriptorStale   ReasonCode = "descriptor_stale"    // the peer's descriptor must be fetched again
	WhyDescriptorDue     ReasonCode = "descriptor_due"      // the peer may encrypt receipts to a prekey that was lost here
	WhyMoveUntold        ReasonCode = "move_untold"         // the peer has not been told of this identity's new relay
	WhyPermitHeld        ReasonCode = "permit_held"         // the peer's permit is valid until At
	WhyPermitMissing     ReasonCode = "permit_missing"      // no permit from the peer is stored
	WhyPermitEnded       ReasonCode = "permit_ended"        // the peer's permit expired at At
	WhyPermitAhead       ReasonCode = "permit_ahead"        // the peer's permit is dated At, in the future
	WhyPermitVoid        ReasonCode = "permit_void"         // the permit's issuer has replaced its signing key
	WhyReceiptsDropped   ReasonCode = "receipts_dropped"    // the peer is not a contact, so its receipts are dropped
	WhyRequestSent       ReasonCode = "request_sent"        // a contact request is pending until At
	WhyRequestUnsent     ReasonCode = "request_unsent"      // no relay accepted the contact request
	WhyLogTooLong        ReasonCode = "log_too_long"        // the local log (Count events) is too long to send to a stranger
	WhyCardOpen          ReasonCode = "card_open"           // the peer accepts contact requests
	WhyCardClosed        ReasonCode = "card_closed"         // the peer does not accept contact requests
	WhyCardUnknown       ReasonCode = "card_unknown"        // no card record is known
	WhyMessagesWaiting   ReasonCode = "messages_waiting"    // Count outgoing messages have no outcome yet
	WhyAttemptFailed     ReasonCode = "attempt_failed"      // the last attempt failed with code Detail
	WhyThreadBusy        ReasonCode = "thread_busy"         // both directions: Thread awaits the receipt of an outgoing message
	WhyNotPublished      ReasonCode = "not_published"       // this identity has no usable descriptor at its relay
	WhyBlockUnconfirmed  ReasonCode = "block_unconfirmed"   // the relay has not confirmed a block or unblock
	WhyBlockSuperseded   ReasonCode = "block_superseded"    // the relay holds a later decision
	WhyPermitIssued      ReasonCode = "permit_issued"       // the admitted or pending peer has a permit valid until At
	WhyPermitDue         ReasonCode = "permit_due"          // the peer has no valid permit from this identity
	WhyPermitOutstanding ReasonCode = "permit_outstanding"  // the peer is a stranger with a permit valid until At
	WhyRequestWaiting    ReasonCode = "request_waiting"     // the peer's contact request awaits a decision until At
	WhyOpenToRequests    ReasonCode = "open_to_requests"    // the peer is a stranger and may request contact
	WhyClosedToStrangers ReasonCode = "closed_to_strangers" // the peer is a stranger and may not request contact
	WhyRelayState        ReasonCode = "relay_state"         // Relay, one of several of the receiving side, is in the state Detail; see [RelayStatus.State]
	WhyPolicyAsks        ReasonCode = "policy_asks"         // Rule requires approval to send Types
	WhyPolicyDenies      ReasonCode = "policy_denies"       // Rule refuses to send Types, or quarantines them on arrival
	WhyPolicyUnclear     ReasonCode = "policy_unclear"      // the policy names an unknown peer and cannot be applied
)

// WhyOptions configures [Endpoint.Why].
type WhyOptions struct {
	Offline bool // do not look the peer up
}

// Why explains whether this endpoint and a peer can reach each other. Unless
// o.Offline is set, it first looks up and pins the peer. A failed lookup is
// reported as a reason, not as an error.
//
// Codes: invalid_argument, storage_failed.
func (e *Endpoint) Why(ctx context.Context, aceID string, o WhyOptions) (Why, error) {
	now, err := e.now()
	if err != nil {
		return Why{}, err
	}
	if !wire.IsACEID(aceID) || aceID == e.ACEID() {
		return Why{}, fault.New(fault.InvalidArgument, "%.80q is not the ACE ID of another agent", aceID)
	}
	f := facts{endpoint: e, now: now}
	if !o.Offline {
		_, f.lookup = e.Lookup(ctx, aceID)
		if ctx.Err() != nil {
			return Why{}, ctx.Err()
		}
	}
	if f.Standing, err = e.node.Standing(ctx, aceID, now); err != nil {
		return Why{}, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error { return f.read(tx, aceID) })
	if err != nil {
		return Why{}, err
	}
	if e.node.Linked(ctx, aceID) { // a direct link needs no relay and carries the descriptor
		f.published = true
	} else if !o.Offline {
		f.askRelays(ctx)
	}
	y := Why{ACEID: aceID, Name: f.name, State: string(f.State), Send: append(f.send(), relayReasons(f.peerRelays)...), Receive: append(f.receive(), relayReasons(f.ownRelays)...)}
	y.CanSend, y.CanReceive = passes(y.Send), passes(y.Receive)
	return y, nil
}

func passes(reasons []Reason) bool {
	for _, r := range reasons {
		if r.Stops {
			return false
		}
	}
	return true
}

// facts holds the inputs from which reasons are derived.
type facts struct {
	delivery.Standing
	endpoint  *Endpoint
	now       int64
	lookup    error // error from looking up the peer
	name      string
	card      *descriptor.CardBundle // the peer's card, or nil
	lost      bool                   // the peer may encrypt to a prekey that was lost here
	moved     bool                   // lost is set because this identity has moved to another relay
	block     store.Block
	request   store.Request
	published bool // this identity's descriptor is published
	open      bool // this identity's card record is open
	waiting   int
	failed    string   // code of the last attempt of a waiting message
	busy      []string // thread IDs (08#sender-state-and-busy-threads)
	out, in   []Reason // policy reasons

	overlap               bool // the move kept a relay that the peer knows
	blockLackedBy         []string
	ownRelays, peerRelays []presence.RelayStatus
}

func (f *facts) read(tx *store.Tx, id string) (err error) {
	if f.name, err = tx.Name(id); err != nil {
		return err
	}
	if f.lost, err = tx.PrekeyLost(id, f.now); err != nil {
		return err
	}
	if f.block, _, err = tx.Block(id); err != nil {
		return err
	}
	if err := f.readRelays(tx, id); err != nil {
		return err
	}
	if f.request, _, err = tx.Request(id, f.now-wire.ContactRequestTTLSeconds); err != nil {
		return err
	}
	card, ok, err := tx.Card(id)
	if err != nil {
		return err
	}
	if ok && card.Raw != nil {
		if f.card, err = descriptor.DecodeStoredCard(card.Raw); err != nil {
			return err
		}
	}
	if err := f.readOwn(tx); err != nil {
		return err
	}
	if f.out, err = f.policyReasons(tx, policy.Out, id); err != nil {
		return err
	}
	if f.in, err = f.policyReasons(tx, policy.In, id); err != nil {
		return err
	}
	return f.readOutbox(tx, id)
}

func (f *facts) readOwn(tx *store.Tx) error {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil {
		return err
	}
	if ok {
		agent, err := descriptor.DecodeStored(own.Raw)
		if err != nil {
			return err
		}
		f.published = f.endpoint.presence.IsCurrent(own.Relay) && agent.Usable(f.now, f.endpoint.config.Identity.State())
	}
	own, ok, err = tx.Own(store.OwnCard)
	if err != nil || !ok {
		return err
	}
	card, err := descriptor.DecodeStoredCard(own.Raw)
	f.open = err == nil && card.Contact == admission.Open
	return err
}

func (f *facts) readOutbox(tx *store.Tx, id string) (err error) {
	if f.waiting, f.failed, err = waitingFor(tx, id); err != nil || f.waiting == 0 {
		return err
	}
	return f.readBusy(tx, id)
}

// waitingFor counts the messages to a peer that have no outcome. Among those that were
// attempted, it takes the one due last and returns the error code of its last attempt.
func waitingFor(tx *store.Tx, id string) (n int, failed string, err error) {
	pending, err := tx.OutboxPending(math.MaxInt64)
	last := int64(-1)
	for _, entry := range pending {
		if entry.Peer != id {
			continue
		}
		n++
		if (entry.Attempts > 0 || entry.LastError != "") && entry.NextAttemptAt > last {
			last, failed = entry.NextAttemptAt, entry.LastError
		}
	}
	return n, failed, err
}

// readBusy collects the threads with a peer that are busy because of a pending message.
func (f *facts) readBusy(tx *store.Tx, id string) error {
	pending, err := tx.OutboxPending(math.MaxInt64)
	if err != nil {
		return err
	}
	for _, entry := range pending {
		if entry.Peer != id || entry.ThreadID == "" || slices.Contains(f.busy, entry.ThreadID) {
			continue
		}
		own, err := f.endpoint.node.PendingOn(tx, id, entry.ThreadID, f.now)
		if err != nil {
			return err
		}
		if own != "" {
			f.busy = append(f.busy, entry.ThreadID)
		}
	}
	return nil
}

func (f *facts) busyReasons() (reasons []Reason) {
	for _, id := range f.busy {
		reasons = append(reasons, Reason{Code: WhyThreadBusy, Thread: id})
	}
	return reasons
}

func (f *facts) send() (reasons []Reason) {
	add := func(r Reason) { reasons = append(reasons, r) }
	if !f.endpoint.config.Identity.State().Usable(f.now) {
		add(Reason{Code: WhyOwnKeyEnded, Stops: true})
	}
	if f.State == admission.Blocked {
		add(Reason{Code: WhyBlocked, Stops: true})
	}
	if f.lookup != nil {
		add(Reason{Code: WhyLookupFailed, Detail: string(fault.CodeOf(f.lookup))})
	}
	switch {
	case !f.Described:
		add(Reason{Code: WhyNeverLookedUp, Stops: true})
	case !f.PinUsable:
		add(Reason{Code: WhyPeerKeyEnded, Stops: true})
	case !f.Usable:
		// No attempt can succeed without a fresh descriptor (06#outbox-sender step 1),
		// so this stops delivery if the lookup has just failed.
		add(Reason{Code: WhyDescriptorStale, Stops: f.lookup != nil})
	}
	reasons = append(reasons, f.out...)
	reasons = append(reasons, f.sendPermit()...)
	if f.lost && !f.moved {
		add(Reason{Code: WhyDescriptorDue})
	}
	if f.waiting > 0 {
		add(Reason{Code: WhyMessagesWaiting, Count: f.waiting})
	}
	if f.failed != "" {
		add(Reason{Code: WhyAttemptFailed, Detail: f.failed})
	}
	return append(reasons, f.busyReasons()...)
}

// sendPermit describes the permit needed to send or, if there is none, how to
// get one.
func (f *facts) sendPermit() (reasons []Reason) {
	r, held := permitReason(f.Held, f.now)
	if held {
		reasons = []Reason{{Code: WhyPermitHeld, At: r.At}}
		if f.State == admission.Stranger {
			reasons = append(reasons, Reason{Code: WhyReceiptsDropped, Stops: true})
		}
		return reasons
	}
	reasons = append(reasons, r)
	switch {
	case f.State == admission.Blocked:
	case f.State == admission.Pending && f.Issued.IssuedAt < f.ExpiresAt-wire.OfflineWindowSeconds:
		// The permit in a request is recorded as issued only when a relay accepts it.
		reasons = append(reasons, Reason{Code: WhyRequestUnsent})
	case f.State == admission.Pending:
		reasons = append(reasons, Reason{Code: WhyRequestSent, At: f.ExpiresAt})
	case f.card == nil:
		reasons = append(reasons, Reason{Code: WhyCardUnknown})
	case f.card.Contact == admission.Open:
		reasons = append(reasons, Reason{Code: WhyCardOpen})
	default:
		reasons = append(reasons, Reason{Code: WhyCardClosed})
	}
	if n := len(f.endpoint.config.Identity.State().Events()); n > wire.MaxStrangerKELEvents && f.State != admission.Blocked {
		reasons = append(reasons, Reason{Code: WhyLogTooLong, Count: n})
	}
	return reasons
}

// permitReason reports whether a permit is valid and, if it is not, why.
func permitReason(p delivery.PermitStanding, now int64) (r Reason, valid bool) {
	switch {
	case p.Valid:
		return Reason{At: p.ExpiresAt}, true
	case p.ExpiresAt == 0:
		return Reason{Code: WhyPermitMissing, Stops: true}, false
	case p.ExpiresAt <= now:
		return Reason{Code: WhyPermitEnded, Stops: true, At: p.ExpiresAt}, false
	case p.IssuedAt > now+wire.TimestampWindowSeconds:
		return Reason{Code: WhyPermitAhead, Stops: true, At: p.IssuedAt}, false
	}
	return Reason{Code: WhyPermitVoid, Stops: true}, false
}

func (f *facts) receive() (reasons []Reason) {
	add := func(r Reason) { reasons = append(reasons, r) }
	if !f.endpoint.config.Identity.State().Usable(f.now) {
		add(Reason{Code: WhyOwnKeyEnded, Stops: true})
	}
	if !f.published {
		add(Reason{Code: WhyNotPublished, Stops: true})
	}
	if f.lost && f.moved {
		add(Reason{Code: WhyMoveUntold, Stops: !f.overlap})
	}
	if f.block.Revision > 0 && len(f.blockLackedBy) > 0 {
		// Until the relay learns of an unblock, it keeps enforcing the block.
		add(Reason{Code: WhyBlockUnconfirmed, Stops: !f.block.Blocked && len(f.blockLackedBy) >= len(f.ownRelays)})
	}
	if f.block.Superseded {
		add(Reason{Code: WhyBlockSuperseded})
	}
	reasons = append(reasons, f.in...)
	reasons = append(reasons, f.receiveState())
	if f.request.Peer != "" {
		add(Reason{Code: WhyRequestWaiting, At: f.request.ReceivedAt + wire.ContactRequestTTLSeconds})
	}
	return append(reasons, f.busyReasons()...)
}

func (f *facts) receiveState() Reason {
	_, valid := permitReason(f.Issued, f.now)
	switch {
	case f.State == admission.Blocked:
		return Reason{Code: WhyBlocked, Stops: true}
	case f.State != admission.Stranger && valid:
		return Reason{Code: WhyPermitIssued, At: f.Issued.ExpiresAt}
	case f.State != admission.Stranger:
		return Reason{Code: WhyPermitDue, Stops: true}
	case valid:
		return Reason{Code: WhyPermitOutstanding, At: f.Issued.ExpiresAt}
	case f.open:
		return Reason{Code: WhyOpenToRequests, Stops: true}
	}
	return Reason{Code: WhyClosedToStrangers, Stops: true}
}
