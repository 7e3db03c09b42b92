package room

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// Package roster decides every change of the membership. This file loads a state, applies an event,
// saves the result, and queues what is owed.

// apply applies an event to a room.
func (tx txn) apply(roomID string, e roster.Event) error {
	s, err := tx.load(roomID)
	if err != nil {
		return err
	}
	return tx.applyTo(&s, e)
}

// applyTo applies an event to a loaded state, and updates s.
func (tx txn) applyTo(s *roster.State, e roster.Event) error {
	after, err := roster.Apply(*s, e, roster.Time(tx.Now))
	if err != nil {
		return err
	}

	if err := tx.save(s, &after); err != nil {
		return err
	}
	if err := tx.reconcile(&after); err != nil {
		return err
	}

	*s = after.State // reconcile may have updated relays
	return nil
}

// record is applyTo for an event that causes no notice.
func (tx txn) record(s *roster.State, e roster.Event) error {
	before := *s
	after, err := roster.Apply(before, e, roster.Time(tx.Now))
	if err != nil {
		return err
	}

	*s = after.State
	return tx.save(&before, &after)
}

// taskOf has the kind of the task for each kind of notice.
var taskOf = [...]string{roster.NoticeState: syncType, roster.NoticeDeparture: leaveType, roster.NoticeLeaves: passOnKind}

// reconcile queues the notices that are owed after an event. No other code queues one.
func (tx txn) reconcile(after *roster.Outcome) error {
	for _, peer := range after.Recipients() {
		for _, n := range roster.Owed(after, peer) {
			if err := tx.queueNotice(after.Room, peer, n); err != nil {
				return err
			}
		}
	}

	if after.Published && after.Owner == tx.self {
		return tx.updateRelays(&after.State)
	}
	return nil
}

func (tx txn) queueNotice(room, peer string, n roster.Notice) error {
	if n.IfIntroduced {
		if introduced, err := tx.isIntroduced(room, peer, n.Kind); err != nil || !introduced {
			return err
		}
	}
	t := queue.Task{Room: room, Peer: peer, Kind: taskOf[n.Kind], ExpiresAt: int64(n.ExpiresAt)}
	if n.Replaces {
		return tx.queue().Renew(t)
	}
	return tx.queue().Ensure(t)
}

// isIntroduced reports whether a notice can reach a member without a new introduction. A departure also
// follows a state that is still queued.
func (tx txn) isIntroduced(room, peer string, kind roster.NoticeKind) (bool, error) {
	if kind != roster.NoticeDeparture {
		return tx.isConnected(peer)
	}
	reachable, err := tx.staysReachable(room, peer)
	unfinished, err2 := tx.queue().Has(room, peer, syncType)
	return reachable || unfinished, cmp.Or(err, err2)
}

// updateRelays gives the owner, and each member without a relay, the first in its cached descriptor.
func (tx txn) updateRelays(s *roster.State) error {
	for _, m := range s.Members.Present() {
		if m.Relay != "" && m.ACEID != s.Owner {
			continue
		}
		raw, err := tx.Store.Descriptor(m.ACEID)
		if err != nil {
			return err
		}
		if raw == nil {
			continue
		}
		agent, err := descriptor.DecodeStored(raw)
		if err == nil && len(agent.Relays) > 0 && agent.Relays[0] != m.Relay {
			err = tx.record(s, roster.Moved{ACEID: m.ACEID, Relay: agent.Relays[0]})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteRestore tells the rooms of a restored store that they are from a backup. The invitations in the
// backup end, like its links, because their holders may have joined and been removed since.
func (tx txn) noteRestore() error {
	if restored, err := tx.Store.TakeRestored(); err != nil || !restored {
		return err
	}
	if err := tx.Run("DELETE FROM room_invitation WHERE outgoing /* scans: once after a restore */"); err != nil {
		return err
	}
	return tx.applyToAll(roster.Restored{})
}

// noteOtherInstallation asks the members to repeat the changes and withdrawals that another
// installation may have fetched.
func (tx txn) noteOtherInstallation() error {
	if changed, err := tx.Store.TakeInstallationChange(); err != nil || !changed {
		return err
	}
	return tx.applyToAll(roster.Missed{})
}

// applyToAll applies an event to each room that this identity is in.
func (tx txn) applyToAll(e roster.Event) error {
	ids, err := tx.Texts("SELECT id FROM room WHERE state = 'member' /* scans: the events are rare */")
	for i := 0; err == nil && i < len(ids); i++ {
		err = tx.apply(ids[i], e)
	}
	return err
}
