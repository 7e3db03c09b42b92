package room

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

const day = queue.Day

// passOnKind is the task of a former member that passes on the leaves of others.
const passOnKind = "pass-on"

// taskKinds are the tasks of the membership: this identity's state of the room, its departure, the
// leaves of others, an invitation, and a request to enter.
var taskKinds = []string{syncType, leaveType, passOnKind, inviteType, reportType}

// upkeep does what the tables call for. Each step has its own transaction, so that one that
// fails, for example without a signing key, does not stop the others.
func (r Rooms) upkeep(ctx context.Context) error {
	var used bool
	err := r.view(ctx, func(tx txn) (err error) {
		used, err = tx.Exists(`SELECT 1 FROM room UNION ALL SELECT 1 FROM room_task UNION ALL SELECT 1 FROM room_invitation
			UNION ALL SELECT 1 FROM room_contact WHERE review = 1 /* scans: one row is read */`)
		return err
	})
	if err != nil || !used {
		return err
	}
	err = r.connect(ctx) // first, because a member whose permit has arrived needs no offer
	var overdue []Member
	introduce := func(tx txn) (err error) { overdue, err = tx.introduce(); return err }
	runPostTasks := func(tx txn) error { return tx.posts().RunTasks() }
	catchUp := func(tx txn) error { return tx.posts().CatchUp() }
	for _, step := range []func(txn) error{txn.admitAnswered, txn.startComparisons, runPostTasks, txn.runTasks, introduce, catchUp, txn.prune} {
		err = errors.Join(err, r.update(ctx, step))
	}
	roomstate.LookUp(ctx, r.Endpoint.FeatureHost(), overdue) // the next offer repeats a lookup that fails
	r.posts().SweepWithdrawnFiles(ctx)
	return errors.Join(err, r.endContacts(ctx))
}

func (tx txn) prune() error {
	return tx.Run("DELETE FROM room_invitation WHERE expires_at <= ?", tx.Now)
}

// expiryFor returns when a new task about the membership expires.
func (tx txn) expiryFor(room Room, peer string) int64 {
	if room.Owner == tx.self || room.Owner == peer {
		return tx.Now + queue.LongLifetime
	}
	return tx.Now + queue.Lifetime
}

// newTask returns a task that lasts for [queue.Lifetime].
func (tx txn) newTask(room, peer, kind string) queue.Task {
	return queue.Task{Room: room, Peer: peer, Kind: kind, ExpiresAt: tx.Now + queue.Lifetime}
}

// ensureTask adds a task unless its message is in flight.
func (tx txn) ensureTask(t queue.Task) error {
	if t.Peer == tx.self {
		return nil
	}
	return tx.queue().Ensure(t)
}

// renewTask adds a task whose content has changed, and stops the retries of the old content.
func (tx txn) renewTask(t queue.Task) error {
	if t.Peer == tx.self {
		return nil
	}
	return tx.queue().Renew(t)
}

// runTasks advances the tasks of the membership.
func (tx txn) runTasks() error {
	rooms := map[string]Room{}
	err := tx.queue().Run(tx.taskHandler(rooms))
	for id, room := range rooms {
		if err == nil && room.State == "" {
			err = tx.eraseStatements(id)
		}
	}
	return err
}

// taskHandler returns the rules for the tasks of the membership, and loads their rooms into rooms. A
// room has only its ID if this identity has never joined it, or has deleted it.
func (tx txn) taskHandler(rooms map[string]Room) queue.Handler {
	known := signatures{}
	return queue.Handler{
		Kinds: taskKinds,
		IsOver: func(t queue.Task, last store.OutboxEntry) (bool, error) {
			if _, loaded := rooms[t.Room]; !loaded {
				room, _, err := tx.room(t.Room)
				if err != nil {
					return false, err
				}
				room.ID = t.Room
				rooms[t.Room] = room
			}
			switch {
			case last.State == store.Delivered && t.Kind == syncType:
				return true, tx.noteDelivery(rooms[t.Room], t.Peer, last.Type)
			case last.State == store.Rejected && t.Kind == reportType && t.ExpiresAt > tx.Now:
				return true, tx.dropInvitation(t.Room, t.Peer, false)
			}
			return t.ExpiresAt <= tx.Now, nil
		},
		Send: func(t queue.Task) (id string, later bool, err error) {
			room := rooms[t.Room]
			messageType, body, err := tx.taskMessage(room, t, known)
			if err == nil && body != nil {
				id, err = tx.queue().Send(t.Peer, messageType, body)
			}
			if err == nil && t.Kind == syncType {
				err = tx.Run("UPDATE room_member SET told = ? WHERE room = ? AND peer = ?", room.digest(), t.Room, t.Peer)
			}
			return id, false, err
		},
	}
}

// noteDelivery assumes that a member has the version that it was sent. If it has not, it answers.
// A legacy member does not answer a restored identity, so its receipt confirms the room.
func (tx txn) noteDelivery(room Room, peer, messageType string) error {
	if messageType != syncType {
		if err := tx.confirmByLegacy(room, peer); err != nil || messageType == reportType {
			return err
		}
	}
	return tx.Run(`UPDATE room_member SET peer_term = ?1, peer_number = ?2 WHERE room = ?3 AND peer = ?4 AND told = ?5
		AND (peer_term, peer_number) < (?1, ?2)`, room.version.Term, room.version.Number, room.ID, peer, room.digest())
}

// taskMessage returns the current content of a task. body is nil if it is no longer needed.
func (tx txn) taskMessage(room Room, t queue.Task, known signatures) (messageType string, body any, err error) {
	if t.Kind == inviteType || t.Kind == reportType {
		i, open, err := tx.invitation(t.Room, t.Peer, t.Kind == inviteType)
		switch {
		case open && i.Outgoing:
			body = invite{t.Room, i.Title, i.Members}
		case open && i.Accepted:
			body = report{Room: t.Room, Name: i.ownName}
		case !open && t.Kind == reportType && room.State == "":
			body = report{Room: t.Room}
		}
		return t.Kind, body, err
	}
	canSync, err := tx.canSync(t.Room, t.Peer)
	switch {
	case err != nil || t.Kind == leaveType && room.State == Joined, t.Kind == passOnKind && !canSync:
		return "", nil, err
	case !canSync && t.Kind == leaveType:
		body, err = tx.legacyLeave(room)
		return leaveType, body, err
	case !canSync:
		return tx.legacyState(room, t.Peer)
	case t.Kind == syncType && room.State != Joined && room.Has(t.Peer): // the departure has the same statements
		return "", nil, nil
	}
	if _, found, err := tx.statement(t.Room, slotDeparture, tx.self); err != nil {
		return "", nil, err
	} else if !found && t.Kind == leaveType {
		body, err = tx.legacyLeave(room)
		return leaveType, body, err
	}
	body, err = tx.syncFor(room, t.Peer, known)
	return syncType, body, err
}

// Untold returns the ACE IDs of those for whom no relay has accepted this identity's latest
// state or leave, by the room's ID.
func (r Rooms) Untold(ctx context.Context) (peers map[string][]string, err error) {
	err = r.view(ctx, func(tx txn) error {
		peers = map[string][]string{}
		tasks, err := tx.queue().States()
		for _, t := range tasks {
			if t.Kind != syncType && t.Kind != leaveType || slices.Contains(peers[t.Room], t.Peer) {
				continue
			}
			entry, _, err := tx.Store.Outbox(t.MessageID)
			if err != nil {
				return err
			}
			if entry.Relay == "" && entry.State != store.Delivered {
				peers[t.Room] = append(peers[t.Room], t.Peer)
			}
		}
		return err
	})
	return peers, err
}

// RetryTasks attempts the tasks that no relay has accepted, ahead of their schedule.
func (r Rooms) RetryTasks(ctx context.Context) error {
	return r.change(ctx, func(tx txn) error {
		tasks, err := tx.queue().All()
		for i := 0; err == nil && i < len(tasks); i++ {
			r.Endpoint.FeatureHost().SendSoon(tasks[i].Peer)
			err = tx.Store.MakeDue(tasks[i].MessageID, tx.Now)
		}
		return err
	})
}
