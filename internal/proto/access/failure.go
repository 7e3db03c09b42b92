package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// This file explains the failures of relays.

// parties has the names of both sides for commands.
type parties struct {
	peer   string // for the commands of this identity
	peerID string
	self   string
}

// failureCause joins the causes at each of the peer's relays.
func (o Observed) failureCause(p parties) Cause {
	var all Cause
	for _, f := range o.Failures {
		c := f.cause(p)
		if o.Receipt && f.Code == fault.NotPermitted {
			c = refusedReceiptCause(p)
		}

		switch {
		case f.Note == PeerServed: // a block holds at every relay
			c.Advice = c.Then(o.retry()...)
			return c
		case !all.Exists():
			all = c
		case !all.Allows(c.Reasons...):
			all.Reasons = append(all.Reasons, c.Reasons...)
			all.Summary += "; at another relay, " + c.Summary
			all.Advice = all.Then(c.Steps...)
		}
	}

	// The mesh gets a packet only if every relay has failed with a transient error.
	isFinal := func(f Failure) bool { return f.Relay == "" || !f.Code.Retryable() }
	if o.Neighbours > 0 && !slices.ContainsFunc(o.Failures, isFinal) {
		all.Forwarded = true
		all.Summary += "; your mesh neighbours may still forward the message"
	}
	if !all.Allows(RateLimited, NoRelay) {
		all.Advice = all.Then(o.retry()...)
	}
	return all
}

// retry returns the step that attempts the message now, if there is a message. Retrying all would
// also repeat those that a relay has already, and fill the peer's queue.
func (o Observed) retry() []advice.Step {
	if o.MessageID == "" {
		return nil
	}
	return []advice.Step{you.May("to retry ahead of the schedule", "outbox", "retry", o.MessageID)}
}

func (f Failure) cause(p parties) Cause {
	const tooManyRequests = 429

	switch {
	case f.Relay == descriptor.NoRelay:
		return known(NoRelay, "this peer has no relay, so only the mesh can reach it",
			you.May("see your links", "mesh", "peers"))

	case f.Note == StoreFull:
		return known(RelayFull, "the relay's disk is full",
			operator.Must("its operator must free some space"))

	case f.Note == Banned:
		return known(NetworkBanned, "the relay's operator has banned your network",
			operator.Must("the operator must run", "relay", "unban", "NETWORK"))

	case f.RemoteCode == "recipient_inbox_full":
		return known(QueueFull, "the peer's queue at the relay is full",
			thePeer.Must("to make room, the peer must run", "pull"),
			operator.May("if that does not help, the relay's operator must raise the peer's quota"))

	case f.Status == tooManyRequests:
		return known(RateLimited, "the relay limits the rate of requests"+f.askedWait(),
			you.May("a listener retries after that, and so does", "pull"))

	case f.RemoteCode == string(fault.StaleTimestamp):
		return known(ClockRefused, "the clock of this machine differs from the relay's",
			you.May("see which one is wrong", "doctor"),
			owner.Must("set the clock of this machine, or tell the relay's operator"))

	case f.Note == PeerMissing, f.Code == fault.NotPermitted && f.Status != 0:
		return f.refusalCause(p)

	case f.Code == fault.RelayUnavailable && f.Relay == "":
		return Cause{
			Reasons: []Reason{RelayDown, RateLimited},
			Advice:  advice.New("the lookup of this peer failed: its relay did not answer, or limits the rate of requests"),
		}

	case f.Code == fault.RelayUnavailable && f.Status == 0:
		return known(RelayDown, "the relay did not answer",
			operator.May("if your network works, its operator must start it again"))

	case f.Code == fault.RelayUnavailable:
		return known(RelayDown, "the relay, or a proxy in front of it, reported a failure",
			operator.May("if that lasts, its operator must repair it"))
	}

	code := cmp.Or(f.RemoteCode, string(f.Code))
	return known(Unexplained, "the last attempt failed with "+code, you.May("look that up", "explain", code))
}

// askedWait completes a clause about a relay with its Retry-After, or returns "".
func (f Failure) askedWait() string {
	if f.RetryAfter == 0 {
		return ""
	}
	return ", and asked for a pause of " + span.String(time.Duration(f.RetryAfter)*time.Second)
}

// KeysUnpublished means that the peer has registered new keys, but no descriptor for them. A relay
// then drops the old one (07#registration).
const KeysUnpublished Reason = "keys_unpublished"

// whyMissing says in words what missingReasons lists.
const whyMissing = "the peer has unpublished or moved, its new keys are not published, " +
	"or the relay has suspended it or lost data"

// missingReasons are the causes for which a relay does not serve a peer. They look alike.
func missingReasons() []Reason {
	return []Reason{PeerUnpublished, PeerMoved, KeysUnpublished, PeerSuspended, RelayLostData}
}

// refusalCause explains not_permitted, which a relay answers for an unknown recipient, a void
// permit and a block alike (07#send). Only the lookup that followed separates them.
func (f Failure) refusalCause(p parties) Cause {
	switch f.Note {
	case PeerServed:
		return known(BlockedByPeer, "the relay knows this peer and refused you although your contact is valid, so the peer has probably blocked you",
			thePeer.May("if that was a mistake, the peer must run", "contact", "unblock", p.self))

	case NewKeys:
		return known(RenewalDue, "this peer has new keys, so you need a new permit",
			you.Must("it may be waiting at your relay", "pull"),
			thePeer.May("otherwise the peer must run", "permit", "renew", p.self))

	case PeerMissing:
		return Cause{
			Reasons: missingReasons(),
			Advice: advice.New("the relay does not serve this peer, and does not say why: "+whyMissing,
				thePeer.Must("the peer must run", "publish"),
				operator.May("if that does not help, the relay's operator must run", "relay", "id", "resume", p.peerID),
				you.May("to learn of a new address", "pull")),
		}
	}

	return unclearRefusal("the message", you.May("to look the peer up", "why", p.peer))
}

// refusedReceiptCause explains not_permitted for a receipt. No lookup follows that refusal, because
// it would delay receiving.
func refusedReceiptCause(p parties) Cause {
	return unclearRefusal("the receipt", thePeer.May("to see which, the peer can run", "why", p.self))
}

func unclearRefusal(packet string, step advice.Step) Cause {
	return Cause{
		Reasons: append(missingReasons(), RenewalDue, BlockedByPeer),
		Advice: advice.New("the relay refused "+packet+", and does not say why: "+whyMissing+
			"; a void permit and a block look the same", step),
	}
}
