package access

import (
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// The reasons that follow from what was observed. Only a [Cause] has them.
const (
	Held            Reason = "held"             // the message awaits the owner's approval
	RelayDown       Reason = "relay_down"       // the relay does not answer, or fails
	RelayFull       Reason = "relay_full"       // the relay's store has no room
	RelayLostData   Reason = "relay_lost_data"  // the relay was emptied, or restored from a backup
	RateLimited     Reason = "rate_limited"     // the relay limits requests
	NetworkBanned   Reason = "network_banned"   // the operator has banned this machine's network
	QueueFull       Reason = "queue_full"       // the peer's queue, or this sender's share of it, is full
	ClockRefused    Reason = "clock_refused"    // the local clock differs from the relay's
	NoRelay         Reason = "no_relay"         // only the mesh can reach the peer
	OwnSuspended    Reason = "own_suspended"    // the operator has suspended this identity
	PeerSuspended   Reason = "peer_suspended"   // the operator has suspended the peer
	PeerUnpublished Reason = "peer_unpublished" // the peer has unregistered
	PeerMoved       Reason = "peer_moved"       // the peer has left for another relay
	BlockedByPeer   Reason = "blocked_by_peer"  // the peer has blocked this identity at its relay
	ProfileMissing  Reason = "profile_missing"  // the peer has not enabled the message's profile
	ProfileDiffers  Reason = "profile_differs"  // the peer has another manifest under the profile's ID
	RetryDue        Reason = "retry_due"        // the cause of the last failure has ended
	Unexplained     Reason = "unexplained"      // only the error code of the last attempt is known
)

// Note is what is known about a relay's failure beyond its codes. The values are stored.
type Note string

// The notes. The first three are the result of a lookup at a relay that has just refused a packet.
const (
	PeerServed  Note = "peer_served"  // it serves the peer's newest known keys
	PeerMissing Note = "peer_missing" // it serves no keys of the peer, or older ones
	NewKeys     Note = "new_keys"     // it serves newer keys, which have voided the permit
	StoreFull   Note = "store_full"
	Banned      Note = "banned"
)

// Failure is how a request for a peer has failed.
type Failure struct {
	Relay      string // "" if the attempt failed before it posted a packet
	Code       fault.Code
	Status     int    // of HTTP, or 0 without a response
	RemoteCode string // the relay's own code (07#errors)
	RetryAfter int64  // in seconds, or 0
	Note       Note
}

// IsRefusal reports whether a relay has answered with a permanent error.
func (f Failure) IsRefusal() bool { return f.Status != 0 && f.Code.Category() != fault.Transient }

// Observed is what has happened to a message, or lately to the messages for a peer.
type Observed struct {
	MessageID string // "" if no message has failed
	Receipt   bool   // the failures are those of a receipt

	Held       bool   // the message awaits approval
	Secret     string // the kind and the place of the secret for which it is held, or ""
	OverBudget bool   // it is held because the budget is used up

	Accepted bool      // the message has left, so the decision does not stop it
	Failures []Failure // of the last attempt, one for each relay
	Outdated bool      // a later success, permit or descriptor has outdated the failures

	// Profile is the ID of the profile of a message that the peer has rejected with
	// unsupported_schema. PeerDigest is "" unless the peer's descriptor lists it.
	Profile               string
	OwnDigest, PeerDigest string
	LookedUpSince         bool // that descriptor was fetched after the rejection arrived

	OwnEntryMissing bool // this identity's relays accept its requests, but do not serve its descriptor
	Neighbours      int  // the linked nodes of the mesh
}

// Cause says why a message has not arrived, and what to do. The zero value means that nothing is
// known to be in the way.
type Cause struct {
	// Reasons has every cause that the observations allow. There is one if the cause is known.
	Reasons []Reason
	advice.Advice
	// OfContact says that the cause is the reason of the decision.
	OfContact bool
	// Forwarded says that neighbours of the mesh get the message in place of the relays.
	Forwarded bool
}

// Exists reports whether anything is in the way.
func (c Cause) Exists() bool { return len(c.Reasons) > 0 }

// Allows reports whether any of the reasons is a possible cause.
func (c Cause) Allows(reasons ...Reason) bool {
	return slices.ContainsFunc(c.Reasons, func(r Reason) bool { return slices.Contains(reasons, r) })
}

func known(reason Reason, summary string, steps ...advice.Step) Cause {
	return Cause{Reasons: []Reason{reason}, Advice: advice.New(summary, steps...)}
}

// Explain concludes the cause from the decision and the observations. Every front end shows its
// result. peer and self are as for [Decision.Advice].
func (d Decision) Explain(o Observed, peer, self string) Cause {
	switch {
	case o.Held:
		return o.heldCause()
	case !o.Accepted && !d.Passes && d.Reason != "":
		return d.contactCause(peer, self)
	case len(o.Failures) > 0 && !o.Outdated:
		return o.failureCause(parties{peer: peer, peerID: d.Peer, self: self})
	case o.OwnEntryMissing:
		return HiddenCause(self)
	case o.Profile != "":
		return o.profileCause(peer)
	case len(o.Failures) > 0:
		return known(RetryDue, "the cause of the last failure has ended", o.retry()...)
	case !o.Accepted && d.Reason != "":
		return d.contactCause(peer, self)
	}
	return Cause{}
}

func (d Decision) contactCause(peer, self string) Cause {
	c := Cause{Reasons: []Reason{d.Reason}, Advice: d.Advice(peer, self), OfContact: true}
	if d.Reason == PeerAway {
		c.Reasons = append(c.Reasons, missingReasons()...)
	}
	return c
}

func (o Observed) heldCause() Cause {
	summary := "the message waits for the owner's approval"
	switch {
	case o.Secret != "":
		summary = "there is " + o.Secret + ", so " + summary
	case o.OverBudget:
		summary = "the budget is used up, so " + summary
	}
	return known(Held, summary, owner.Must("to let it go", "outbox", "approve", o.MessageID))
}

// HiddenCause is the cause if the relays of the identity self do not serve its descriptor.
func HiddenCause(self string) Cause {
	return Cause{
		Reasons: []Reason{OwnSuspended, RelayLostData},
		Advice: advice.New("your relay does not serve your entry, so messages and receipts may not reach you: "+
			"it has lost data, or its operator has suspended you",
			you.Must("publish the entry again", "publish"),
			operator.May("if that does not help, its operator must run", "relay", "id", "resume", self)),
	}
}

// profileCause compares the digests of the manifests (08#manifest-format).
func (o Observed) profileCause(peer string) Cause {
	install := []advice.Step{
		thePeer.Must("with your manifest, or the ID of a bundled one, the peer must run", "profile", "install", "FILE"),
		thePeer.Must("the peer must then run", "publish"),
		you.Must("then send the message again"),
	}

	switch {
	case o.PeerDigest == "" && o.LookedUpSince:
		return known(ProfileMissing, "this peer has not enabled the profile "+o.Profile, install...)
	case o.PeerDigest != "" && o.PeerDigest != o.OwnDigest:
		replace := thePeer.Must("with your manifest, the peer must run", "profile", "install", "--replace", "FILE")
		adopt := owner.May("if the peer's manifest is the right one, install that instead", "profile", "install", "--replace", "FILE")
		return known(ProfileDiffers, "this peer has a different manifest for the profile "+o.Profile,
			append(slices.Replace(install, 0, 1, replace), adopt)...)
	}

	// The descriptor is older than the peer's last change, or newer than the rejection.
	step := you.Must("to see which", "why", peer)
	if o.LookedUpSince {
		step = you.Must("it publishes the same one as you now, so send the message again")
	}
	return Cause{
		Reasons: []Reason{ProfileMissing, ProfileDiffers},
		Advice:  advice.New("this peer had not enabled the profile "+o.Profile+", or had a different manifest for it", step),
	}
}
