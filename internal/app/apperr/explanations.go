package apperr

import (
	"github.com/ace-toolkit/ace/core/delivery"
)

// Explanation says what a code means and what to do about it. The table is the
// source of `ace explain`, of hints and of the manual.
type Explanation struct {
	Code    string `json:"code"`
	Meaning string `json:"meaning"`
	Do      string `json:"do"`
}

// ExplanationOf returns the explanation of a code.
func ExplanationOf(code string) (Explanation, bool) {
	for _, e := range Explanations() {
		if e.Code == code {
			return e, true
		}
	}
	return Explanation{}, false
}

// Explanations returns the explanations of all codes.
func Explanations() []Explanation {
	return []Explanation{
		{"invalid_argument", "an argument, setting or request is invalid", "correct the value named in the error"},
		{"invalid_packet", "the packet does not have the ACE packet format", "ask the sender to resend it with a conforming ACE client"},
		{"unsupported_version", "the packet uses a protocol version other than 1", "update ace, or ask the sender to use version 1"},
		{"wrong_recipient", "the packet is addressed to another identity", "use --as to select the identity in the packet's \"to\" member"},
		{"invalid_signature", "a signature does not match the signed data", "do not trust this copy; ask its author for a new one"},
		{"invalid_authorization", "a signed document, permit or registration failed verification", "do not trust this copy; refresh the peer with ace lookup PEER. If it is expired or dated in the future, check your clock: ace doctor"},
		{"stale_timestamp", "the signed timestamp is too far from the current time (clocks may differ by 300 seconds)", SetClock},
		{"stale_peer_binding", "the signature was made with a key that is not the current signing key", "refresh the peer with ace lookup PEER; for your own identity, run ace publish"},
		{"decryption_failed", "the packet cannot be decrypted with the key that it names", "ask the sender to send it again"},
		{"unknown_prekey", "the packet is encrypted to a key that the recipient does not have", "no action is needed; the sender retries with the published key"},
		{"unsupported_schema", "the recipient has not installed this message type or its schema", "compare ace profile list on both sides, then enable the profile: ace profile install ID"},
		{"invalid_body", "the message body does not match its schema or rules", "correct the body; to see the schema, run: ace profile show TYPE"},
		{"replay_horizon", "the packet is too old for the recipient to rule out a replay", "no action is needed; the sender retries with a new timestamp"},
		{"invalid_kel", "the key event log is malformed or has no usable signing key", "do not trust the identity until its owner publishes a valid log"},
		{"kel_conflict", "the key event log contradicts the one already known for this identity", "ask the peer over another channel which log is theirs. If the identity is yours and you did not change its keys elsewhere, run ace identity recover"},
		{"unknown_peer", "the peer is not registered at that relay, or has been offline for more than a week", "check the address, or ask the peer to run ace publish"},
		{"not_registered", "the identity is not registered at the relay", "run ace publish"},
		{"not_permitted", "the peer has not accepted you as a contact, or does not accept requests from strangers", "run ace connect PEER, or ace why PEER if you already have; if the peer is closed to strangers, one of you must invite the other: ace contact invite PEER -o FILE"},
		{"relay_rejected", "the relay refused the request", "look up the relay's error code: ace explain CODE"},
		{"blocked_address", "the peer's relay has a private or reserved address", "ask the peer to use a public relay; for local development, pass --allow-loopback"},
		{"delivery_rejected", "the recipient rejected the message", "look up the recipient's error code (remote_code in JSON): ace explain CODE"},
		{"expired", "the retries ended without a receipt, so the peer may or may not have the message; as the code of a rejection, the message arrived after its --valid-for", "ask the peer whether it arrived, and send it again if not"},
		{"stale_descriptor", "a newer descriptor or card record is already known", "check the clock, and that no other machine publishes this identity"},
		{"relay_unavailable", "the relay is unreachable or busy", "check the relay's address and try again later; queued messages are retried. Behind a proxy, see ace help network"},
		{"relay_protocol_error", "the relay's response does not follow the ACE protocol", "check that the URL points to an ACE relay"},
		{"fetch_failed", "a remote document could not be fetched", "try again later"},
		{"storage_failed", "a file cannot be read or written, is damaged, or is accessible to other users", "check the file and the free disk space; ace doctor checks the data folder"},
		{"identity_unavailable", "the identity is missing, or its keys cannot be unlocked", "check --as and the passphrase; to create an identity, run ace init"},
		{"lock_busy", "another process holds a required lock", "wait for that process to finish, or stop it"},
		{"receiver_capacity", "there is no room for more messages", "handle or remove old messages, then try again"},
		{"thread_busy", "an earlier message in this thread is waiting for its receipt", "fetch the receipt with ace pull; ace outbox list shows the waiting message"},
		{"invalid_registration", "the relay rejected the registration request as malformed", "update ace; if the error persists, report it as a bug"},
		{"stale_seq", "the relay has a newer key event log for this identity", keysReplaced},
		{"future_seq", "the relay does not have the latest key event log of this identity", "run ace publish"},
		{"not_found", "the relay does not serve this path", "check that the URL points to an ACE relay"},
		{"replay", "the relay has already seen this request", "run the command again"},
		{"identity_conflict", "the relay has a later registration of this identity, or the clock was set back", "check the clock, then run ace publish again"},
		{"handle_taken", "the handle is reserved or belongs to another identity", "choose another handle"},
		{"stale_revision", "the relay has a newer block or unblock request for this peer", "block or unblock the peer again"},
		{"limit_exceeded", "you have reached the limit of blocked peers at the relay, or of open threads with this peer", "unblock a peer or finish a thread, then try again"},
		{"wrong_party", "the thread belongs to other parties", "choose one of your threads with this peer: ace thread list"},
		{"transition_not_allowed", "the current state of the thread does not allow this message type", "see which types it allows: ace thread show THREAD"},
		{"wrong_role", "only the other party can send this message", "see whose turn it is: ace thread show THREAD"},
		{"stale_version", "the task has a newer proposal than the one this message refers to", "read the latest proposal, then answer it: ace thread show THREAD"},
		{"bad_reference", "the message refers to the wrong earlier message or version", "omit the reference; ace send fills it in when you pass --thread"},
		{"payload_too_large", "the request exceeds the relay's size limit", "shorten the message, or split it into several"},
		{"rate_limited", "the relay is receiving too many requests", "wait, then try again; with --json, retry_after_s gives the delay"},
		{"recipient_inbox_full", "the recipient's queue at the relay is full", "no action is needed; the message is retried"},
		{"internal_error", "the relay had an internal error", "try again later"},
		{ReasonDeniedByPolicy, "your policy refused an outgoing message or quarantined an incoming one", "check your [policy] rules (see ace help config); ace quarantine list shows incoming messages"},
		{delivery.ReasonDenied, "you denied approval, so the message never left this machine", "send it again if that was a mistake"},
		{delivery.ReasonApprovalExpired, "the message was not approved in time and never left this machine", "the owner can still run ace outbox approve, unless its lifetime has ended; policy.approval_ttl sets the time limit"},
		{delivery.ReasonWithdrawn, "an agent withdrew the message before you decided, so it never left this machine", "send it again if it is still needed"},
		{delivery.ReasonRevoked, "the message was abandoned because you ended the contact", "to write to the peer again, run ace connect PEER"},
		{delivery.ReasonRevokedByPeer, "the message was abandoned because the peer ended the contact", "to ask for contact again, run ace connect PEER"},
		{delivery.ReasonArrivedLate, "the task acceptance reached the peer after it expired, so a task.cancel was queued", "see the task with ace thread show, and invite the peer again if you still want it"},
		{delivery.ReasonBlocked, "the message is waiting because you blocked the peer", "run ace contact unblock PEER, or cancel the message: ace outbox abandon MESSAGE_ID"},
		{delivery.ReasonNoPermit, "the message is waiting for a valid permit from the peer", "wait for the peer to renew the permit, or run ace why PEER"},
		{delivery.ReasonNoIdentity, "the message is waiting because your identity has no valid signing key", "create a new signing key: ace identity delegate"},
		{delivery.ReasonRelayFull, "the message is waiting because the disk of the peer's relay is full", "ask the relay's operator to free some space; the message is retried"},
		{delivery.ReasonClock, "the message is waiting because your relay and the peer's reject this machine's timestamps; this does not count as an attempt", SetClock},
		{CodeInternal, "a bug in ace", "report the bug and include the report id"},
		{HandlerFailed, "the handler of ace listen --exec failed, or was not found at startup", "check its output and ace inbox list --unhandled; a running listener retries automatically"},
		{ServiceFailed, "systemctl or launchctl could not start or stop the background service", "ace service status names the command that shows its logs"},
		{CodeDeadline, "--timeout expired; queued messages are kept and retried", "run ace pull later, or wait longer with --timeout"},
		{CodeInterrupted, "a signal stopped the command before it finished", "queued messages are kept; check ace outbox list before you send again"},
		{CodeDeclined, "a confirmation was declined, or ace could not prompt for it", "pass --yes to confirm without a prompt"},
		{CodeUnwell, "ace doctor found warnings or problems", "follow the advice under each finding"},
		{CodeEmpty, "there is nothing to show, and --fail-empty was given", "omit --fail-empty if an empty result is acceptable"},
	}
}
