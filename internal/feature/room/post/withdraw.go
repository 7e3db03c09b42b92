package post

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// A withdrawal deletes a post's message, like the user's own deletion, and leaves a mark in the
// timeline. It is stored, so that it also stops a copy that arrives later.

// EntryWithdrawn is the mark of a withdrawn post. Its member is the author, its Ref the post's ID,
// and its Detail the ACE ID of the member who withdrew it.
const EntryWithdrawn EntryKind = "withdrawn"

// EntryWithdrawalUnconfirmed says that its member has not confirmed a withdrawal within 30 days, or
// that this identity has stopped repeating it. Its Ref is the post's ID.
const EntryWithdrawalUnconfirmed EntryKind = "withdrawal_unconfirmed"

// NoLongerOwner is the Detail of an [EntryWithdrawalUnconfirmed] if the member has refused the
// withdrawal after this identity transferred the room.
const NoLongerOwner = "no_longer_owner"

// maxEarlyWithdrawals limits the stored withdrawals of one sender whose posts have not arrived.
const maxEarlyWithdrawals = 1000

// withdrawnRequestSeconds is how long the idempotency key of a withdrawn post is refused. It
// equals the time for which the outbox keeps the key of a finished message.
const withdrawnRequestSeconds = 30 * queue.Day

// ErrWithdrawn is the cause for which [Posts.NewPost] refuses to repeat a withdrawn post.
var ErrWithdrawn = errors.New("the post with this idempotency key was withdrawn")

// The causes for which [Posts.Withdraw] refuses.
var (
	ErrNoPost    = errors.New("no post has that ID")
	ErrNotAuthor = errors.New("only its author or the room's owner can withdraw a post")
	ErrNotAgents = errors.New("an agent can withdraw only the posts that it has written")
)

// Caller is who asks for a withdrawal. The zero value is a person.
type Caller struct {
	Sender policy.Sender
	Agent  string // the name of an agent or a handler, or ""
}

// Withdrawal is the result of [Posts.Withdraw]. The lists have ACE IDs.
type Withdrawal struct {
	RoomID, PostID, Author string
	Repeated               bool     // the post was withdrawn before
	Told                   []string // a withdrawal is queued for them
	Legacy                 []string // their release cannot withdraw posts, so they keep it
	Unreachable            []string // they may have the post, and are blocked or no contact
}

// CheckWithdraw returns the error with which [Posts.Withdraw] would refuse.
func (r Posts) CheckWithdraw(ctx context.Context, prefix string, by Caller) error {
	return r.view(ctx, func(tx Tx) error {
		t, err := tx.findTrace(prefix)
		if err == nil && t.WithdrawnBy == "" {
			_, err = tx.roleFor(t, by)
		}
		return err
	})
}

// roleFor returns the role in which a caller may withdraw a post.
func (tx Tx) roleFor(t Trace, by Caller) (string, error) {
	if by.Sender.IsAutomatic() {
		wrote, err := tx.hasWritten(by, t.record)
		if err == nil && !wrote {
			err = fault.Wrap(fault.NotPermitted, ErrNotAgents)
		}
		return asAuthor, err
	}
	if t.Author == tx.Self {
		return asAuthor, nil
	}
	room, err := tx.Room(t.RoomID)
	if err == nil && (room.State != roomstate.Joined || room.Owner != tx.Self) {
		err = fault.Wrap(fault.NotPermitted, ErrNotAuthor)
	}
	return asOwner, err
}

// hasWritten reports whether an agent or a handler is the author of a post. One without a name
// must be the same kind of sender and have the same token.
func (tx Tx) hasWritten(by Caller, p store.Post) (bool, error) {
	sender := policy.Sender(p.Sender)
	if !p.Own || !sender.IsAutomatic() {
		return false, nil
	}
	var agent, token string
	_, err := tx.Row("SELECT coalesce(nullif(agent, '-'), ''), token FROM post LEFT JOIN agent_outgoing USING (message_id) WHERE id = ?", []any{p.ID}, &agent, &token)
	return agent == by.Agent && (agent != "" || sender == by.Sender && token == tx.token()), err
}

// Withdraw deletes a post here, stops its copies and asks the members to delete it. prefix is as
// for [Posts.Trace]. The owner of this identity is told if an agent has called.
//
// For a post that is withdrawn already, its author or the owner asks the members again. Another
// caller changes nothing.
//
// Codes: those of Trace; not_permitted, with [ErrNotAuthor] or [ErrNotAgents].
func (r Posts) Withdraw(ctx context.Context, prefix string, by Caller) (w Withdrawal, err error) {
	if t, err := r.Trace(ctx, prefix); err == nil {
		r.recheckLegacy(ctx, t.RoomID)
	}
	err = r.change(ctx, func(tx Tx) error {
		t, err := tx.findTrace(prefix)
		if err != nil {
			return err
		}
		w = Withdrawal{RoomID: t.RoomID, PostID: t.PostID, Author: t.Author, Repeated: t.WithdrawnBy != ""}
		role, err := tx.roleFor(t, by)
		if w.Repeated && (errors.Is(err, fault.NotPermitted) || t.ref.Post == "") {
			return nil
		} else if err != nil {
			return err
		}
		body := withdrawBody{t.RoomID, t.ref, role}
		room, err := tx.Room(t.RoomID)
		if err != nil {
			return err
		}
		holders, err := tx.holders(room, t)
		if err != nil {
			return err
		}
		if err := tx.announceWithdrawal(room, holders, body, &w); err != nil {
			return err
		}
		if err := tx.withdraw(tx.Self, body); err != nil {
			return err
		}
		if err := tx.Run("UPDATE room_deleted_post SET left_here = ? WHERE id = ?", len(holders) > 0, t.PostID); err != nil || !by.Sender.IsAutomatic() {
			return err
		}
		return notify.Owner(tx.Store, "An agent has withdrawn one of its posts.", tx.Now)
	})
	if err != nil {
		return Withdrawal{}, err
	}
	return w, r.Endpoint.Store().Scrub(context.WithoutCancel(ctx))
}

// announceWithdrawal queues a withdrawal for everybody who may have the post. That includes the
// members who joined later, because anybody may have shared it with them.
func (tx Tx) announceWithdrawal(room roomstate.Room, holders []string, body withdrawBody, w *Withdrawal) error {
	if len(holders) == 0 {
		return nil
	}
	for _, m := range room.Members {
		holds := slices.Contains(holders, m.ACEID)
		if m.ACEID == tx.Self || m.Gone && !holds {
			continue
		}
		queued, err := tx.startWithdrawal(m.ACEID, body)
		legacy, err2 := tx.isLegacy(room.ID, m.ACEID)
		switch err := cmp.Or(err, err2); {
		case err != nil:
			return err
		case queued:
			w.Told = append(w.Told, m.ACEID)
		case holds && legacy:
			w.Legacy = append(w.Legacy, m.ACEID)
		case holds:
			w.Unreachable = append(w.Unreachable, m.ACEID)
		}
	}
	return nil
}

// startWithdrawal queues a withdrawal for a peer in place of an equal one, and reports whether its
// message could be queued.
func (tx Tx) startWithdrawal(peer string, body withdrawBody) (queued bool, err error) {
	t := queue.Task{Room: body.Room, Peer: peer, Kind: withdrawType, Body: string(queue.Encode(body)), ExpiresAt: tx.Now + queue.LongLifetime}
	earlier, found, err := tx.queue().Find(t)
	if found {
		err = tx.queue().End(earlier)
	}
	if err != nil {
		return false, err
	}
	return tx.startTask(t)
}

// holders returns the identities that may have a post, as far as this identity knows.
func (tx Tx) holders(room roomstate.Room, t Trace) (peers []string, err error) {
	if t.neverLeft {
		return nil, nil
	}
	if !t.record.Own {
		for _, m := range room.Members {
			if had, err := tx.mayHave(room.ID, m, t); err != nil {
				return nil, err
			} else if had || m.ACEID == t.Author || m.ACEID == tx.Self {
				peers = append(peers, m.ACEID)
			}
		}
		return peers, nil
	}
	// A restored store does not know which attempts were made after its backup.
	return tx.Texts(`SELECT c.peer FROM room_copy AS c CROSS JOIN outbox AS o USING (message_id) WHERE c.room = ?1 AND c.post = ?2
		AND (o.attempts > 0 OR o.claimed_until <> 0 OR o.restored OR o.state = 'delivered' OR o.type = 'ace-toolkit:file:1' AND ?4)
		UNION SELECT peer FROM room_share_post WHERE post_id = ?3`,
		room.ID, t.ref.Post, t.PostID, feature.Approval(t.record.Approval) != feature.ApprovalMissing)
}

// mayHave estimates whether a member was sent a post. A former member was if it belonged to the room
// after the post was written, or after its author's roster was made. That roster's number is its time.
func (tx Tx) mayHave(room string, m roomstate.Member, t Trace) (bool, error) {
	if !m.Gone {
		return m.JoinedAt <= t.writtenAt, nil
	}
	since := t.writtenAt
	if t.roster > 0 {
		since = min(since, t.roster/1000+1)
	}
	return tx.Exists("SELECT 1 FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND member = ? AND at >= ? AND +kind IN (?, ?, ?)",
		room, m.ACEID, since*1000, string(EntryLeft), string(EntryRemoved), string(EntryGone))
}

func (tx Tx) onWithdraw(from string, body withdrawBody) error {
	if err := body.check(from); err != nil {
		return err
	}
	if body.As == asOwner {
		owns, err := tx.Exists("SELECT 1 FROM room WHERE id = ? AND owner = ?", body.Room, from)
		if err != nil || !owns { // the sender repeats it, so a transfer has time to arrive
			return cmp.Or[error](err, fault.New(fault.NotPermitted, "the sender does not own the room"))
		}
		if kept, err := tx.predatesOwner(body); err != nil || kept {
			return cmp.Or[error](err, fault.New(fault.NotPermitted, "the recipient has the post from an earlier membership under another owner"))
		}
	}
	if body.As == asSharer {
		if err := tx.onReminder(from, body); err != nil {
			return err
		}
	}
	return tx.withdraw(from, body)
}

// OwnerUnproven is the Ref of an [EntryOwner] for an owner who has admitted this identity again,
// and is not the owner whom it followed before.
const OwnerUnproven = "unproven"

// predatesOwner reports whether a post was stored before the room got an unproven owner. Any former
// member can invite this identity under the room's ID, and must not be able to delete what it has kept.
func (tx Tx) predatesOwner(body withdrawBody) (bool, error) {
	return tx.Exists(`SELECT 1 FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ?1 AND +kind = 'owner' AND ref = ?2
		AND +seq > coalesce((SELECT seq FROM room_entry INDEXED BY room_entry_post WHERE kind = 'post' AND room = ?1 AND ref = ?3 AND member = ?4),
			(SELECT entry FROM room_shared WHERE post_id = ?5))`, body.Room, OwnerUnproven, body.Post, body.Author, body.idIn(body.Room))
}

// withdraw applies and stores a withdrawal whose sender has its role.
func (tx Tx) withdraw(from string, body withdrawBody) error {
	postID := body.idIn(body.Room)
	requestID, err := tx.requestOf(body)
	if err != nil {
		return err
	}
	err = tx.Run("INSERT OR IGNORE INTO room_withdrawal VALUES (NULL, ?, ?, ?, ?, ?, 0, ?, ?, ?)", postID, from, body.As, body.Room, body.Author, tx.Now, requestID, body.Post)
	if err != nil {
		return err
	}
	erase := tx.erasePost
	if body.As == asSharer {
		erase = tx.eraseSharedCopy
	}
	messageIDs, erased, err := erase(from, body)
	if err != nil {
		return err
	}
	if erased || from == tx.Self {
		if err := tx.noteApplied(postID, from, body.As, messageIDs...); err != nil {
			return err
		}
	}
	if body.As != asSharer {
		if err := tx.Run("UPDATE room_file SET examined = 0 WHERE post_id = ?", postID); err != nil {
			return err
		}
		if err := tx.dropReminders(body.Room, postID); err != nil {
			return err
		}
	}
	if erased || body.As != asSharer { // the user may have deleted the post after sharing it
		if err := tx.withdrawFromShares(from, body); err != nil {
			return err
		}
	}
	return tx.Run(`DELETE FROM room_withdrawal WHERE seq IN (SELECT seq FROM room_withdrawal WHERE sender = ? AND applied = 0
		ORDER BY seq DESC LIMIT -1 OFFSET ?)`, from, int64(maxEarlyWithdrawals))
}

// requestOf returns the idempotency key with which this identity has written a post, or "".
func (tx Tx) requestOf(body withdrawBody) (requestID string, err error) {
	if body.Author == tx.Self && body.As != asSharer {
		_, err = tx.Row("SELECT request_id FROM room_copy CROSS JOIN outbox USING (message_id) WHERE room = ? AND post = ? AND +request_id <> ''",
			[]any{body.Room, body.Post}, &requestID)
	}
	return requestID, err
}

// refuseWithdrawnRequest fails with [ErrWithdrawn] for the idempotency key of a withdrawn post. A
// caller that repeats its request would otherwise post the text again.
func (tx Tx) refuseWithdrawnRequest(room, requestID string) error {
	withdrawn, err := tx.Exists("SELECT 1 FROM room_withdrawal WHERE room = ? AND request_id = ? AND at > ?", room, requestID, tx.Now-withdrawnRequestSeconds)
	if withdrawn {
		return fault.Wrap(fault.InvalidArgument, ErrWithdrawn)
	}
	return err
}

// noteApplied records that a withdrawal has met its post, and which message IDs the post had.
func (tx Tx) noteApplied(postID, sender, role string, messageIDs ...string) error {
	err := tx.Run("UPDATE room_withdrawal SET applied = 1 WHERE post_id = ? AND sender = ? AND role = ?", postID, sender, role)
	for i := 0; err == nil && i < len(messageIDs); i++ {
		err = tx.Run("INSERT OR IGNORE INTO room_withdrawn_message SELECT ?, seq FROM room_withdrawal WHERE post_id = ? AND sender = ? AND role = ?",
			messageIDs[i], postID, sender, role)
	}
	return err
}

// erasePost deletes a post wherever it is stored, and turns its entry into a mark.
func (tx Tx) erasePost(from string, body withdrawBody) (messageIDs []string, erased bool, err error) {
	postID := body.idIn(body.Room)
	if err := tx.Run(`UPDATE room_entry SET kind = ?, detail = ? WHERE seq = (SELECT entry FROM room_shared WHERE post_id = ?)`, string(EntryWithdrawn), from, postID); err != nil {
		return nil, false, err
	}
	shared, err := tx.Erase("DELETE FROM room_shared WHERE post_id = ?", postID)
	if err != nil {
		return nil, false, err
	}
	withheld, err := tx.eraseWithheld(body)
	if err != nil {
		return nil, false, err
	}
	notices, err := tx.Texts("SELECT message_id FROM agent_notice WHERE post = ?", postID) // an agent may reply to one
	if err != nil {
		return nil, false, err
	}
	if body.Author == tx.Self {
		messageIDs, err = tx.Texts("SELECT message_id FROM room_copy WHERE room = ? AND post = ?", body.Room, body.Post)
	} else { // also one that is outside the room, because its author is not on the roster yet
		messageIDs, err = tx.Texts("SELECT message_id FROM room_received WHERE room = ? AND post = ? AND peer = ?", body.Room, body.Post, body.Author)
	}
	if err == nil && len(messageIDs) > 0 {
		err = tx.eraseMessage(from, body, messageIDs[0])
	}
	messageIDs = slices.Concat(messageIDs, withheld, notices)
	return messageIDs, shared > 0 || len(messageIDs) > 0, err
}

// eraseMessage deletes the message of a post, with all copies and the content of a file.
func (tx Tx) eraseMessage(from string, body withdrawBody, messageID string) error {
	postID := body.idIn(body.Room)
	p, found, err := tx.Store.Post(postID)
	if err != nil {
		return err
	}
	if !found {
		p = store.Post{Author: body.Author, MessageID: messageID}
	}
	mail, found, err := tx.Store.PostMail(p)
	if err != nil || !found {
		return err
	}
	// The mark is a new entry, so that a listener reports it.
	if err := tx.Run(`INSERT INTO room_entry SELECT NULL, e.room, e.at, ?, ?, NULL, ?, ? FROM mail AS m CROSS JOIN room_entry AS e ON e.source = m.source
		WHERE m.folder IN ('inbox', 'archive', 'trash') AND m.position = ?`, body.Author, string(EntryWithdrawn), postID, from, mail.Position); err != nil {
		return err
	}
	return tx.Store.DeleteMail(mail, tx.Now)
}

// eraseWithheld deletes a post from the quarantine, and returns its message IDs.
func (tx Tx) eraseWithheld(body withdrawBody) (ids []string, err error) {
	var id, threadID string
	err = tx.Rows("SELECT message_id, thread_id FROM withheld WHERE +peer = ? AND thread_id GLOB 'room/*' /* scans: the quarantine is bounded */", []any{body.Author}, func() error {
		if p, ok := threadid.ParsePost(threadID); ok && p.Room == body.Room && p.ID == body.Post {
			ids = append(ids, id)
		}
		return nil
	}, &id, &threadID)
	for i := 0; err == nil && i < len(ids); i++ {
		_, err = tx.Erase("DELETE FROM withheld WHERE message_id = ? AND peer = ?", ids[i], body.Author)
	}
	return ids, err
}

// storedWithdrawal is a withdrawal by the author or the owner. applied says that it has met its post.
type storedWithdrawal struct {
	sender, role string
	applied      bool
}

func (tx Tx) withdrawalOf(postID string) (w storedWithdrawal, found bool, err error) {
	found, err = tx.Row("SELECT sender, role, applied FROM room_withdrawal WHERE post_id = ? AND +role <> ? ORDER BY +applied DESC", []any{postID, asSharer},
		&w.sender, &w.role, &w.applied)
	return w, found, err
}

// Discards reports whether a post arrives after its withdrawal. It then adds the post's mark.
func (tx Tx) Discards(m feature.Message) (bool, error) {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return false, nil
	}
	postID := p.IDFor(m.Peer)
	w, withdrawn, err := tx.withdrawalOf(postID)
	if err != nil || !withdrawn {
		return false, err
	}
	member, err := tx.BothBelong(p.Room, m.Peer)
	if err != nil || !member || w.applied {
		return true, err
	}
	if err := tx.noteApplied(postID, w.sender, w.role, m.ID); err != nil {
		return true, err
	}
	p.WrittenAt = p.ShownAt(m.SentAt, tx.Now)
	_, err = tx.placeWithoutMessage(p, Entry{Kind: EntryWithdrawn, Member: m.Peer, Ref: postID, Detail: w.sender})
	return true, err
}
