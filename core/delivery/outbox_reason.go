package delivery

// Local reasons recorded in an outbox entry. They are not protocol codes, and peers
// never see them.
const (
	ReasonNoIdentity      = "identity_unusable"  // the message waits for a valid signing key
	ReasonBlocked         = "peer_blocked"       // the message waits until the owner unblocks the peer
	ReasonNoPermit        = "permit_missing"     // the message waits for a valid permit
	ReasonClock           = "clock_refused"      // the message waits: the peer's relay and ours refuse the local clock
	ReasonRelayFull       = "relay_full"         // the message waits until the disk of the peer's relay has room
	ReasonOverBudget      = "over_budget"        // the message awaits approval because the policy's budget is used up
	ReasonSecret          = "secret_found"       // the message awaits approval because it contains a secret
	ReasonDenied          = "denied_by_owner"    // rejected: the owner denied it
	ReasonApprovalExpired = "approval_expired"   // rejected: the owner did not decide in time
	ReasonWithdrawn       = "withdrawn_by_agent" // rejected: withdrawn before the owner decided
	ReasonRevoked         = "contact_revoked"    // abandoned: the owner revoked the contact
	ReasonRevokedByPeer   = "revoked_by_peer"    // abandoned: the peer revoked the contact
	ReasonArrivedLate     = "arrived_late"       // delivered: it had expired, so its profile retracts it
)
