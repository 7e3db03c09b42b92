// Package queue repeats the control messages of rooms until their recipients have them.
//
// A task is a message that a peer must get. Its message is built when it enters the outbox, and
// again whenever it expires there. A member who was away therefore gets the current content.
package queue

import (
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Durations in seconds.
const (
	Day = 86400
	// LongLifetime is how long a withdrawal, or a change from or to the owner, is offered. Contacts
	// resume for as long.
	LongLifetime = 400 * Day
	// Lifetime is how long other tasks last.
	Lifetime = 30 * Day
)

// Task is a control message that a peer must get.
type Task struct {
	Seq        int64 // the queue assigns it
	Room, Peer string
	Kind       string // selects the [Handler]; it need not be the type of the message
	// Body is what the handler needs to build the message. A task without one stands for this
	// identity's present state, and there is at most one for each room, peer and kind.
	Body      string
	MessageID string // "" unless a message is in the outbox
	ExpiresAt int64
}

// Handler has the rules for some kinds of tasks.
type Handler struct {
	Kinds []string
	// IsOver reports whether a task has failed or expired, and records its outcome, also a delivery.
	// last is the task's message in the outbox, or the zero entry. A delivered task always ends.
	IsOver func(t Task, last store.OutboxEntry) (bool, error)
	// AwaitsExpiry repeats a message only after its expiry is stored. Until then a receipt may wait
	// at the relay, so IsOver cannot tell whether the message has failed.
	AwaitsExpiry bool
	// Send queues a task's message with [Queue.Send]. If there is none, the task ends, unless later
	// asks for another try after a day.
	Send func(t Task) (messageID string, later bool, err error)
}

// Queue is the queue within one transaction.
type Queue struct{ tx *feature.Tx }

// In returns the queue within a transaction.
func In(tx *feature.Tx) Queue { return Queue{tx} }

const selectTasks = "SELECT seq, room, peer, type, body, message_id, expires_at FROM room_task "

func (q Queue) list(query string, args ...any) (all []Task, err error) {
	var t Task
	err = q.tx.Rows(query, args, func() error { all = append(all, t); return nil }, &t.Seq, &t.Room, &t.Peer, &t.Kind, &t.Body, &t.MessageID, &t.ExpiresAt)
	return all, err
}

// All returns the unfinished tasks.
func (q Queue) All() ([]Task, error) {
	return q.list(selectTasks + "ORDER BY seq /* scans: finished tasks are deleted */")
}

// States returns the tasks without a body.
func (q Queue) States() ([]Task, error) {
	return q.list(selectTasks + "WHERE body = '' ORDER BY seq /* scans: finished tasks are deleted */")
}

// To returns the tasks for a peer.
func (q Queue) To(peer string) ([]Task, error) {
	return q.list(selectTasks+"WHERE peer = ? ORDER BY +seq", peer)
}

// Get returns the task with a number, unless it is finished.
func (q Queue) Get(seq int64) (Task, bool, error) {
	return first(q.list(selectTasks+"WHERE seq = ?", seq))
}

// Find returns the task with the room, peer, kind and body of t, unless it is finished.
func (q Queue) Find(t Task) (Task, bool, error) {
	return first(q.list(selectTasks+"WHERE peer = ? AND room = ? AND type = ? AND body = ?", t.Peer, t.Room, t.Kind, t.Body))
}

func first(list []Task, err error) (Task, bool, error) {
	if len(list) == 0 {
		return Task{}, false, err
	}
	return list[0], true, err
}

// Has reports whether a task without a body is unfinished.
func (q Queue) Has(room, peer, kind string) (bool, error) {
	_, found, err := q.Find(Task{Room: room, Peer: peer, Kind: kind})
	return found, err
}

// HasState reports whether a peer has a task without a body, in one room or, for "", in any.
func (q Queue) HasState(room, peer string) (bool, error) {
	return q.tx.Exists("SELECT 1 FROM room_task WHERE peer = ?1 AND ?2 IN (room, '') AND body = ''", peer, room)
}

// Add stores a task, and returns it with its number. It leaves an equal task in place.
func (q Queue) Add(t Task) (Task, error) {
	q.tx.WantTurn()
	if err := q.tx.Run("INSERT INTO room_task VALUES (NULL, ?, ?, ?, ?, '', 0, ?)", t.Room, t.Peer, t.Kind, t.Body, t.ExpiresAt); err != nil {
		return t, err
	}
	_, err := q.tx.Row("SELECT max(seq) FROM room_task", nil, &t.Seq)
	return t, err
}

// Ensure adds a task unless an equal one has not been delivered yet.
func (q Queue) Ensure(t Task) error {
	old, found, err := q.Find(t)
	if err == nil && !found {
		_, err = q.Add(t)
	}
	if err != nil || !found {
		return err
	}
	q.tx.WantTurn()
	return q.tx.Run(`UPDATE room_task SET message_id = '', expires_at = ? WHERE seq = ?
		AND EXISTS (SELECT 1 FROM outbox WHERE message_id = room_task.message_id AND state = 'delivered')`, t.ExpiresAt, old.Seq)
}

// Renew adds a task in place of an equal one, whose message it stops.
func (q Queue) Renew(t Task) error {
	if err := q.cancel(t); err != nil {
		return err
	}
	_, err := q.Add(t)
	return err
}

// Cancel ends a task without a body, if there is one.
func (q Queue) Cancel(room, peer, kind string) error {
	return q.cancel(Task{Room: room, Peer: peer, Kind: kind})
}

func (q Queue) cancel(t Task) error {
	old, found, err := q.Find(t)
	if err != nil || !found {
		return err
	}
	return q.End(old)
}

// End deletes a task with its message.
func (q Queue) End(t Task) error {
	if err := q.deleteMessage(t); err != nil {
		return err
	}
	return q.tx.Run("DELETE FROM room_task WHERE seq = ?", t.Seq)
}

// Rebuild deletes the message of a task, so that the next run builds it again.
func (q Queue) Rebuild(t Task) error {
	if err := q.deleteMessage(t); err != nil {
		return err
	}
	return q.tx.Run("UPDATE room_task SET message_id = '' WHERE seq = ?", t.Seq)
}

// Wake makes the tasks due that wait because a peer could not get their messages.
func (q Queue) Wake(peer string) error {
	woken, err := q.tx.Exec("UPDATE room_task SET try_at = 0 WHERE peer = ? AND +try_at > 0", peer)
	if woken > 0 {
		q.tx.WantTurn()
	}
	return err
}

// Shorten makes a task expire no later than at a time.
func (q Queue) Shorten(t Task, expiresAt int64) error {
	return q.tx.Run("UPDATE room_task SET expires_at = ?1 WHERE seq = ?2 AND expires_at > ?1", expiresAt, t.Seq)
}

func (q Queue) deleteMessage(t Task) (err error) {
	remove := q.tx.Exec
	if t.Body != "" { // the message may have the texts of posts
		remove = q.tx.Erase
	}
	if t.MessageID != "" {
		_, err = remove("DELETE FROM outbox WHERE message_id = ?", t.MessageID)
	}
	return err
}

// Run advances the due tasks of a handler. It then deletes the delivered messages that had no task,
// whose permits would otherwise make up most of an owner's store.
func (q Queue) Run(h Handler) error {
	// The order of the kinds sends a former owner's transfer before its leave.
	due, err := q.list(selectTasks+"WHERE try_at <= ? ORDER BY iif(body = '', type, '') DESC, +seq", q.tx.Now)
	for i := 0; err == nil && i < len(due); i++ {
		if slices.Contains(h.Kinds, due[i].Kind) {
			err = q.advance(due[i], h)
		}
	}
	if err != nil {
		return err
	}
	return q.tx.Run("DELETE FROM outbox WHERE control AND settled_at > 0 AND +state = 'delivered' AND +type GLOB 'ace-toolkit:room:*' " +
		"AND message_id NOT IN (SELECT message_id FROM room_task WHERE try_at = 0)")
}

func (q Queue) advance(t Task, h Handler) error {
	last, _, err := q.tx.Store.Outbox(t.MessageID)
	if err != nil {
		return err
	}
	over, err := h.IsOver(t, last)
	switch state := delivery.AsOf(last, q.tx.Now).State; {
	case err != nil:
		return err
	case over, state == store.Delivered:
		return q.End(t)
	case state == store.Pending, h.AwaitsExpiry && last.State == store.Pending:
		return nil
	case state == store.Rejected && q.tx.Now < last.SettledAt+Day: // the peer may lack a roster
		return nil
	}
	_, err = q.Start(t, h)
	return err
}

// Start queues the message of a stored task now, and reports whether there is one.
func (q Queue) Start(t Task, h Handler) (queued bool, err error) {
	if t.Body != "" {
		if err := q.deleteMessage(t); err != nil {
			return false, err
		}
	}
	id, later, err := h.Send(t)
	switch {
	case err != nil:
		return false, err
	case id == "" && !later:
		return false, q.End(t)
	}
	return id != "", q.tx.Run("UPDATE room_task SET message_id = ?1, try_at = iif(?1 = '', ?2, 0) WHERE seq = ?3", id, q.tx.Now+Day, t.Seq)
}
