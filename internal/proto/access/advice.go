package access

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
)

const (
	waitForIt  = "; wait for that: ace wait contact PEER"
	askForLink = "the peer must run ace pair; use the link that it gets: ace join LINK"
	// oldPeer completes the advice for [Lapsed] unless the owner has enabled reconnecting.
	oldPeer = "; if the peer's ace is too old for sealed permits, also open your card: ace card set --reconnect"
)

// SetClock is the advice for a wrong clock.
const SetClock = "set the clock of this machine; to see how far it is from the relay's clock: ace doctor"

// advice says for each reason what the matter is and what changes it. A semicolon ends each
// command. The reader's own commands follow a colon, and the peer's follow "run". PEER stands for the peer, and SELF for this identity.
var advice = map[Reason]string{
	OwnKeyEnded:      "you have no valid signing key; create one: ace identity delegate",
	Blocked:          "you have blocked this peer; to undo that: ace contact unblock PEER",
	Revoked:          "you have revoked this contact; if it was the wrong person, give its name to the right one: ace pair NAME --replace --confirm; otherwise invite it: ace contact invite PEER -o FILE; the peer must then run ace contact import FILE; the peer must also run ace connect SELF" + waitForIt,
	RequestWaiting:   "the peer has requested contact; to accept it: ace contact accept PEER",
	ClockBehind:      SetClock,
	NoContact:        "ask for contact first: ace connect PEER",
	PeerClosed:       "this peer accepts no contact requests; " + askForLink,
	LogTooLong:       "the history of your keys is too long for a contact request; the peer must run ace contact invite SELF -o FILE; then use that invitation: ace contact import FILE --connect",
	RequestUnsent:    "no relay has accepted your contact request; ask again: ace connect PEER",
	RequestSent:      "the contact request has no answer yet; the peer must run ace pull; if that lists your request, the peer must run ace contact accept SELF; wait for the answer: ace wait contact PEER",
	InvitationUnused: "the peer has not used your invitation yet, and must run ace contact import FILE --connect" + waitForIt,
	Lapsed:           "the contact " + sealedpermit.Rule + "; to start now: ace maintain; the peer must then run ace maintain",
	RenewalDue:       "the peer's ace sends you a new permit by itself; to get it sooner, the peer must run ace permit renew SELF" + waitForIt,
	GivenUp:          "the contact has lapsed and no longer resumes by itself; " + askForLink,
	ReceiptsDropped:  "this peer is not a contact, so your messages never show as delivered; request contact: ace connect PEER",
	Rejected:         "this peer rejected your last message; a contact from a room lasts only if both of you choose it, by a name or by pairing; the peer must run ace contact name SELF NAME; then write again: ace send PEER TEXT",
	PeerAway:         "this peer has probably been offline for more than a week; your messages are retried until they expire; the peer must run ace pull",
	PeerUnknown:      "your relays do not know this peer; " + askForLink,
	PermitDue:        "this peer needs a new permit from you; send one: ace permit renew PEER; the peer must then run ace pull",
	InvitationDue:    "this peer needs an invitation from you: ace contact invite PEER -o FILE; the peer must then run ace contact import FILE --connect" + waitForIt,
	OpenToRequests:   "this peer has not requested contact; the peer must run ace connect SELF; then fetch the request: ace pull",
}

// Advice returns the cause and the next step for a person, as lower-case clauses without a full
// stop. It returns "" if there is no reason. peer and self must be safe to use in a shell.
func (d Decision) Advice(peer, self string) string {
	if d.ByFeature() {
		return d.Feature.Advice
	}
	text := advice[d.Reason]
	if d.Reason == Lapsed && !d.Reconnect {
		text += oldPeer
	}
	return strings.NewReplacer("PEER", peer, "SELF", self).Replace(text)
}

// WithCommand rewrites the reader's own commands in advice. command turns arguments into a
// command line, for example one that selects the identity.
func WithCommand(advice string, command func(args string) string) string {
	parts := strings.Split(advice, ": ace ")
	for i := 1; i < len(parts); i++ {
		parts[i] = command(parts[i])
	}
	return strings.Join(parts, ": ")
}

// ByFeature reports whether the reason is a feature's.
func (d Decision) ByFeature() bool { return d.Reason != "" && d.Reason == Reason(d.Feature.Reason) }
