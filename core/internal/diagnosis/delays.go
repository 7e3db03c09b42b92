package diagnosis

import (
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// maxFailingPeers limits the peers whose last attempt is examined.
const maxFailingPeers = 20

// Delay is the cause for which messages do not reach a peer.
type Delay struct {
	Peer, Name string // Name is the ACE ID if the peer has none
	access.Cause
	Control   bool   // only control messages are affected
	refusedBy string // a relay that has refused the last attempt permanently, or ""
}

// Delays returns a cause for each peer whose last message has failed. It leaves out the members
// of rooms who are away or not introduced yet, because posts are meant to wait for them.
func (o Observer) Delays() ([]Delay, error) {
	peers, err := o.Tx.FailingPeers(maxFailingPeers)
	if err != nil {
		return nil, err
	}
	unsupported, err := o.Tx.Observations().Unsupported(o.Now - refusalSeconds)
	if err != nil {
		return nil, err
	}
	peers = slices.AppendSeq(peers, maps.Keys(unsupported))
	slices.Sort(peers)

	var delays []Delay
	for _, peer := range slices.Compact(peers) {
		e, err := o.collectLatest(peer, access.Attempt)
		if err != nil {
			return nil, err
		}
		e.OwnEntryMissing = false // that is not about one peer
		cause := o.explain(e)

		_, isPost := threadid.ParsePost(e.entry.ThreadID)
		waitsForMember := cause.OfContact && (isPost || e.entry.Control)
		if !cause.Exists() || cause.Allows(access.RetryDue) || waitsForMember {
			continue
		}

		delay := Delay{Peer: peer, Name: e.name, Cause: cause, Control: e.entry.Control}
		if i := slices.IndexFunc(e.Failures, access.Failure.IsRefusal); i >= 0 && !cause.Allows(access.ClockRefused) {
			delay.refusedBy = e.Failures[i].Relay
		}
		delays = append(delays, delay)
	}
	return delays, nil
}

// checkDelays reports why messages do not reach their peers. Only a refusal is a warning, because
// the other causes are ordinary, and no fault of this installation.
func (x *exam) checkDelays(*store.Tx) error {
	delays, err := x.observer.Delays()
	if err != nil {
		return err
	}

	for _, d := range delays {
		switch {
		case d.OfContact && !d.Allows(access.PeerAway): // the checks of keys and permits report it
		case d.refusedBy != "":
			x.add(Warning, "messages_refused", "the relay %s refused your last message to %s", d.refusedBy, d.Name).
				about(d.Peer).follow(d.Advice)
		case !d.Control:
			x.add(Notice, "messages_undelivered", "a message to %s is not delivered", d.Name).about(d.Peer).follow(d.Advice)
		}
	}
	return nil
}
