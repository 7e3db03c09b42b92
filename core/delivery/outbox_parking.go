package delivery

import (
	"cmp"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The copy of a text post waits for MaxLifetime. On the schedule of 06#outbox-sender, each copy
// for an absent member would cost a request an hour. So one copy, the probe, stays on the
// schedule, and the others are parked.
//
// A peer is absent if no relay has its descriptor, if its queue is full, or if a copy has had no
// receipt for silenceSeconds. All copies become due when a packet of the peer arrives, when the
// probe ends, and when a relay accepts a copy and has no recent packet of the parked ones.

const (
	silenceSeconds = 3600
	// freshSeconds is how long a parked copy needs no new packet. Any run may be the last one before
	// the peer's descriptor expires, and the packets of that run must outlast most of a further week.
	freshSeconds = 86400
	// unknownSeconds is how long the copies for a peer share a lookup that found no descriptor.
	unknownSeconds = 60
)

// isTextCopy reports whether an entry delivers the text of a post.
func isTextCopy(e store.OutboxEntry) bool {
	_, isPost := threadid.ParsePost(e.ThreadID)
	return isPost && e.Type == profile.TextType
}

// park updates the absence of a peer after the counted attempt of e, and parks e if another
// copy is the probe. The caller saves e.
func (n *Node) park(tx *store.Tx, a *attempt, e *store.OutboxEntry) error {
	if e.State != store.Pending || !isTextCopy(*e) {
		return nil
	}
	peer, err := tx.AbsentPeer(e.Peer)
	if err != nil {
		return err
	}
	silent := a.now-max(e.FirstAttemptAt, peer.ResumedAt) >= silenceSeconds
	switch {
	case a.isRelayed() && peer.Probe == "" && silent:
		peer.Probe = e.MessageID
		oldest, err := tx.ParkRelayedCopies(peer, max(peer.ResumedAt, a.now-freshSeconds), a.now)
		if err != nil {
			return err
		}
		peer.FreshUntil = oldest + freshSeconds
		return tx.SetAbsentPeer(peer)
	case a.isRelayed() && peer.Probe != "" && a.now >= peer.FreshUntil:
		return n.resume(tx, peer, a.now)
	case a.isRelayed() && peer.Probe != "" && peer.Probe != e.MessageID:
		e.NextAttemptAt = store.Parked
	case errors.Is(a.Err, fault.UnknownPeer), relayerr.Remote(a.Err) == string(relayapi.RecipientInboxFull):
		return parkUnsent(tx, peer, e, a.now, a.now)
	case silent && stopsEveryCopy(a.Err):
		return parkUnsent(tx, peer, e, a.now-silenceSeconds, a.now)
	}
	return nil
}

// stopsEveryCopy reports whether the failure of an attempt does not depend on its message. A rate
// limit has its own delay.
func stopsEveryCopy(err error) bool {
	return errors.Is(err, fault.NotPermitted) || fault.CodeOf(err).Category() == fault.Transient && !IsRateLimit(err)
}

// parkUnsent parks a copy whose attempt has failed, or makes it the probe. After a retry, it also
// parks the other due copies that were first attempted at or before started.
func parkUnsent(tx *store.Tx, peer store.AbsentPeer, e *store.OutboxEntry, started, now int64) (err error) {
	wasProbe := peer.Probe == e.MessageID
	if peer.Probe = cmp.Or(peer.Probe, e.MessageID); peer.Probe != e.MessageID {
		e.NextAttemptAt = store.Parked
	}
	var others int64
	if e.Attempts > 1 {
		others, err = tx.ParkCopies(peer, started, now)
	}
	if err != nil || wasProbe && others == 0 {
		return err
	}
	peer.FreshUntil = 0
	return tx.SetAbsentPeer(peer)
}

// resume ends the absence of a peer, and makes its copies due.
func (n *Node) resume(tx *store.Tx, peer store.AbsentPeer, now int64) error {
	n.resumed.Add(1)
	if err := tx.ResumeCopies(peer, now); err != nil {
		return err
	}
	return tx.SetAbsentPeer(store.AbsentPeer{Peer: peer.Peer, ResumedAt: now})
}

// Resumed returns a number that grows whenever waiting messages become due ahead of their
// schedule. A caller that attempts the due messages looks again if it has changed meanwhile.
func (n *Node) Resumed() int64 { return n.resumed.Load() }

// noteReturn resumes the copies for a peer who has sent a new packet or a sealed permit.
func (n *Node) noteReturn(tx *store.Tx, id string, now int64) error {
	peer, err := tx.AbsentPeer(id)
	if err != nil || peer.Probe == "" {
		return err
	}
	n.peers.ForgetUnknown(id)
	n.features.SendSoon(id)
	return n.resume(tx, peer, now)
}

// replaceProbes resumes the copies whose probe has expired, or was stopped or deleted. The next
// attempt chooses another probe.
func (n *Node) replaceProbes(tx *store.Tx, now int64) error {
	peers, err := tx.PeersWithoutProbe()
	for _, peer := range peers {
		var a store.AbsentPeer
		if a, err = tx.AbsentPeer(peer); err == nil {
			err = tx.ResumeCopies(a, now)
		}
		if err == nil { // the peer has not returned, so ResumedAt stays
			err = tx.SetAbsentPeer(store.AbsentPeer{Peer: peer, ResumedAt: a.ResumedAt})
		}
		if err != nil {
			break
		}
	}
	return err
}
