package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/diagnosis"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/sys/progress"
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
	// Out and In are for ace's own front ends: the decisions about the contact, with their advice.
	Out, In access.Decision
	// Cause is for ace's own front ends too. It says why messages do not reach the peer.
	Cause access.Cause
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
	// Finding, if not nil, is the finding of [Endpoint.Status] that causes this reason.
	Finding *Finding
}

// ReasonCode identifies the kind of a [Reason].
type ReasonCode string

// Reason codes. The comments name the [Reason] fields that each one sets.
const (
	WhyOwnKeyEnded       = ReasonCode(diagnosis.OwnKeyEnded)       // both directions: this identity has no valid signing key
	WhyBlocked           = ReasonCode(diagnosis.Blocked)           // both directions: the peer is blocked locally
	WhyKeysReplaced      = ReasonCode(diagnosis.KeysReplaced)      // both directions: a relay knows newer keys for this identity
	WhyClockRefused      = ReasonCode(diagnosis.ClockRefused)      // both directions: the relay refuses the local clock
	WhyLookupFailed      = ReasonCode(diagnosis.LookupFailed)      // the lookup failed with code Detail
	WhyNeverLookedUp     = ReasonCode(diagnosis.NeverLookedUp)     // no descriptor of the peer is stored
	WhyPeerKeyEnded      = ReasonCode(diagnosis.PeerKeyEnded)      // the peer has no valid signing key
	WhyDescriptorStale   = ReasonCode(diagnosis.DescriptorStale)   // the peer's descriptor must be fetched again
	WhyDescriptorDue     = ReasonCode(diagnosis.DescriptorDue)     // the peer may encrypt receipts to a prekey that was lost here
	WhyMoveUntold        = ReasonCode(diagnosis.MoveUntold)        // the peer has not been told of this identity's new relay
	WhyPermitHeld        = ReasonCode(diagnosis.PermitHeld)        // the peer's permit is valid until At
	WhyPermitMissing     = ReasonCode(diagnosis.PermitMissing)     // no permit from the peer is stored
	WhyPermitEnded       = ReasonCode(diagnosis.PermitEnded)       // the peer's permit expired at At
	WhyPermitAhead       = ReasonCode(diagnosis.PermitAhead)       // the peer's permit is dated At, in the future
	WhyPermitVoid        = ReasonCode(diagnosis.PermitVoid)        // the signing key of the permit's issuer was replaced, or has expired
	WhyReceiptsDropped   = ReasonCode(diagnosis.ReceiptsDropped)   // the peer is not a contact, so its receipts are dropped
	WhyRequestSent       = ReasonCode(diagnosis.RequestSent)       // a contact request is pending until At
	WhyRequestUnsent     = ReasonCode(diagnosis.RequestUnsent)     // no relay accepted the contact request
	WhyLogTooLong        = ReasonCode(diagnosis.LogTooLong)        // the local log (Count events) is too long to send to a stranger
	WhyCardOpen          = ReasonCode(diagnosis.CardOpen)          // the peer accepts contact requests
	WhyCardClosed        = ReasonCode(diagnosis.CardClosed)        // the peer does not accept contact requests
	WhyCardUnknown       = ReasonCode(diagnosis.CardUnknown)       // no card record is known
	WhyMessagesWaiting   = ReasonCode(diagnosis.MessagesWaiting)   // Count outgoing messages have no outcome yet
	WhyAttemptFailed     = ReasonCode(diagnosis.AttemptFailed)     // the last attempt failed with code Detail
	WhyPermitNewer       = ReasonCode(diagnosis.PermitNewer)       // the peer's permit arrived after that attempt, so a retry may succeed
	WhyThreadBusy        = ReasonCode(diagnosis.ThreadBusy)        // both directions: Thread awaits the receipt of an outgoing message
	WhyNotPublished      = ReasonCode(diagnosis.NotPublished)      // this identity has no usable descriptor at its relay
	WhyBlockUnconfirmed  = ReasonCode(diagnosis.BlockUnconfirmed)  // the relay has not confirmed a block or unblock
	WhyBlockSuperseded   = ReasonCode(diagnosis.BlockSuperseded)   // the relay holds a later decision
	WhyPermitIssued      = ReasonCode(diagnosis.PermitIssued)      // the admitted or pending peer has a permit valid until At
	WhyPermitDue         = ReasonCode(diagnosis.PermitDue)         // the peer has no valid permit from this identity
	WhyPermitOutstanding = ReasonCode(diagnosis.PermitOutstanding) // the peer is a stranger with a permit valid until At
	WhyRequestWaiting    = ReasonCode(diagnosis.RequestWaiting)    // the peer's contact request awaits a decision until At
	WhyOpenToRequests    = ReasonCode(diagnosis.OpenToRequests)    // the peer is a stranger and may request contact
	WhyClosedToStrangers = ReasonCode(diagnosis.ClosedToStrangers) // the peer is a stranger and may not request contact
	WhyRelayState        = ReasonCode(diagnosis.RelayState)        // Relay, of the receiving side, is in the state Detail; see [RelayStatus.State]
	WhyNeighbours        = ReasonCode(diagnosis.Neighbours)        // both directions: Count mesh neighbours may forward what no relay takes
	WhyReceiptRefused    = ReasonCode(diagnosis.ReceiptRefused)    // the peer's relay refused the last receipt
	WhyFilesRefused      = ReasonCode(diagnosis.FilesRefused)      // files were refused for a limit that still applies
	WhyBodyLimit         = ReasonCode(diagnosis.BodyLimit)         // a proxy at Relay refuses the parts of files as too large
	WhyPolicyAsks        = ReasonCode(diagnosis.PolicyAsks)        // Rule requires approval to send Types
	WhyPolicyDenies      = ReasonCode(diagnosis.PolicyDenies)      // Rule refuses to send Types, or quarantines them on arrival
	WhyPolicyUnclear     = ReasonCode(diagnosis.PolicyUnclear)     // the policy names an unknown peer and cannot be applied
)

// WhyOptions configures [Endpoint.Why].
type WhyOptions struct {
	Offline bool // contact no relay
}

// Why explains whether this endpoint and a peer can reach each other. Unless
// o.Offline is set, it looks up and pins the peer, and asks the identity's own
// relays as [Endpoint.Status] does. Failed requests are reasons, not errors.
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
	question := diagnosis.Question{Peer: aceID, Offline: o.Offline}
	if !o.Offline {
		question.LookupErr = e.lookupBriefly(ctx, aceID)
		if ctx.Err() != nil {
			return Why{}, ctx.Err()
		}
	}
	y, err := diagnosis.Why(ctx, e.diagnosed(), question, now)
	if err != nil {
		return Why{}, err
	}

	// Only the lookups of this call count. The cause of an earlier refusal may have ended unnoticed.
	peerIsMissing := errors.Is(question.LookupErr, fault.UnknownPeer) && y.Cause.Allows(access.PeerUnpublished)
	selfIsMissing := !o.Offline && y.Cause.Allows(access.OwnSuspended)
	return Why{
		ACEID: aceID, Name: y.Name, State: string(y.State), Out: y.Out, In: y.In, Cause: y.Cause,
		CanSend:    y.Out.Passes && diagnosis.Passes(y.Send) && !peerIsMissing && !selfIsMissing,
		CanReceive: y.In.Passes && diagnosis.Passes(y.Receive),
		Send:       publicReasons(y.Send), Receive: publicReasons(y.Receive),
	}, nil
}

// lookupBriefly gives up on a silent relay soon enough to leave time for the explanation.
func (e *Endpoint) lookupBriefly(ctx context.Context, aceID string) error {
	ctx, cancel := progress.WithTimeout(ctx, diagnosis.AskTimeout)
	defer cancel()
	_, err := e.Lookup(ctx, aceID)
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.RelayUnavailable, "the peer's relay does not respond")
	}
	return err
}

func publicReasons(reasons []diagnosis.Reason) (list []Reason) {
	for _, r := range reasons {
		public := Reason{Code: ReasonCode(r.Code), Stops: r.Stops, At: r.At, Count: r.Count, Detail: r.Detail, Thread: r.Thread, Rule: r.Rule, Relay: r.Relay, Types: r.Types}
		if r.Finding != nil {
			public.Finding = new(publicFinding(r.Finding))
		}
		list = append(list, public)
	}
	return list
}
