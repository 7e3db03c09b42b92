package post

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// taskKinds are the tasks of posts. The body of a withdrawal or of the notice of a share is that of its
// message. The body of a part of a share is the ID of the share.
var taskKinds = []string{withdrawType, shareType, sharedType}

func (tx Tx) taskHandler() queue.Handler {
	return queue.Handler{Kinds: taskKinds, IsOver: tx.isOver, AwaitsExpiry: true, Send: tx.sendTask}
}

// RunTasks marks the files that will not arrive, and advances the withdrawals and shares that are due.
func (tx Tx) RunTasks() error {
	if err := tx.examineFiles(); err != nil {
		return err
	}
	if err := tx.repeatWithdrawals(); err != nil {
		return err
	}
	return tx.queue().Run(tx.taskHandler())
}

// startTask stores a task, and reports whether its message could be queued. posts are the IDs of the
// posts in a part of a share.
func (tx Tx) startTask(t queue.Task, posts ...string) (queued bool, err error) {
	t, err = tx.queue().Add(t)
	for i := 0; err == nil && i < len(posts); i++ {
		err = tx.Run("INSERT INTO room_share_post VALUES (NULL, ?, ?, ?, ?)", posts[i], t.Room, t.Peer, t.Seq)
	}
	if err != nil {
		return false, err
	}
	return tx.queue().Start(t, tx.taskHandler())
}

// sendTask queues a task's message. If the member cannot get it, the task stays, so a member that
// updates its release still gets a withdrawal.
func (tx Tx) sendTask(t queue.Task) (messageID string, later bool, err error) {
	var body any = json.RawMessage(t.Body)
	if t.Kind == shareType {
		part, err := tx.partOf(t)
		if err != nil || len(part.Posts) == 0 {
			return "", false, err
		}
		body = part
	}
	legacy, err := tx.isLegacy(t.Room, t.Peer)
	if err == nil && !legacy {
		messageID, err = tx.queue().Send(t.Peer, t.Kind, body)
	}
	return messageID, true, err
}

// isOver reports whether a task has failed, and then tells the user.
func (tx Tx) isOver(t queue.Task, last store.OutboxEntry) (bool, error) {
	present, err := tx.BothBelong(t.Room, t.Peer)
	switch state := delivery.AsOf(last, tx.Now).State; {
	case err != nil, state == store.Delivered:
		return true, err
	case !present && t.Kind == shareType:
		return true, tx.noteFailedShare(t, ShareFailedRefused)
	case present && state != store.Rejected && isOverdueWithdrawal(t, tx.Now):
		return false, tx.noteUnconfirmed(t)
	case last.State == store.Pending:
		return false, nil
	case !present: // further attempts would prolong the contact with a former member
		return true, tx.noteUnconfirmed(t)
	case t.Kind == shareType && state == store.Rejected && last.RemoteCode == string(shareLimit):
		return true, tx.noteFailedShare(t, ShareFailedFull)
	case t.Kind == shareType && state == store.Rejected:
		return true, tx.noteFailedShare(t, ShareFailedRefused)
	case t.Kind == shareType && t.ExpiresAt <= tx.Now:
		return true, tx.noteFailedShare(t, ShareFailedExpired)
	case t.ExpiresAt <= tx.Now:
		return true, tx.noteUnconfirmed(t)
	case state == store.Rejected:
		return tx.onRejected(t)
	}
	return false, nil
}

// onRejected shortens a rejected task. It ends a withdrawal that needs the ownership which this
// identity has passed on, because no later attempt can succeed.
func (tx Tx) onRejected(t queue.Task) (over bool, err error) {
	room, err := tx.Room(t.Room)
	var body withdrawBody
	if err == nil && t.Kind == withdrawType {
		err = json.Unmarshal([]byte(t.Body), &body)
	}
	switch {
	case err != nil:
		return false, err
	case body.As == asOwner && room.Owner != tx.Self:
		return true, tx.noteFailure(t, Entry{Kind: EntryWithdrawalUnconfirmed, Ref: body.idIn(t.Room), Detail: NoLongerOwner})
	}
	return false, tx.queue().Shorten(t, tx.Now+queue.Lifetime)
}

// isOverdueWithdrawal reports whether a withdrawal has been repeated for [queue.Lifetime] and has
// longer than that left. The user is told then, because the member may keep the post until the end.
func isOverdueWithdrawal(t queue.Task, now int64) bool {
	left := t.ExpiresAt - now
	return t.Kind == withdrawType && left > queue.Lifetime && left <= queue.LongLifetime-queue.Lifetime
}

// noteFailedShare tells the user once for each share that a part has failed.
func (tx Tx) noteFailedShare(t queue.Task, reason string) error {
	return tx.noteFailure(t, Entry{Kind: EntryShareFailed, Ref: t.Body, Detail: reason})
}

// noteUnconfirmed tells the user that a member has not confirmed a task, if it is a withdrawal.
func (tx Tx) noteUnconfirmed(t queue.Task) error {
	if t.Kind != withdrawType {
		return nil
	}
	var body withdrawBody
	if err := json.Unmarshal([]byte(t.Body), &body); err != nil {
		return err
	}
	room, err := tx.Room(t.Room)
	switch {
	case err != nil:
		return err
	case room.State == "":
		return notify.Owner(tx.Store, "A member of a room that you have deleted has not confirmed a withdrawal and may keep the post.", tx.Now)
	}
	return tx.noteFailure(t, Entry{Kind: EntryWithdrawalUnconfirmed, Ref: body.idIn(t.Room)})
}

// noteFailure adds an entry about the member of a task, unless the timeline already has it.
func (tx Tx) noteFailure(t queue.Task, e Entry) error {
	e.Member, e.At = t.Peer, tx.Now
	return tx.addOnce(t.Room, e)
}

// addOnce adds an entry unless the timeline has one with its member, kind and Ref.
func (tx Tx) addOnce(room string, e Entry) error {
	known, err := tx.Exists("SELECT 1 FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND member = ? AND kind = ? AND ref = ?",
		room, e.Member, string(e.Kind), e.Ref)
	if err != nil || known {
		return err
	}
	return tx.addEntry(room, e)
}

// UnrelayedTasks returns the ACE IDs of the members of a room for whom a withdrawal or a share is
// queued that no relay has accepted.
func (r Posts) UnrelayedTasks(ctx context.Context, roomID string) (peers []string, err error) {
	err = r.view(ctx, func(tx Tx) error {
		tasks, err := tx.queue().All()
		for _, t := range tasks {
			if t.Room != roomID || !slices.Contains(taskKinds, t.Kind) || slices.Contains(peers, t.Peer) {
				continue
			}
			entry, _, err := tx.Store.Outbox(t.MessageID)
			if err != nil {
				return err
			}
			if entry.State == store.Pending && entry.Relay == "" {
				peers = append(peers, t.Peer)
			}
		}
		return err
	})
	return peers, err
}

// recheckTimeout limits how long an unresponsive relay delays [Posts.recheckLegacy].
const recheckTimeout = 3 * time.Second

// recheckLegacy looks up the members of a room that seem to lack the second profile, because a
// cached descriptor can be older than an upgrade. If that fails, the cached descriptor counts.
func (r Posts) recheckLegacy(ctx context.Context, roomID string) {
	var legacy []roomstate.Member
	_ = r.view(ctx, func(tx Tx) error { // the caller's transaction reports a broken store
		room, err := tx.Room(roomID)
		for _, m := range room.Present() {
			if is, _ := tx.isLegacy(roomID, m.ACEID); is && m.ACEID != tx.Self {
				legacy = append(legacy, m)
			}
		}
		return err
	})
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	roomstate.LookUp(ctx, r.Endpoint.FeatureHost(), legacy)
}

// SweepWithdrawnFiles removes the content of deleted files from the disk, so that a listener does
// not keep a withdrawn one until its next upkeep.
func (r Posts) SweepWithdrawnFiles(ctx context.Context) {
	var garbage bool
	_ = r.view(ctx, func(tx Tx) (err error) {
		garbage, err = tx.Exists("SELECT 1 FROM file_garbage")
		return err
	})
	if garbage {
		_ = r.Endpoint.Store().SweepFiles(ctx) // the garbage stays listed for the next sweep
	}
}

// ErasePeer deletes the posts that an erased peer has written or shared, and its withdrawals.
// It also ends the tasks for that peer.
func (tx Tx) ErasePeer(peer string) error {
	for _, query := range []string{
		"DELETE FROM room_entry WHERE seq IN (SELECT entry FROM room_shared WHERE sharer = ?1 UNION ALL SELECT entry FROM room_shared WHERE author = ?1)",
		"DELETE FROM room_withdrawal WHERE sender = ? AND applied = 0",
		"DELETE FROM room_share_post WHERE peer = ? /* scans: a rare command */",
	} {
		if _, err := tx.Erase(query, peer); err != nil {
			return err
		}
	}
	tasks, err := tx.queue().To(peer)
	for _, t := range tasks {
		if err == nil && slices.Contains(taskKinds, t.Kind) {
			if err = tx.noteUnconfirmed(t); err == nil {
				err = tx.queue().End(t)
			}
		}
	}
	return err
}
