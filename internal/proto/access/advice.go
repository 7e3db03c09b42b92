package access

import (
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// The actors of the steps.
const (
	you      = advice.You
	owner    = advice.Owner
	thePeer  = advice.Peer
	operator = advice.Operator
)

// Advice returns the cause of a decision and the steps that change it. It is zero if there is no
// reason. peer is how commands name the peer, and self is the ACE ID of this identity.
func (d Decision) Advice(peer, self string) advice.Advice {
	if d.ByFeature() {
		return d.Feature.Advice
	}

	wait := you.Must("wait for that", "wait", "contact", peer)
	askForLink := []advice.Step{
		thePeer.Must("the peer must run", "pair"),
		you.Must("use the link that it gets", "join", "LINK"),
	}

	switch d.Reason {
	case OwnKeyEnded:
		return advice.New("you have no valid signing key",
			you.Must("create one", "identity", "delegate"))

	case Blocked:
		return advice.New("you have blocked this peer",
			owner.Must("to undo that", "contact", "unblock", peer))

	case Revoked:
		return advice.New("you have revoked this contact",
			owner.May("if it was the wrong person, give its name to the right one", "pair", "NAME", "--replace", "--confirm"),
			owner.Must("otherwise invite it", "contact", "invite", peer, "-o", "FILE"),
			thePeer.Must("the peer must then run", "contact", "import", "FILE"),
			thePeer.Must("the peer must also run", "connect", self),
			wait)

	case RequestWaiting:
		return advice.New("the peer has requested contact",
			you.Must("to accept it", "contact", "accept", peer))

	case ClockBehind:
		return advice.New("a permit is dated ahead of the clock of this machine", setClock()...)

	case NoContact:
		return advice.New("this peer is not a contact",
			you.Must("ask for contact first", "connect", peer))

	case PeerClosed:
		return advice.New("this peer accepts no contact requests", askForLink...)

	case LogTooLong:
		return advice.New("the history of your keys is too long for a contact request",
			thePeer.Must("the peer must run", "contact", "invite", self, "-o", "FILE"),
			you.Must("then use that invitation", "contact", "import", "FILE", "--connect"))

	case RequestUnsent:
		return advice.New("no relay has accepted your contact request",
			you.Must("ask again", "connect", peer))

	case RequestSent:
		return advice.New("the contact request has no answer yet",
			thePeer.Must("the peer must run", "pull"),
			thePeer.Must("if that lists your request, the peer must run", "contact", "accept", self),
			you.Must("wait for the answer", "wait", "contact", peer))

	case InvitationUnused:
		return advice.New("the peer has not used your invitation yet",
			thePeer.Must("the peer must run", "contact", "import", "FILE", "--connect"),
			wait)

	case Lapsed:
		resume := advice.New("the contact "+sealedpermit.Rule,
			you.Must("to start now", "maintain"),
			thePeer.Must("the peer must then run", "maintain"))
		if d.Reconnect {
			return resume
		}
		return resume.Then(
			you.May("if the peer's ace is too old for sealed permits, also open your card", "card", "set", "--reconnect"))

	case RenewalDue:
		return advice.New("you need a new permit from this peer, which its ace sends when it runs",
			thePeer.Must("to send it now, the peer must run", "permit", "renew", self),
			wait)

	case PeerKeyEnded:
		return advice.New("the last known signing key of this peer has expired",
			thePeer.Must("unless it has a new one, the peer must run", "identity", "delegate"),
			you.Must("wait for its new permit", "wait", "contact", peer))

	case GivenUp:
		return advice.New("the contact has lapsed and no longer resumes by itself", askForLink...)

	case ReceiptsDropped:
		return advice.New("this peer is not a contact, so your messages never show as delivered",
			you.Must("request contact", "connect", peer))

	case Rejected:
		return advice.New("this peer rejected your last message; "+
			"a contact from a room lasts only if both of you choose it, by a name or by pairing",
			thePeer.Must("the peer must run", "contact", "name", self, "NAME"),
			you.Must("then write again", "send", peer, "TEXT"))

	case PeerAway:
		return advice.New("this peer has probably been offline for more than a week; otherwise "+whyMissing,
			thePeer.Must("the peer must run", "pull"))

	case PeerUnknown:
		return advice.New("your relays do not know this peer", askForLink...)

	case PermitDue:
		return advice.New("this peer needs a new permit from you",
			you.Must("send one", "permit", "renew", peer),
			thePeer.Must("the peer must then run", "pull"))

	case InvitationDue:
		return advice.New("this peer needs an invitation from you",
			you.Must("create one", "contact", "invite", peer, "-o", "FILE"),
			thePeer.Must("the peer must then run", "contact", "import", "FILE", "--connect"),
			wait)

	case OpenToRequests:
		return advice.New("this peer has not requested contact",
			thePeer.Must("the peer must run", "connect", self),
			you.Must("then fetch the request", "pull"))
	}
	return advice.Advice{}
}

func setClock() []advice.Step {
	return []advice.Step{
		owner.Must("set the clock of this machine"),
		you.May("to see how far it is from the relay's clock", "doctor"),
	}
}

// ByFeature reports whether the reason is a feature's.
func (d Decision) ByFeature() bool { return d.Reason != "" && d.Reason == Reason(d.Feature.Reason) }
