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

// EntryWithdrawalUnconfirmed says that its member has not confirmed a withdrawal, and that this
// identity has stopped repeating it. Its Ref is the post's ID.
const EntryWithdrawalUnconfirmed EntryKind = "withdrawal_unconfirmed"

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
	ErrAmbiguous = errors.New("several posts have IDs that start like that")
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
	Repeated               bool     // the post was withdrawn before, and nothing has changed
	Told                   []string // a withdrawal is queued for them
	Legacy                 []string // their release cannot withdraw posts, so they keep it
	Unreachable            []string // they may have the post, and are blocked or no contact
}

// Trace is what is stored of a post, whether or not it still has a message.
type Trace struct {
	RoomID, PostID, Author string
	WithdrawnBy            string // "" unless it was withdrawn
	SharedBy               string // "" unless only a share has brought it

	ref    postRef
	record store.Post // the zero value unless the post has a message
}

func (p postRef) idIn(room string) string { return Post{Room: room, ID: p.Post}.IDFor(p.Author) }

// Trace returns the post whose ID, or one of whose message IDs, starts with prefix. The prefix must
// consist of hex digits and hyphens. Code: invalid_argument, with [ErrNoPost] or [ErrAmbiguous].
func (r Posts) Trace(ctx context.Context, prefix string) (t Trace, err error) {
	err = r.view(ctx, func(tx Tx) error {
		t, err = tx.findTrace(prefix)
		return err
	})
	return t, err
}

func (tx Tx) findTrace(prefix string) (Trace, error) {
	ids, err := tx.Texts(`SELECT id FROM post WHERE id >= ?1 AND id < ?2
		UNION SELECT id FROM post WHERE message_id >= ?1 AND message_id < ?2
		UNION SELECT p.id FROM room_copy AS c CROSS JOIN post AS p ON p.room = c.room AND p.key = c.post AND p.own WHERE c.message_id >= ?1 AND c.message_id < ?2
		UNION SELECT post_id FROM room_shared WHERE post_id >= ?1 AND post_id < ?2
		UNION SELECT post_id FROM room_withdrawal WHERE post_id >= ?1 AND post_id < ?2 AND +applied
		UNION SELECT post_id FROM room_withdrawn_message CROSS JOIN room_withdrawal ON seq = withdrawal WHERE message_id >= ?1 AND message_id < ?2 LIMIT 2`,
		prefix, prefix+"~")
	switch {
	case err != nil:
		return Trace{}, err
	case len(ids) == 0:
		return Trace{}, fault.Wrapf(fault.InvalidArgument, ErrNoPost, "%.80q", prefix)
	case len(ids) > 1:
		return Trace{}, fault.Wrapf(fault.InvalidArgument, ErrAmbiguous, "%.80q", prefix)
	}
	return tx.trace(ids[0])
}

// trace has only the post's ID if nothing is stored of it.
func (tx Tx) trace(postID string) (Trace, error) {
	t := Trace{PostID: postID}
	p, found, err := tx.Store.Post(postID)
	if err != nil || found {
		t.RoomID, t.Author, t.ref, t.record = p.Room, p.Author, postRef{p.Author, p.Key}, p
		return t, err
	}
	var withdrawn bool
	found, err = tx.Row("SELECT room, author, key, sharer, length(sealed) = 0 FROM room_shared WHERE post_id = ?", []any{postID},
		&t.RoomID, &t.Author, &t.ref.Post, &t.SharedBy, &withdrawn)
	if t.ref.Author = t.Author; withdrawn {
		t.WithdrawnBy = t.SharedBy
	}
	if err == nil && !found {
		_, err = tx.Row("SELECT room, author, sender FROM room_withdrawal WHERE post_id = ? AND +applied", []any{postID}, &t.RoomID, &t.Author, &t.WithdrawnBy)
	}
	return t, err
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
// Codes: those of Trace; not_permitted, with [ErrNotAuthor] or [ErrNotAgents].
func (r Posts) Withdraw(ctx context.Context, prefix string, by Caller) (w Withdrawal, err error) {
	if t, err := r.Trace(ctx, prefix); err == nil && t.WithdrawnBy == "" {
		r.recheckLegacy(ctx, t.RoomID)
	}
	err = r.change(ctx, func(tx Tx) error {
		t, err := tx.findTrace(prefix)
		if w = (Withdrawal{RoomID: t.RoomID, PostID: t.PostID, Author: t.Author, Repeated: t.WithdrawnBy != ""}); err != nil || w.Repeated {
			return err
		}
		role, err := tx.roleFor(t, by)
		if err != nil {
			return err
		}
		body := withdrawBody{t.RoomID, t.ref, role}
		if err := tx.announceWithdrawal(t, body, &w); err != nil {
			return err
		}
		if err := tx.withdraw(tx.Self, body); err != nil || !by.Sender.IsAutomatic() {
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
func (tx Tx) announceWithdrawal(t Trace, body withdrawBody, w *Withdrawal) error {
	room, err := tx.Room(t.RoomID)
	holders, err2 := tx.holders(room, t)
	if err := cmp.Or(err, err2); err != nil || len(holders) == 0 {
		return err
	}
	for _, m := range room.Members {
		holds := slices.Contains(holders, m.ACEID)
		if m.ACEID == tx.Self || m.Gone && !holds {
			continue
		}
		queued, err := tx.startTask(queue.Task{Room: room.ID, Peer: m.ACEID, Kind: withdrawType, Body: string(queue.Encode(body)), ExpiresAt: tx.Now + queue.LongLifetime})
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

// holders returns the identities that may have a post, as far as this identity knows.
func (tx Tx) holders(room roomstate.Room, t Trace) (peers []string, err error) {
	if !t.record.Own {
		for _, m := range room.Present() {
			if t.record.ID == "" || m.JoinedAt <= t.record.WrittenAt || m.ACEID == t.Author {
				peers = append(peers, m.ACEID)
			}
		}
		return append(peers, tx.Self), nil
	}
	// A restored store does not know which attempts were made after its backup.
	return tx.Texts(`SELECT c.peer FROM room_copy AS c CROSS JOIN outbox AS o USING (message_id) WHERE c.room = ?1 AND c.post = ?2
		AND (o.attempts > 0 OR o.claimed_until <> 0 OR o.restored OR o.state = 'delivered' OR o.type = 'ace-toolkit:file:1' AND ?4)
		UNION SELECT peer FROM room_share_post WHERE post_id = ?3`,
		room.ID, t.ref.Post, t.PostID, feature.Approval(t.record.Approval) != feature.ApprovalMissing)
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
	err = tx.Run("INSERT OR IGNORE INTO room_withdrawal VALUES (NULL, ?, ?, ?, ?, ?, 0, ?, ?)", postID, from, body.As, body.Room, body.Author, tx.Now, requestID)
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
	if body.Author == tx.Self {
		messageIDs, err = tx.Texts("SELECT message_id FROM room_copy WHERE room = ? AND post = ?", body.Room, body.Post)
	} else { // also one that is outside the room, because its author is not on the roster yet
		messageIDs, err = tx.Texts("SELECT message_id FROM room_received WHERE room = ? AND post = ? AND peer = ?", body.Room, body.Post, body.Author)
	}
	if err == nil && len(messageIDs) > 0 {
		err = tx.eraseMessage(from, body, messageIDs[0])
	}
	messageIDs = append(messageIDs, withheld...)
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

// Discards reports whether a post arrives after its withdrawal. It then adds the post's mark.
func (tx Tx) Discards(m feature.Message) (bool, error) {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return false, nil
	}
	postID := p.IDFor(m.Peer)
	var sender, role string
	var applied bool
	withdrawn, err := tx.Row("SELECT sender, role, applied FROM room_withdrawal WHERE post_id = ? AND +role <> ? ORDER BY +applied DESC", []any{postID, asSharer}, &sender, &role, &applied)
	if err != nil || !withdrawn {
		return false, err
	}
	member, err := tx.BothBelong(p.Room, m.Peer)
	if err != nil || !member || applied {
		return true, err
	}
	if err := tx.noteApplied(postID, sender, role, m.ID); err != nil {
		return true, err
	}
	p.WrittenAt = p.ShownAt(m.SentAt, tx.Now)
	_, err = tx.placeWithoutMessage(p, Entry{Kind: EntryWithdrawn, Member: m.Peer, Ref: postID, Detail: sender})
	return true, err
}
