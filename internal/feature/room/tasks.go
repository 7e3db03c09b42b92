package room

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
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
	compare := func(tx txn) error {
		if err := tx.noteRestore(); err != nil {
			return err
		}
		if err := tx.noteOtherInstallation(); err != nil {
			return err
		}
		return tx.noteRejections()
	}
	runPostTasks := func(tx txn) error { return tx.posts().RunTasks() }
	catchUp := func(tx txn) error { return tx.posts().CatchUp() }
	for _, step := range []func(txn) error{txn.admitAnswered, compare, runPostTasks, txn.runTasks, introduce, catchUp, txn.prune} {
		err = errors.Join(err, r.update(ctx, step))
	}
	roomstate.LookUp(ctx, r.Endpoint.FeatureHost(), overdue) // the next offer repeats a lookup that fails
	r.posts().SweepWithdrawnFiles(ctx)
	return errors.Join(err, r.endContacts(ctx))
}

// prune deletes the expired invitations. An accepted one stays for [Rooms.TakeFailedAcceptances].
func (tx txn) prune() error {
	return tx.Run("DELETE FROM room_invitation WHERE expires_at <= ? AND own_name = ''", tx.Now)
}

// newTask returns a task that lasts for [queue.Lifetime].
func (tx txn) newTask(room, peer, kind string) queue.Task {
	return queue.Task{Room: room, Peer: peer, Kind: kind, ExpiresAt: tx.Now + queue.Lifetime}
}

// runTasks advances the tasks of the membership.
func (tx txn) runTasks() error {
	run := tx.newTaskRun()
	err := tx.queue().Run(run.handler())
	for id, s := range run.rooms {
		if err == nil && s.Deleted {
			err = tx.eraseStatements(id)
		}
	}
	return err
}

// taskRun has what one run of the tasks loads and signs once.
type taskRun struct {
	tx     txn
	rooms  map[string]*roster.State
	signed signatures
}

func (tx txn) newTaskRun() taskRun { return taskRun{tx, map[string]*roster.State{}, signatures{}} }

func (r taskRun) handler() queue.Handler {
	return queue.Handler{Kinds: taskKinds, IsOver: r.isOver, Send: r.send}
}

func (r taskRun) state(room string) (*roster.State, error) {
	if r.rooms[room] == nil {
		s, err := r.tx.load(room)
		if err != nil {
			return nil, err
		}
		r.rooms[room] = &s
	}
	return r.rooms[room], nil
}

func (r taskRun) isOver(t queue.Task, last store.OutboxEntry) (bool, error) {
	if last.State != store.Delivered && t.ExpiresAt > r.tx.Now {
		if last.State == store.Rejected && t.Kind == reportType {
			return true, r.tx.Run("UPDATE room_invitation SET expires_at = ? WHERE room = ? AND peer = ? AND NOT outgoing", int64(refused), t.Room, t.Peer)
		}
		return false, nil
	}
	s, err := r.state(t.Room) // the last task of a deleted room ends some of its statements
	if err != nil || last.State != store.Delivered || t.Kind != syncType {
		return true, err
	}
	if last.Type != syncType { // a legacy member does not answer a restored identity
		err = r.tx.confirmByLegacy(s, t.Peer)
	}
	if err != nil || last.Type == reportType {
		return true, err
	}
	return true, r.tx.record(s, roster.Delivered{To: t.Peer})
}

func (r taskRun) send(t queue.Task) (id string, later bool, err error) {
	s, err := r.state(t.Room)
	if err != nil {
		return "", false, err
	}

	messageType, body, err := r.message(s, t)
	if err != nil {
		return "", false, err
	}
	if body != nil {
		id, err = r.tx.queue().Send(t.Peer, messageType, body)
		if err != nil {
			return "", false, err
		}
	}
	if t.Kind != syncType {
		return id, false, nil
	}

	// A member that is no contact now still needs the state once it is one again.
	later = body != nil && s.Status == roster.Joined && s.Members.Has(t.Peer)
	return id, later, r.tx.record(s, roster.Queued{To: t.Peer})
}

// message returns the current content of a task. body is nil if it is no longer needed.
func (r taskRun) message(s *roster.State, t queue.Task) (messageType string, body any, err error) {
	if t.Kind == inviteType || t.Kind == reportType {
		i, open, err := r.tx.invitation(t.Room, t.Peer, t.Kind == inviteType)
		switch {
		case open && i.Outgoing:
			body = invite{t.Room, i.Title, i.Members}
		case open && i.Accepted:
			body = report{Room: t.Room, Name: i.ownName}
		case !open && t.Kind == reportType && s.Status == "":
			body = report{Room: t.Room}
		}
		return t.Kind, body, err
	}
	kind := roster.NoticeKind(slices.Index(taskOf[:], t.Kind))
	canSync, err := r.tx.canSync(t.Room, t.Peer)
	if err != nil {
		return "", nil, err
	}
	if !canSync || kind == roster.NoticeDeparture && s.DepartureOf(s.Self) == nil { // a legacy release has stored no leave
		return r.tx.legacyMessage(s, t.Peer, kind)
	}
	content, needed := s.Compose(t.Peer, kind)
	if !needed {
		return "", nil, nil
	}
	body, err = r.tx.syncFor(s, t.Peer, content, r.signed)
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
