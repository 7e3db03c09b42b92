package post

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// This file sends earlier posts to a member. shared.go receives them.

const (
	// MaxShare limits the posts of one share.
	MaxShare = 1000
	// maxShareBytes limits their encoded size.
	maxShareBytes = 8 << 20
	// maxPartPosts and maxPartBytes limit one message of a share.
	maxPartPosts = 200
	maxPartBytes = 700000
)

// The causes for which [Posts.Share] refuses.
var (
	ErrNoRecipient    = errors.New("posts can be shared only with another present member")
	ErrCannotReceive  = errors.New("the member's release of ace cannot receive shared posts")
	ErrNothingToShare = errors.New("you have no text posts of that room that can be shared")
	ErrUnreachable    = errors.New("the member is blocked or no longer a contact")
)

// Share is the result of [Posts.Share].
type Share struct {
	Posts   int
	LeftOut int      // the texts that were damaged or too large, or had a deadline
	Files   int      // the files among and after those texts, which a share cannot carry
	Untold  []string // the ACE IDs of the members who cannot get the notice of the share
}

// Share sends a member the last text posts of a room, and tells all members. It omits the posts
// in the trash, and own posts that are held or stopped. The caller must be a person. If the member
// refuses them, the timeline gets an [EntryShareFailed].
//
// Codes: invalid_argument with [ErrNothingToShare]; not_permitted with [roomstate.ErrNotMember],
// [ErrNoRecipient], [ErrCannotReceive] or [ErrUnreachable], or if the policy denies it.
func (r Posts) Share(ctx context.Context, roomID, peer string, last int) (s Share, err error) {
	if last < 1 || last > MaxShare {
		return s, fault.New(fault.InvalidArgument, "a share has 1 to %d posts", MaxShare)
	}
	r.recheckLegacy(ctx, roomID)
	err = r.change(ctx, func(tx Tx) error {
		room, err := tx.Joined(roomID)
		if err != nil {
			return err
		}
		if err := tx.checkShare(room, peer); err != nil {
			return err
		}
		s, err = tx.share(room, peer, last)
		return err
	})
	return s, err
}

func (tx Tx) checkShare(room roomstate.Room, peer string) error {
	if peer == tx.Self || !room.Has(peer) {
		return fault.Wrapf(fault.NotPermitted, ErrNoRecipient, "room %s", room.Name)
	}
	if legacy, err := tx.isLegacy(room.ID, peer); err != nil || legacy {
		return cmp.Or[error](err, fault.Wrap(fault.NotPermitted, ErrCannotReceive))
	}
	// Control messages bypass the policy, but a share must not reach a member that a post cannot.
	asPost := Post{Room: room.ID, ID: threadid.NewPostID()}
	return tx.Judge(feature.Message{Peer: peer, Type: profile.TextType, ThreadID: asPost.String(), Body: profile.TextBody("")})
}

func (tx Tx) share(room roomstate.Room, peer string, last int) (s Share, err error) {
	parts, leftOut, err := tx.chooseParts(room.ID, last)
	if err != nil || len(parts) == 0 {
		return s, cmp.Or[error](err, fault.Wrapf(fault.InvalidArgument, ErrNothingToShare, "room %s", room.Name))
	}
	notice := sharedBody{Room: room.ID, Share: threadid.NewPostID(), Member: peer, SharedAt: tx.Now}
	for _, posts := range parts {
		queued, err := tx.startTask(queue.Task{Room: room.ID, Peer: peer, Kind: shareType, Body: notice.Share, ExpiresAt: tx.Now + queue.Lifetime}, posts...)
		if err != nil || !queued {
			return s, cmp.Or[error](err, fault.Wrap(fault.NotPermitted, ErrUnreachable))
		}
		notice.Count += len(posts)
	}
	s = Share{Posts: notice.Count, LeftOut: leftOut}
	if s.Files, err = tx.countFiles(room.ID, last); err != nil {
		return s, err
	}
	for _, m := range room.Present() {
		if m.ACEID == tx.Self {
			continue
		}
		queued, err := tx.startTask(queue.Task{Room: room.ID, Peer: m.ACEID, Kind: sharedType, Body: string(queue.Encode(notice)), ExpiresAt: tx.Now + queue.Lifetime})
		if err != nil {
			return s, err
		}
		if !queued {
			s.Untold = append(s.Untold, m.ACEID)
		}
	}
	return s, tx.addNotice(tx.Self, notice)
}

// sharable selects the entries, e, of the room ?1 that a share considers: those of the kind ?2, and
// the posts, p, of the type ?3 whose approval is not ?4.
const sharable = ` FROM room_entry AS e LEFT JOIN mail AS m ON m.source = e.source
	LEFT JOIN post AS p ON e.kind = 'post' AND p.room = e.room AND p.key = e.ref AND iif(e.source < 0, p.own, p.author = e.member)
	WHERE e.room = ?1 AND (+e.kind = ?2 OR p.type = ?3 AND m.folder <> 'trash' AND NOT p.stopped AND p.approval <> ?4) `

// countFiles returns the number of files since the oldest of the last texts. With fewer texts than
// that, it counts all files.
func (tx Tx) countFiles(room string, last int) (int, error) {
	var since, files int64
	missing := int64(feature.ApprovalMissing)
	_, err := tx.Row("SELECT e.at"+sharable+"ORDER BY e.at DESC LIMIT 1 OFFSET ?5", []any{room, string(EntrySharedPost), profile.TextType, missing, int64(last - 1)}, &since)
	if err == nil {
		_, err = tx.Row("SELECT count(*)"+sharable+"AND e.at >= ?5", []any{room, "", file.ID, missing, since}, &files)
	}
	return int(files), err
}

// chooseParts returns the IDs of the last text posts, oldest first, grouped into messages.
func (tx Tx) chooseParts(room string, last int) (parts [][]string, leftOut int, err error) {
	ids, err := tx.Texts("SELECT coalesce(p.id, e.ref)"+sharable+"ORDER BY e.at DESC, e.member DESC, e.seq DESC LIMIT ?5",
		room, string(EntrySharedPost), profile.TextType, int64(feature.ApprovalMissing), int64(last))
	if err != nil {
		return nil, 0, err
	}
	total, space := 0, 0
	for _, id := range ids {
		text, found, err := tx.textOfPost(id)
		if err != nil {
			return nil, 0, err
		}
		size := len(queue.Encode(text))
		if !found || size > maxPartBytes || total+size > maxShareBytes {
			leftOut++
			continue
		}
		if size > space || len(parts[0]) == maxPartPosts {
			parts, space = slices.Insert(parts, 0, nil), maxPartBytes
		}
		parts[0], space, total = slices.Insert(parts[0], 0, id), space-size, total+size
	}
	return parts, leftOut, nil
}

// textOfPost returns a text post in the form of a share. It reports false if the post is
// deleted or damaged, or has a deadline, which a share cannot carry.
func (tx Tx) textOfPost(postID string) (text sharedText, found bool, err error) {
	p, found, err := tx.Store.Post(postID)
	if err != nil {
		return text, false, err
	}
	if !found {
		shared, found, err := tx.sharedPost(postID)
		return sharedText{postRef{shared.Author, shared.key}, shared.WrittenAt, shared.replyTo, shared.Text}, found && !shared.Damaged, err
	}
	mail, found, err := tx.Store.PostMail(p)
	if err != nil || !found {
		return text, false, err
	}
	var body wire.Value
	var damaged error
	var validUntil int64
	if p.Own {
		var e store.OutboxEntry
		e, err = tx.Store.OutgoingMail(mail)
		validUntil = e.ValidUntil
		body, damaged = wire.Parse(e.Content, wire.MaxJSONDepth)
		body, _ = body.Get("body")
	} else {
		var m store.Message
		m, err = tx.Store.ReceivedMail(mail)
		validUntil = m.ValidUntil
		body, damaged = wire.Parse(m.Body, wire.MaxJSONDepth)
	}

	canShare := damaged == nil && validUntil == 0
	return sharedText{postRef{p.Author, p.Key}, p.WrittenAt, p.ReplyTo, TextOf(p.Type, body)}, canShare, err
}

// partOf returns the current content of a share's task. It has no posts if all are deleted.
func (tx Tx) partOf(t queue.Task) (shareBody, error) {
	body := shareBody{Room: t.Room, Share: t.Body}
	ids, err := tx.Texts("SELECT post_id FROM room_share_post WHERE task = ? ORDER BY seq", t.Seq)
	for i := 0; err == nil && i < len(ids); i++ {
		text, found, failed := tx.textOfPost(ids[i])
		if err = failed; found {
			body.Posts = append(body.Posts, text)
		}
	}
	return body, err
}

// withdrawFromShares takes a withdrawn post out of this identity's shares. It also passes the withdrawal
// on, because its sender may not know their recipients.
func (tx Tx) withdrawFromShares(from string, body withdrawBody) error {
	postID := body.idIn(body.Room)
	peers, err := tx.Texts("SELECT DISTINCT +peer FROM room_share_post WHERE post_id = ?", postID)
	if err != nil || len(peers) == 0 {
		return err
	}
	if err := tx.dropFromShares(postID); err != nil {
		return err
	}
	body.As = asSharer
	for i := 0; err == nil && from != tx.Self && i < len(peers); i++ {
		_, err = tx.startWithdrawal(peers[i], body)
	}
	return err
}

// dropFromShares forgets that a post was shared, and has the unfinished parts built again without it.
func (tx Tx) dropFromShares(postID string) error {
	var tasks []int64
	var seq int64
	if err := tx.Rows("SELECT task FROM room_share_post WHERE post_id = ?", []any{postID}, func() error { tasks = append(tasks, seq); return nil }, &seq); err != nil {
		return err
	}
	for _, seq := range tasks {
		t, unfinished, err := tx.queue().Get(seq)
		if err == nil && unfinished {
			err = tx.queue().Rebuild(t)
		}
		if err != nil {
			return err
		}
	}
	_, err := tx.Erase("DELETE FROM room_share_post WHERE post_id = ?", postID)
	return err
}

const noticesOfSharer = "SELECT seq FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND member = ? AND kind = ?"

// addNotice adds the entry of a share, unless the timeline has it.
func (tx Tx) addNotice(sharer string, notice sharedBody) error {
	if known, err := tx.Exists(noticesOfSharer+" AND ref = ?", notice.Room, sharer, string(EntryShared), notice.Share); err != nil || known {
		return err
	}
	e := Entry{Kind: EntryShared, Member: sharer, At: notice.SharedAt, Ref: notice.Share, Detail: strconv.Itoa(notice.Count) + " " + notice.Member}
	if err := tx.addEntry(notice.Room, e); err != nil {
		return err
	}
	return tx.Run("DELETE FROM room_entry WHERE seq IN ("+noticesOfSharer+" ORDER BY seq DESC LIMIT -1 OFFSET ?)", notice.Room, sharer, string(EntryShared), int64(maxNotices))
}
