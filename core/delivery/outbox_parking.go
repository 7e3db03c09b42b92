package delivery

import (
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

// park updates the absence of a peer after a counted attempt, and parks the attempt's entry if
// another copy is the probe. The caller saves the entry.
func (n *Node) park(tx *store.Tx, a *attempt, entry *store.OutboxEntry) error {
	if entry.State != store.Pending || !isTextCopy(*entry) {
		return nil
	}

	absence, err := tx.AbsentPeer(entry.Peer)
	if err != nil {
		return err
	}
	receiptIsOverdue := a.now-max(entry.FirstAttemptAt, absence.ResumedAt) >= silenceSeconds

	if a.isRelayed() {
		isAbsent := absence.Probe != ""
		switch {
		case !isAbsent && receiptIsOverdue:
			absence.Probe = entry.MessageID
			return parkRelayed(tx, absence, a.now)
		case isAbsent && a.now >= absence.FreshUntil: // the parked copies need new packets
			return n.resume(tx, absence, a.now)
		case isAbsent && absence.Probe != entry.MessageID:
			entry.NextAttemptAt = store.Parked
		}
		return nil
	}

	queueIsFull := relayerr.Remote(a.Err) == string(relayapi.RecipientInboxFull)
	switch {
	case errors.Is(a.Err, fault.UnknownPeer) || queueIsFull:
		return parkUnsent(tx, absence, entry, a.now, a.now)
	case receiptIsOverdue && stopsEveryCopy(a.Err):
		return parkUnsent(tx, absence, entry, a.now-silenceSeconds, a.now)
	}
	return nil
}

// parkRelayed begins a peer's absence. It parks the copies, other than the probe, of which a
// relay holds a recent packet.
func parkRelayed(tx *store.Tx, absence store.AbsentPeer, now int64) error {
	relayedSince := max(absence.ResumedAt, now-freshSeconds)
	oldestPacketAt, err := tx.ParkRelayedCopies(absence, relayedSince, now)
	if err != nil {
		return err
	}

	absence.FreshUntil = oldestPacketAt + freshSeconds
	return tx.SetAbsentPeer(absence)
}

// stopsEveryCopy reports whether the peer's other copies would fail with the same error. A rate
// limit does not count, because it has its own delay.
func stopsEveryCopy(err error) bool {
	isOutage := fault.CodeOf(err).Category() == fault.Transient && !IsRateLimit(err)
	return isOutage || errors.Is(err, fault.NotPermitted)
}

// parkUnsent parks a copy whose attempt has failed, or makes it the probe. After a retry, it also
// parks the other due copies that were first attempted at or before startedBy.
func parkUnsent(tx *store.Tx, absence store.AbsentPeer, entry *store.OutboxEntry, startedBy, now int64) (err error) {
	wasProbe := absence.Probe == entry.MessageID
	if absence.Probe == "" {
		absence.Probe = entry.MessageID
	} else if !wasProbe {
		entry.NextAttemptAt = store.Parked
	}

	var othersParked int64
	if entry.Attempts > 1 {
		othersParked, err = tx.ParkCopies(absence, startedBy, now)
		if err != nil {
			return err
		}
	}
	if wasProbe && othersParked == 0 {
		return nil // the absence is unchanged
	}

	// A parked copy may now lack a packet at the relay, so the next accepted copy resumes them all.
	absence.FreshUntil = 0
	return tx.SetAbsentPeer(absence)
}

// resumeCopies makes the copies for a peer due as soon as a relay's Retry-After allows.
func resumeCopies(tx *store.Tx, absence store.AbsentPeer, now int64) error {
	at, err := earliestRetry(tx, absence.Peer, now)
	if err != nil {
		return err
	}
	return tx.ResumeCopies(absence, at)
}

// resume ends the absence of a peer, and makes its copies due.
func (n *Node) resume(tx *store.Tx, absence store.AbsentPeer, now int64) error {
	n.resumed.Add(1)
	if err := resumeCopies(tx, absence, now); err != nil {
		return err
	}
	return tx.SetAbsentPeer(store.AbsentPeer{Peer: absence.Peer, ResumedAt: now})
}

// Resumed returns a number that grows whenever waiting messages become due ahead of their
// schedule. A caller that attempts the due messages looks again if it has changed meanwhile.
func (n *Node) Resumed() int64 { return n.resumed.Load() }

// noteReturn resumes the copies for a peer who has sent a new packet or a sealed permit.
func (n *Node) noteReturn(tx *store.Tx, id string, now int64) error {
	absence, err := tx.AbsentPeer(id)
	if err != nil {
		return err
	}
	if absence.Probe == "" {
		return nil // the peer was not absent
	}

	n.peers.ForgetUnknown(id)
	n.features.SendSoon(id)
	return n.resume(tx, absence, now)
}

// replaceProbes resumes the copies whose probe has expired, or was stopped or deleted. The next
// attempt chooses another probe.
func (n *Node) replaceProbes(tx *store.Tx, now int64) error {
	ids, err := tx.PeersWithoutProbe()
	if err != nil {
		return err
	}

	for _, id := range ids {
		absence, err := tx.AbsentPeer(id)
		if err != nil {
			return err
		}
		if err := resumeCopies(tx, absence, now); err != nil {
			return err
		}

		// The peer has not returned, so ResumedAt stays.
		if err := tx.SetAbsentPeer(store.AbsentPeer{Peer: id, ResumedAt: absence.ResumedAt}); err != nil {
			return err
		}
	}
	return nil
}
