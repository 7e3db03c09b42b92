package room

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// A task is a control message that a peer must get. It is queued again, with the content of
// that moment, whenever it expires. A member who was away therefore gets the current state.

const (
	day = 86400
	// ownerTaskSeconds is how long a change is offered from or to the owner. Contacts resume for as long.
	ownerTaskSeconds = 400 * day
	// taskSeconds is how long other tasks last.
	taskSeconds = 30 * day
)

// passOnKind is the task of a former member that passes on the leaves of others.
const passOnKind = "pass-on"

type task struct {
	membership
	// kind is syncType for the state of the room, leaveType for this identity's departure,
	// passOnKind, inviteType, or reportType for a request to enter. It need not be the message's type.
	kind      string
	messageID string // "" before the first message is queued
	expiresAt int64
}

// upkeep does what the tables call for. Each step has its own transaction, so that one that
// fails, for example without a signing key, does not stop the others.
func (r Rooms) upkeep(ctx context.Context) error {
	var used bool
	err := r.view(ctx, func(tx txn) (err error) {
		used, err = tx.exists(`SELECT 1 FROM room UNION ALL SELECT 1 FROM room_task UNION ALL SELECT 1 FROM room_invitation
			UNION ALL SELECT 1 FROM room_post_task UNION ALL SELECT 1 FROM room_contact WHERE review = 1 /* scans: one row is read */`)
		return err
	})
	if err != nil || !used {
		return err
	}
	err = r.connect(ctx) // first, because a member whose permit has arrived needs no offer
	var overdue []Member
	introduce := func(tx txn) (err error) { overdue, err = tx.introduce(); return err }
	for _, step := range []func(txn) error{txn.admitAnswered, txn.startComparisons, txn.runPostTasks, txn.runTasks, introduce, txn.catchUp, txn.prune} {
		err = errors.Join(err, r.update(ctx, step))
	}
	r.lookUp(ctx, overdue)
	r.sweepWithdrawnFiles(ctx)
	return errors.Join(err, r.endContacts(ctx))
}

func (tx txn) prune() error {
	return tx.run("DELETE FROM room_invitation WHERE expires_at <= ?", tx.Now)
}

// expiryFor returns when a new task about the membership expires.
func (tx txn) expiryFor(room Room, peer string) int64 {
	if room.Owner == tx.self || room.Owner == peer {
		return tx.Now + ownerTaskSeconds
	}
	return tx.Now + taskSeconds
}

// newTask returns a task that lasts for taskSeconds.
func (tx txn) newTask(room, peer, kind string) task {
	return task{membership: membership{room, peer}, kind: kind, expiresAt: tx.Now + taskSeconds}
}

// ensureTask adds a task unless its message is in flight.
func (tx txn) ensureTask(t task) error {
	if t.peer == tx.self {
		return nil
	}
	tx.WantTurn()
	return tx.run(`INSERT INTO room_task VALUES (?, ?, ?, '', ?) ON CONFLICT DO UPDATE SET message_id = '', expires_at = excluded.expires_at
		WHERE EXISTS (SELECT 1 FROM outbox WHERE message_id = room_task.message_id AND state = 'delivered')`, t.peer, t.room, t.kind, t.expiresAt)
}

// renewTask adds a task whose content has changed, and stops the retries of the old content.
func (tx txn) renewTask(t task) error {
	if err := tx.cancelTask(t.room, t.peer, t.kind); err != nil {
		return err
	}
	return tx.ensureTask(t)
}

// hasTask reports whether a task is unfinished.
func (tx txn) hasTask(room, peer, kind string) (bool, error) {
	return tx.exists("SELECT 1 FROM room_task WHERE peer = ? AND room = ? AND type = ?", peer, room, kind)
}

// cancelTask deletes a task, if there is one, with its message.
func (tx txn) cancelTask(room, peer, kind string) error {
	if err := tx.run("DELETE FROM outbox WHERE message_id = (SELECT message_id FROM room_task WHERE peer = ? AND room = ? AND type = ?)", peer, room, kind); err != nil {
		return err
	}
	return tx.run("DELETE FROM room_task WHERE peer = ? AND room = ? AND type = ?", peer, room, kind)
}

func (tx txn) tasks() (all []task, err error) {
	var t task
	// A former owner's transfer goes before its leave.
	err = tx.Rows("SELECT room, peer, type, message_id, expires_at FROM room_task ORDER BY type DESC /* scans: finished tasks are deleted */", nil,
		func() error { all = append(all, t); return nil }, &t.room, &t.peer, &t.kind, &t.messageID, &t.expiresAt)
	return all, err
}

// runTasks advances every task. It then deletes the delivered control messages, whose permits
// and rosters would otherwise make up most of an owner's store.
func (tx txn) runTasks() error {
	tasks, err := tx.tasks()
	rooms, known := map[string]Room{}, signatures{}
	for i := 0; err == nil && i < len(tasks); i++ {
		room, loaded := rooms[tasks[i].room]
		if !loaded {
			room, _, err = tx.room(tasks[i].room)
			room.ID = tasks[i].room
			rooms[room.ID] = room
		}
		if err == nil {
			err = tx.runTask(room, tasks[i], known)
		}
	}
	for id, room := range rooms {
		if err == nil && room.State == "" {
			err = tx.eraseStatements(id)
		}
	}
	if err != nil {
		return err
	}
	return tx.run("DELETE FROM outbox WHERE control AND settled_at > 0 AND +state = 'delivered' AND +type GLOB 'ace-toolkit:room:*' " +
		"AND message_id NOT IN (SELECT message_id FROM room_post_task WHERE try_at = 0)")
}

// runTask queues a task's message, or deletes a task that is finished. room has only its ID if
// this identity has never joined it, or has deleted it.
func (tx txn) runTask(room Room, t task, known signatures) error {
	entry, _, err := tx.Store.Outbox(t.messageID)
	if err != nil {
		return err
	}
	switch state := delivery.AsOf(entry, tx.Now).State; {
	case state == store.Delivered && t.kind == syncType:
		if err := tx.noteDelivery(room, t.peer, entry.Type); err != nil {
			return err
		}
		return tx.cancelTask(t.room, t.peer, t.kind)
	case state == store.Delivered, t.expiresAt <= tx.Now:
		return tx.cancelTask(t.room, t.peer, t.kind)
	case state == store.Rejected && t.kind == reportType:
		if err := tx.cancelTask(t.room, t.peer, t.kind); err != nil {
			return err
		}
		return tx.dropInvitation(t.room, t.peer, false)
	case state == store.Pending, state == store.Rejected && tx.Now < entry.SettledAt+day:
		return nil
	}
	messageType, body, err := tx.taskMessage(room, t, known)
	var id string
	if err == nil && body != nil {
		id, err = tx.send(t.peer, messageType, body)
	}
	if err == nil && t.kind == syncType {
		err = tx.run("UPDATE room_member SET told = ? WHERE room = ? AND peer = ?", room.digest(), t.room, t.peer)
	}
	if err != nil {
		return err
	}
	if id == "" {
		return tx.cancelTask(t.room, t.peer, t.kind)
	}
	return tx.run("UPDATE room_task SET message_id = ? WHERE peer = ? AND room = ? AND type = ?", id, t.peer, t.room, t.kind)
}

// noteDelivery assumes that a member has the version that it was sent. If it has not, it answers.
// A legacy member does not answer a restored identity, so its receipt confirms the room.
func (tx txn) noteDelivery(room Room, peer, messageType string) error {
	if messageType != syncType {
		if err := tx.confirmByLegacy(room, peer); err != nil || messageType == reportType {
			return err
		}
	}
	return tx.run(`UPDATE room_member SET peer_term = ?1, peer_number = ?2 WHERE room = ?3 AND peer = ?4 AND told = ?5
		AND (peer_term, peer_number) < (?1, ?2)`, room.version.Term, room.version.Number, room.ID, peer, room.digest())
}

// taskMessage returns the current content of a task. body is nil if it is no longer needed.
func (tx txn) taskMessage(room Room, t task, known signatures) (messageType string, body any, err error) {
	if t.kind == inviteType || t.kind == reportType {
		i, open, err := tx.invitation(t.room, t.peer, t.kind == inviteType)
		switch {
		case open && i.Outgoing:
			body = invite{t.room, i.Title, i.Members}
		case open && i.Accepted:
			body = report{Room: t.room, Name: i.ownName}
		case !open && t.kind == reportType && room.State == "":
			body = report{Room: t.room}
		}
		return t.kind, body, err
	}
	canSync, err := tx.canSync(t.room, t.peer)
	switch {
	case err != nil || t.kind == leaveType && room.State == Joined, t.kind == passOnKind && !canSync:
		return "", nil, err
	case !canSync && t.kind == leaveType:
		body, err = tx.legacyLeave(room)
		return leaveType, body, err
	case !canSync:
		return tx.legacyState(room, t.peer)
	case t.kind == syncType && room.State != Joined && room.Has(t.peer): // the departure has the same statements
		return "", nil, nil
	}
	if _, found, err := tx.statement(t.room, slotDeparture, tx.self); err != nil {
		return "", nil, err
	} else if !found && t.kind == leaveType {
		body, err = tx.legacyLeave(room)
		return leaveType, body, err
	}
	body, err = tx.syncFor(room, t.peer, known)
	return syncType, body, err
}

// Untold returns the ACE IDs of those for whom no relay has accepted this identity's latest
// state or leave, by the room's ID.
func (r Rooms) Untold(ctx context.Context) (peers map[string][]string, err error) {
	err = r.view(ctx, func(tx txn) error {
		peers = map[string][]string{}
		tasks, err := tx.tasks()
		for _, t := range tasks {
			if t.kind != syncType && t.kind != leaveType || slices.Contains(peers[t.room], t.peer) {
				continue
			}
			entry, _, err := tx.Store.Outbox(t.messageID)
			if err != nil {
				return err
			}
			if entry.Relay == "" && entry.State != store.Delivered {
				peers[t.room] = append(peers[t.room], t.peer)
			}
		}
		return err
	})
	return peers, err
}

// RetryTasks attempts the tasks that no relay has accepted, ahead of their schedule.
func (r Rooms) RetryTasks(ctx context.Context) error {
	return r.change(ctx, func(tx txn) error {
		tasks, err := tx.tasks()
		for i := 0; err == nil && i < len(tasks); i++ {
			r.Endpoint.FeatureHost().SendSoon(tasks[i].peer)
			err = tx.Store.MakeDue(tasks[i].messageID, tx.Now)
		}
		if err != nil {
			return err
		}
		return r.retryPostTasks(tx)
	})
}
