// Package access decides whether a message may pass between an identity and a peer, why it
// may not, and what would change that. [Decide] is the only place that does so. Package
// delivery collects the [Facts] and enforces the result when it queues, attempts and receives
// a message. ace send, why, status, the TUI and the MCP tools show the same result.
//
// The owner's policy is separate, because it judges a message and not a contact.
//
// # Adding a reason
//
// A reason of the protocol is a constant here, a case in [Decide] and an entry in the table
// of advice. The test of the advice in internal/cli/peercmd fails until it has a row for it.
//
// A feature adds a reason without changing this package. It sets feature.Hooks.Obstacle and
// returns a feature.Obstacle with its own reason and advice:
//
//   - With Refuses, a new message is not queued, and a received one is rejected with a signed
//     not_permitted receipt. Control messages and messages that are already queued still pass.
//   - With Waits, a message may be queued before the peer's permit has arrived.
//   - With neither, the obstacle only replaces the general advice for a missing contact.
//
// No feature overrides a block. After a revocation, none can make a message wait.
package access

import (
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// Reason says what is in the way of a message. Features add their own values.
type Reason string

// The reasons. Each applies to both directions, unless its comment names one.
const (
	OwnKeyEnded      Reason = "own_key_ended"     // this identity has no valid signing key
	Blocked          Reason = "blocked"           // the owner has blocked the peer
	Revoked          Reason = "revoked"           // the owner has ended the contact
	RequestWaiting   Reason = "request_waiting"   // the peer's request awaits the owner's decision
	ClockBehind      Reason = "clock_behind"      // a permit is dated in the future
	NoContact        Reason = "no_contact"        // out: the peer is a stranger who may accept a request
	PeerClosed       Reason = "peer_closed"       // out: the peer is a stranger who accepts no request
	LogTooLong       Reason = "log_too_long"      // out: strangers drop the requests of this identity
	RequestUnsent    Reason = "request_unsent"    // no relay has accepted the contact request
	RequestSent      Reason = "request_sent"      // the contact request has no answer yet
	InvitationUnused Reason = "invitation_unused" // out: the peer is admitted, but has never issued a permit
	Lapsed           Reason = "lapsed"            // neither permit is valid any more, and upkeep replaces both
	RenewalDue       Reason = "renewal_due"       // out: only the peer's permit is no longer valid
	PeerKeyEnded     Reason = "peer_key_ended"    // out: the last known signing key of the peer has expired
	GivenUp          Reason = "given_up"          // out: upkeep no longer tries to replace the peer's permit
	ReceiptsDropped  Reason = "receipts_dropped"  // out: the message arrives, but a stranger's receipt does not
	Rejected         Reason = "rejected"          // out: the peer rejected the last message with not_permitted
	PeerAway         Reason = "peer_away"         // out: no relay has a usable descriptor of the peer
	PeerUnknown      Reason = "peer_unknown"      // out: no relay that this identity asks knows the peer
	PermitDue        Reason = "permit_due"        // in: the peer needs a permit, and a request can carry it
	InvitationDue    Reason = "invitation_due"    // only an invitation can give the peer a permit
	OpenToRequests   Reason = "open_to_requests"  // in: the peer is a stranger who may request contact
)

// Permit is the condition of the newest permit in one direction.
type Permit int

// The conditions of a permit.
const (
	PermitMissing Permit = iota
	PermitValid
	PermitExpired
	PermitAhead // it is dated in the future
	PermitVoid  // its issuer's signing key was replaced, or has expired
)

// InvalidPermit returns the condition of a stored permit that does not verify at now.
// expiresAt is 0 if no permit is stored.
func InvalidPermit(issuedAt, expiresAt, now int64) Permit {
	switch {
	case expiresAt == 0:
		return PermitMissing
	case expiresAt <= now:
		return PermitExpired
	case issuedAt > now+wire.TimestampWindowSeconds:
		return PermitAhead
	}
	return PermitVoid
}

// Stage is the point in a message's life that a decision is for.
type Stage int

// The stages. The first two are outgoing.
const (
	Queue   Stage = iota // a new message to the peer
	Attempt              // a message in the outbox
	Expect               // a message that the peer may write
	Receive              // a packet that has arrived, so its permit no longer matters
)

// Facts is what [Decide] needs to know.
type Facts struct {
	Stage        Stage
	Peer         string // the ACE ID
	State        admission.State
	KeyEnded     bool   // this identity has no valid signing key
	Held         Permit // the peer's permit for this identity
	Issued       Permit // this identity's permit for the peer
	PeerAway     bool   // a lookup has just found no usable descriptor
	Described    bool   // a descriptor of the peer is stored
	Usable       bool   // packets may be encrypted to that descriptor
	PeerKeyEnded bool   // the last known signing key of the peer has expired
	Rejected     bool   // the peer has rejected a message with not_permitted, and accepted none since
	Feature      Obstacle

	// The other facts matter only while the contact is incomplete.

	Revoked        bool // the owner has revoked the contact at some time
	RequestWaiting bool // the peer's request is held
	RequestUnsent  bool // no relay has accepted this identity's pending request
	PeerOpen       bool // the peer is known to have an open card
	PeerClosed     bool // the peer is known to have a closed card or none
	Open           bool // this identity accepts requests from strangers
	LogTooLong     bool // strangers drop this identity's requests
	GivenUp        bool // the attempts to resume a lapsed contact have ended
	Reconnect      bool // the owner lets messages wait for a lapsed contact
}

// Obstacle is a feature's reason; feature.Obstacle documents it. The zero value is no obstacle.
type Obstacle struct {
	Reason  string
	Advice  advice.Advice
	Refuses bool
	Waits   bool
}

// Decision is the result of [Decide].
type Decision struct {
	Facts
	// Reason is "" if nothing is in the way. A message can pass despite [ReceiptsDropped],
	// [RequestSent] or a feature's reason.
	Reason Reason
	// Passes reports whether a message can go now.
	Passes bool
	// Queues reports whether the outbox accepts a new message, which then waits unless it passes.
	Queues bool
}

// Decide returns the decision for one peer and stage. If several things are in the way, the
// reason is the one to deal with first.
func Decide(f Facts) Decision {
	if f.State == admission.Blocked || f.Feature.Waits && f.isRevoked() {
		f.Feature = Obstacle{}
	}
	d := Decision{Facts: f}
	if f.Stage == Expect || f.Stage == Receive {
		d.Reason = f.incoming()
		d.Passes = d.Reason == "" || d.Reason == RequestSent // the request carries a permit
		return d
	}
	// 06#outbox-sender queues nothing without a permit. We do if one is on its way.
	permitted := f.Held == PermitValid && !f.Feature.Refuses
	d.Queues = permitted || !f.Feature.Refuses && (f.Feature.Waits || f.Reconnect && f.resumes())
	d.Passes = permitted && !f.KeyEnded && !f.PeerAway && f.State != admission.Blocked
	d.Reason = f.outgoing()
	if d.Reason == "" && f.Rejected { // it queues, because only a new message shows a change
		d.Reason, d.Passes = Rejected, false
	}
	return d
}

func (f Facts) isRevoked() bool { return f.Revoked && f.State == admission.Stranger }

func (f Facts) hasLapsed() bool {
	return f.State == admission.Admitted && (f.Held == PermitExpired || f.Held == PermitVoid)
}

func (f Facts) resumes() bool { return f.hasLapsed() && !f.GivenUp }

// lacksPeerKey reports whether a contact must renew its signing key. After a whole permit's
// lifetime without news, only a failed lookup says that it has not done so.
func (f Facts) lacksPeerKey() bool {
	return f.PeerKeyEnded && f.resumes() && (f.Held == PermitVoid || f.PeerAway)
}

func (f Facts) outgoing() Reason {
	switch {
	case f.KeyEnded && (f.Held != PermitAhead || f.Stage == Attempt): // a slow clock invalidates the key too
		return OwnKeyEnded
	case f.State == admission.Blocked: // its receipts would be dropped (05#blocks)
		return Blocked
	case f.Feature.Refuses:
		return Reason(f.Feature.Reason)
	case f.Held == PermitValid && f.PeerAway:
		return PeerAway
	case f.Held == PermitValid && f.State != admission.Stranger:
		return ""
	case f.Held == PermitAhead:
		return ClockBehind
	case f.lacksPeerKey():
		return PeerKeyEnded
	case f.Feature.Reason != "":
		return Reason(f.Feature.Reason)
	case f.Held == PermitValid:
		return ReceiptsDropped
	case f.isRevoked():
		return Revoked
	case f.RequestWaiting:
		return RequestWaiting
	case f.resumes() && f.Issued == PermitValid:
		return RenewalDue
	case f.resumes():
		return Lapsed
	case f.hasLapsed():
		return GivenUp
	case f.State == admission.Admitted && f.Issued == PermitValid:
		return InvitationUnused
	case f.State == admission.Admitted:
		return InvitationDue
	case f.PeerAway && f.Described:
		return PeerAway
	case f.PeerAway:
		return PeerUnknown
	case f.LogTooLong:
		return LogTooLong
	case f.State == admission.Pending && !f.RequestUnsent:
		return RequestSent
	case f.State == admission.Pending:
		return RequestUnsent
	case f.PeerClosed:
		return PeerClosed
	}
	return NoContact
}

func (f Facts) incoming() Reason {
	verdict := admission.Receive(f.State)
	switch {
	case f.KeyEnded && f.Issued != PermitAhead:
		return OwnKeyEnded
	case verdict == admission.Drop:
		return Blocked
	case f.Feature.Refuses:
		return Reason(f.Feature.Reason)
	case f.Stage == Receive && verdict == admission.Authenticate:
		return ""
	case f.Issued == PermitValid && f.State == admission.Pending && f.Held != PermitValid:
		return RequestSent
	case f.Issued == PermitValid: // it also readmits a stranger (05#admission-recovery)
		return ""
	case f.Issued == PermitAhead:
		return ClockBehind
	case f.Feature.Reason != "":
		return Reason(f.Feature.Reason)
	case f.isRevoked():
		return Revoked
	case f.RequestWaiting:
		return RequestWaiting
	case f.State == admission.Stranger && f.Open:
		return OpenToRequests
	case f.State == admission.Stranger:
		return InvitationDue
	case f.State == admission.Pending && (f.Held == PermitValid || f.PeerOpen):
		return RequestUnsent
	case f.Held == PermitValid || f.PeerOpen:
		return PermitDue
	case f.resumes():
		return Lapsed
	}
	return InvitationDue
}

// EndedByOwner reports whether the owner has blocked the peer, has ended the contact and not
// asked for it since, or uses a feature that refuses the peer.
func (d Decision) EndedByOwner() bool {
	return d.State == admission.Blocked || d.isRevoked() || d.Feature.Refuses
}

// MayRequest reports whether a contact request, which also renews the permits, may reach the peer.
func (d Decision) MayRequest() bool { return d.Held == PermitValid || !d.PeerClosed }

// ErrClockBehind means that an object is dated ahead of the local clock.
var ErrClockBehind = errors.New("the clock of this machine is behind")

// Refusal is the cause of [Decision.Err].
type Refusal struct{ Decision }

func (r *Refusal) Error() string {
	switch {
	case r.Reason == OwnKeyEnded && r.Stage == Attempt:
		return "this identity has no valid signing key"
	case r.Reason == Blocked:
		return "you have blocked " + r.Peer
	case r.Reason == ClockBehind:
		return fmt.Sprintf("%v: the delivery permit from %s is dated ahead of it", ErrClockBehind, r.Peer)
	case r.Feature.Refuses:
		return fmt.Sprintf("the contact with %s has ended", r.Peer)
	}
	return "you have no valid delivery permit from " + r.Peer
}

// Is makes the refusal for [ClockBehind] match [ErrClockBehind].
func (r *Refusal) Is(target error) bool { return target == ErrClockBehind && r.Reason == ClockBehind }

// Err returns the error for a message that the decision stops. It wraps a [*Refusal].
// Codes: identity_unavailable for an attempt without a signing key, and otherwise not_permitted.
func (d Decision) Err() error {
	if d.Reason == OwnKeyEnded && d.Stage == Attempt { // queuing needs no signature
		return fault.Wrap(fault.IdentityUnavailable, &Refusal{d})
	}
	return fault.Wrap(fault.NotPermitted, &Refusal{d})
}
