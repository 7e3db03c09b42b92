package room

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// A task is a control message that a peer must get. It is queued again, with the content of
// that moment, whenever it expires. A member who was away therefore gets the current roster.

const (
	day = 86400
	// rosterSeconds is how long a member is offered a roster. Contacts resume for as long.
	rosterSeconds = 400 * day
	// taskSeconds is how long other tasks last, and all tasks after this identity has left.
	taskSeconds = 30 * day
)

type task struct {
	membership
	messageType, messageID string
	expiresAt              int64
}

// turn does what the tables call for. Each step has its own transaction, so that one that
// fails, for example without a signing key, does not stop the others.
func (r Rooms) turn(ctx context.Context) error {
	var used bool
	err := r.view(ctx, func(tx txn) (err error) {
		used, err = tx.exists("SELECT 1 FROM room UNION ALL SELECT 1 FROM room_task UNION ALL SELECT 1 FROM room_invitation /* scans: one row is read */")
		return err
	})
	if err != nil || !used {
		return err
	}
	err = r.connect(ctx) // first, because a member whose permit has arrived needs no offer
	for _, step := range []func(txn) error{txn.admitAnswered, txn.runTasks, txn.introduce, txn.catchUp, txn.endAdmissions, txn.prune} {
		err = errors.Join(err, r.update(ctx, step))
	}
	return err
}

func (tx txn) prune() error {
	return cmp.Or(
		tx.run("UPDATE room_contact SET review = 1 WHERE peer IN (SELECT peer FROM room_invitation WHERE expires_at <= ?)", tx.Now),
		tx.run("DELETE FROM room_invitation WHERE expires_at <= ?", tx.Now),
	)
}

// ensureTask adds a task unless one is under way.
func (tx txn) ensureTask(room, peer, messageType string) error {
	if peer == tx.self {
		return nil
	}
	lifetime := int64(taskSeconds)
	if messageType == rosterType {
		lifetime = rosterSeconds
	}
	tx.WantTurn()
	return tx.run(`INSERT INTO room_task VALUES (?, ?, ?, '', ?) ON CONFLICT DO UPDATE SET message_id = '', expires_at = excluded.expires_at
		WHERE EXISTS (SELECT 1 FROM outbox WHERE message_id = room_task.message_id AND state = 'delivered')`, peer, room, messageType, tx.Now+lifetime)
}

// renewTask adds a task whose content has changed, and stops the retries of the old content.
func (tx txn) renewTask(room, peer, messageType string) error {
	t := task{membership: membership{room, peer}, messageType: messageType}
	if _, err := tx.Row("SELECT message_id FROM room_task WHERE peer = ? AND room = ? AND type = ?", []any{peer, room, messageType}, &t.messageID); err != nil {
		return err
	}
	return cmp.Or(tx.dropTask(t), tx.ensureTask(room, peer, messageType))
}

func (tx txn) dropTask(t task) error {
	entry, _, err := tx.Store.Outbox(t.messageID)
	if err == nil && entry.State == store.Pending {
		entry.State, entry.SettledAt, entry.Abandoned = store.Expired, tx.Now, true
		err = tx.Store.SaveOutbox(entry)
	}
	return cmp.Or(err, tx.run("DELETE FROM room_task WHERE peer = ? AND room = ? AND type = ?", t.peer, t.room, t.messageType))
}

// limitTasks shortens the tasks of a room that this identity no longer belongs to.
func (tx txn) limitTasks(room *Room) error {
	return tx.run("UPDATE room_task SET expires_at = min(expires_at, ?2) WHERE peer IN (SELECT peer FROM room_member WHERE room = ?1) AND room = ?1",
		room.ID, tx.Now+taskSeconds)
}

func (tx txn) runTasks() error {
	var t task
	var tasks []task
	// A former owner's roster goes before its word that it has left.
	err := tx.Rows("SELECT room, peer, type, message_id, expires_at FROM room_task ORDER BY type DESC /* scans: finished tasks are deleted */", nil,
		func() error { tasks = append(tasks, t); return nil }, &t.room, &t.peer, &t.messageType, &t.messageID, &t.expiresAt)
	rooms := map[string]Room{}
	for i := 0; err == nil && i < len(tasks); i++ {
		room, loaded := rooms[tasks[i].room]
		if !loaded {
			room, _, err = tx.room(tasks[i].room)
			rooms[tasks[i].room] = room
		}
		if err == nil {
			err = tx.runTask(room, tasks[i])
		}
	}
	return err
}

// runTask queues a task's message, or drops a task that is finished.
func (tx txn) runTask(room Room, t task) error {
	entry, _, err := tx.Store.Outbox(t.messageID)
	if err != nil {
		return err
	}
	// A message that ends a membership is finished at the relay. No receipt may come, and
	// the peer's admission must end without delay.
	final := t.messageType == leaveType || t.messageType == rosterType && !room.Has(t.peer)
	switch state := delivery.AsOf(entry, tx.Now).State; {
	case state == store.Delivered, final && entry.Relay != "", t.expiresAt <= tx.Now:
		return tx.dropTask(t)
	case state == store.Rejected && t.messageType == reportType:
		return cmp.Or(tx.dropTask(t), tx.dropInvitation(t.room, t.peer, false))
	case state == store.Pending, state == store.Rejected && tx.Now < entry.SettledAt+day:
		return nil
	}
	body, err := tx.taskBody(room, t)
	var id string
	if err == nil && body != nil {
		id, err = tx.send(t.peer, t.messageType, body)
	}
	if err != nil || id == "" {
		return cmp.Or(err, tx.dropTask(t))
	}
	return tx.run("UPDATE room_task SET message_id = ? WHERE peer = ? AND room = ? AND type = ?", id, t.peer, t.room, t.messageType)
}

// taskBody returns the current content of a task, or nil if it is no longer needed. room is
// zero for a room that this identity has never joined.
func (tx txn) taskBody(room Room, t task) (any, error) {
	switch t.messageType {
	case rosterType:
		return tx.rosterFor(room, t.peer)
	case restoreType:
		if held, _, err := tx.rosterOf(t.room, t.peer); err == nil && held.Tag != "" {
			return held, nil
		} else {
			return nil, err
		}
	case inviteType:
		if i, open, err := tx.invitation(t.room, t.peer, true); err == nil && open {
			return invite{t.room, i.Title, i.Members}, nil
		} else {
			return nil, err
		}
	case reportType:
		if room.State == Joined {
			return report{Room: t.room, Number: room.version.Number}, nil
		}
		if i, _, err := tx.invitation(t.room, t.peer, false); err == nil && i.Accepted {
			return report{Room: t.room, Name: i.ownName}, nil
		} else {
			return nil, err
		}
	}
	own, _ := room.Member(tx.self)
	if room.State == Joined {
		return nil, nil
	}
	return leave{t.room, own.Joined}, nil
}

// rosterFor returns this identity's roster as one peer may see it, or nil.
func (tx txn) rosterFor(room Room, peer string) (any, error) {
	own, found, err := tx.rosterOf(room.ID, tx.self)
	listed, known := findMember(own.Members, peer)
	switch {
	case err != nil || !found || !known:
		return nil, err
	case listed.Gone:
		return own.farewell(listed), nil
	case !room.Has(peer):
		return nil, nil
	}
	_, err = tx.Row("SELECT link FROM room_member WHERE room = ? AND peer = ?", []any{room.ID, peer}, &own.Link)
	return own, err
}
