// Package audit defines the events of an endpoint's audit log, which records
// local decisions and packets that were not accepted.
//
// Each row has one of [Events], a time and, where relevant, an error code, a
// peer, a message ID and a few numbers. Rows never contain message content,
// names, notes or secrets. An accepted message has no row, because the inbox
// records it.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package audit

import (
	"path"
	"slices"
)

// Event is the name of an audit event, such as "pin.adopted".
type Event string

// Audit events. [Events] describes each one.
const (
	MessageDropped     Event = "message.dropped"
	MessageRejected    Event = "message.rejected"
	MessageDuplicate   Event = "message.duplicate_ignored"
	MessageRetried     Event = "message.retried"
	MessageQuarantined Event = "message.quarantined"

	MessageWithheld     Event = "message.withheld"
	MessageDenied       Event = "message.denied"
	MessageContradicted Event = "message.contradicted"
	MessageGivenUp      Event = "message.given_up"
	QuarantineReleased  Event = "quarantine.released"
	QuarantineDropped   Event = "quarantine.dropped"

	ApprovalHeld      Event = "approval.held"
	ApprovalGranted   Event = "approval.granted"
	ApprovalEdited    Event = "approval.edited"
	ApprovalExplained Event = "approval.reason_given"
	ApprovalDenied    Event = "approval.denied"
	ApprovalExpired   Event = "approval.expired"
	ApprovalWithdrawn Event = "approval.withdrawn"

	ReceiptUnsent        Event = "receipt.unsent"
	ReceiptUnknownPrekey Event = "receipt.unknown_prekey"

	PinAdopted   Event = "pin.adopted"
	PinExtended  Event = "pin.extended"
	PinRecovered Event = "pin.recovered"
	PinConflict  Event = "pin.conflict"

	PermitIssued   Event = "permit.issued"
	PermitRenewed  Event = "permit.renewed"
	PermitReceived Event = "permit.received"
	PermitVoided   Event = "permit.voided"

	ContactRequested       Event = "contact.requested"
	ContactRequestRefused  Event = "contact.request_refused"
	ContactRequestHeld     Event = "contact.request_held"
	ContactRequestAccepted Event = "contact.request_accepted"
	ContactRequestRejected Event = "contact.request_rejected"
	ContactAdmitted        Event = "contact.admitted"
	ContactDeclined        Event = "contact.declined"
	ContactForgotten       Event = "contact.forgotten"
	ContactRevoked         Event = "contact.revoked"
	ContactRevokedByPeer   Event = "contact.revoked_by_peer"
	ContactBlocked         Event = "contact.blocked"
	ContactUnblocked       Event = "contact.unblocked"

	LinkCreated   Event = "link.created"
	LinkCancelled Event = "link.cancelled"

	KeyDelegated Event = "key.delegated"
	KeyRotated   Event = "key.rotated"
	KeyRecovered Event = "key.recovered"
	KeyExported  Event = "key.exported"
	KeyImported  Event = "key.imported"

	RelayRegistered   Event = "relay.registered"
	RelayUnregistered Event = "relay.unregistered"

	DescriptorPublished Event = "descriptor.published"
	CardPublished       Event = "card.published"

	StoreRecreated Event = "store.recreated"
	StorePruned    Event = "store.pruned"
	BackupCreated  Event = "backup.created"
	BackupRestored Event = "backup.restored"

	PassphraseRefused Event = "passphrase.refused"
	PassphraseChanged Event = "passphrase.changed"

	TokenCreated Event = "token.created"
	TokenRevoked Event = "token.revoked"
	TokenUsed    Event = "token.used"
	TokenRefused Event = "token.refused"

	AgentCommand Event = "agent.command"
)

// Described pairs an event with a short description for users.
type Described struct {
	Event   Event
	Meaning string
}

// Events returns every event with its description, grouped by topic.
func Events() []Described {
	return []Described{
		{MessageDropped, "A packet was dropped without a reply; the code gives the reason."},
		{MessageRejected, "An authenticated packet was refused, and the code is reported to its sender."},
		{MessageDuplicate, "A duplicate of an accepted or refused packet was ignored."},
		{MessageRetried, "A packet will be fetched again because it could not be processed yet or its receipt could not be sent."},
		{MessageQuarantined, "A packet was quarantined after too many failed fetches."},
		{MessageWithheld, "Your policy quarantined a received message; the code invalid_argument means that a rule could not be applied."},
		{MessageDenied, "Your policy refused an outgoing message, which was not stored."},
		{MessageContradicted, "The peer rejected your message and then accepted a retry. It stays rejected here, so your thread states differ."},
		{MessageGivenUp, "A message is no longer passed to your handler, because it failed too often, cannot be decrypted (storage_failed), has expired (expired) or is older than --max-age (too_old). It stays in the inbox."},
		{QuarantineReleased, "You released a message from quarantine into the inbox."},
		{QuarantineDropped, "You removed a packet or a message from quarantine, or a message was removed because quarantine was full (receiver_capacity)."},
		{ApprovalHeld, "Your policy held an outgoing message for your approval; the code over_budget means that its budget was used up, and secret_found that it contains a secret."},
		{ApprovalGranted, "You approved a message that was held."},
		{ApprovalEdited, "You changed a message that was held before you approved it; ace outbox show has the original."},
		{ApprovalExplained, "You gave a reason for denying a message that was held; ace outbox show has the reason."},
		{ApprovalDenied, "You denied or cancelled a message that was held."},
		{ApprovalExpired, "A message that was held was rejected because you did not decide in time."},
		{ApprovalWithdrawn, "An agent withdrew a message that was held, before you decided."},
		{ReceiptUnsent, "No receipt can be sent for an accepted or refused message; the code gives the reason."},
		{ReceiptUnknownPrekey, "A receipt said that the prekey of an attempt is not known any more, so the next attempt uses the published one."},
		{PinAdopted, "The key event log of a peer was pinned for the first time."},
		{PinExtended, "The pinned log of a peer has new events."},
		{PinRecovered, "A peer recovered its identity with its recovery key, and its log replaced the pinned one."},
		{PinConflict, "A peer's log was refused because it conflicts with the pinned one or belongs to another identity."},
		{PermitIssued, "A peer was issued its first permit, or the first since it was forgotten."},
		{PermitRenewed, "A peer was issued another permit in place of its last one."},
		{PermitReceived, "A permit was received from a peer and stored."},
		{PermitVoided, "Permits are void because their issuer replaced its signing key: the peer's permit or, if no peer is named, those you had issued."},
		{ContactRequested, "A contact request to a peer was recorded as pending, to be sent."},
		{ContactRequestRefused, "A relay permanently refused your contact request; the contact is unchanged."},
		{ContactRequestHeld, "A contact request from a peer is held for your decision."},
		{ContactRequestAccepted, "A contact request from a peer was accepted, by you or by a rule of yours."},
		{ContactRequestRejected, "You rejected a contact request from a peer."},
		{ContactAdmitted, "A peer was recorded as admitted."},
		{ContactDeclined, "A peer declined your contact request."},
		{ContactForgotten, "You removed a contact."},
		{ContactRevoked, "You ended a contact or withdrew a request."},
		{ContactRevokedByPeer, "The peer ended the contact."},
		{ContactBlocked, "You blocked a peer."},
		{ContactUnblocked, "You unblocked a peer."},
		{LinkCreated, "You made or extended a pairing link, which admits its first holder."},
		{LinkCancelled, "You cancelled a pairing link, or stopped joining with one."},
		{KeyDelegated, "You replaced the signing key."},
		{KeyRotated, "You replaced the root, the recovery key and the signing key."},
		{KeyRecovered, "You recovered the identity with its recovery key."},
		{KeyExported, "You wrote the keys to a file, unencrypted."},
		{KeyImported, "The identity was imported from an export."},
		{RelayRegistered, "A relay registered the identity."},
		{RelayUnregistered, "You unregistered the identity from its relay."},
		{DescriptorPublished, "A relay accepted a new descriptor, or one that it had lost."},
		{CardPublished, "A relay accepted a new card record, or one that it had lost."},
		{StoreRecreated, "The store had been removed, and an empty one was created. Earlier messages and contacts are missing."},
		{StorePruned, "Expired data or old handled messages were removed from the store, by you or by upkeep."},
		{BackupCreated, "You created a backup, and it was verified."},
		{BackupRestored, "The identity was restored from a backup."},
		{PassphraseRefused, "A passphrase failed to decrypt the keys."},
		{PassphraseChanged, "You changed the passphrase of the keys, or removed it."},
		{TokenCreated, "You created a token for an agent; the code is its name."},
		{TokenRevoked, "You revoked a token; the code is its name."},
		{TokenUsed, "An agent called an action other than reading; the code is the token's name and the action."},
		{TokenRefused, "An agent called an action that it may not use; the code is the token's name and the action."},
		{AgentCommand, "An agent's shell ran a command that can undo a decision of yours; the code is the command. What the command did is logged as if you had done it."},
	}
}

// Known reports whether e is one of [Events].
func (e Event) Known() bool {
	return slices.ContainsFunc(Events(), func(d Described) bool { return d.Event == e })
}

// Match returns the events whose names match a [path.Match] pattern, such as
// "pin.*". It returns nil if none match.
func Match(pattern string) (matching []Event) {
	for _, d := range Events() {
		if fits, err := path.Match(pattern, string(d.Event)); err == nil && fits {
			matching = append(matching, d.Event)
		}
	}
	return matching
}
