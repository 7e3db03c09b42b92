package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Local reasons recorded in an outbox entry. They are not protocol codes, and peers
// never see them.
const (
	ReasonNoIdentity      = "identity_unusable"  // the message waits for a valid signing key
	ReasonBlocked         = "peer_blocked"       // the message waits until the owner unblocks the peer
	ReasonNoPermit        = "permit_missing"     // the message waits for a valid permit
	ReasonClock           = "clock_refused"      // the message waits: the peer's relay and ours refuse the local clock
	ReasonOverBudget      = "over_budget"        // the message awaits approval because the policy's budget is used up
	ReasonSecret          = "secret_found"       // the message awaits approval because it contains a secret
	ReasonDenied          = "denied_by_owner"    // rejected: the owner denied it
	ReasonApprovalExpired = "approval_expired"   // rejected: the owner did not decide in time
	ReasonWithdrawn       = "withdrawn_by_agent" // rejected: withdrawn before the owner decided
	ReasonRevoked         = "contact_revoked"    // abandoned: the owner revoked the contact
	ReasonRevokedByPeer   = "revoked_by_peer"    // abandoned: the peer revoked the contact
	ReasonArrivedLate     = "arrived_late"       // delivered: it had expired, so its profile retracts it
)

// checkSender checks two conditions that may have changed since the message was queued.
// The identity must be able to sign, and the peer must not be blocked, because its
// receipt would be dropped (05#blocks). If either check fails, the attempt fails and
// the message stays on its retry schedule, as it does without a permit
// (06#outbox-sender step 3).
func (n *Node) checkSender(ctx context.Context, a *attempt) error {
	if !n.id.State().Usable(a.now) {
		a.reason = ReasonNoIdentity
		return fault.New(fault.IdentityUnavailable, "this identity has no valid signing key")
	}
	return n.store.View(ctx, func(tx *store.Tx) error {
		row, _, err := tx.Contact(a.entry.Peer, a.now)
		if err == nil && row.State == string(admission.Blocked) {
			a.reason = ReasonBlocked
			err = fault.New(fault.NotPermitted, "you have blocked %s", a.entry.Peer)
		}
		return err
	})
}
