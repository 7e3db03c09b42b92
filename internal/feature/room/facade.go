package room

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room/mention"
	"github.com/ace-toolkit/ace/internal/feature/room/post"
)

// This file gives the users of rooms the names of the packages post and mention.

// The types of package post.
type (
	Attention  = post.Attention
	Caller     = post.Caller
	Draft      = post.Draft
	Entry      = post.Entry
	EntryKind  = post.EntryKind
	Place      = post.Place
	Post       = post.Post
	Share      = post.Share
	SharedRef  = post.SharedRef
	SharedPost = post.SharedPost
	Span       = post.Span
	Trace      = post.Trace
	Withdrawal = post.Withdrawal
)

// The constants of package post.
const (
	EntryPost                  = post.EntryPost
	EntryJoined                = post.EntryJoined
	EntryLeft                  = post.EntryLeft
	EntryRemoved               = post.EntryRemoved
	EntryGone                  = post.EntryGone
	EntryOwner                 = post.EntryOwner
	EntryRestored              = post.EntryRestored
	EntryWithdrawn             = post.EntryWithdrawn
	EntryWithdrawalUnconfirmed = post.EntryWithdrawalUnconfirmed
	EntryWithdrawalReported    = post.EntryWithdrawalReported
	EntrySharedPost            = post.EntrySharedPost
	EntryShared                = post.EntryShared
	EntryShareFailed           = post.EntryShareFailed
	EntrySkipped               = post.EntrySkipped
	EntryFileRefused           = post.EntryFileRefused
	NoLongerOwner              = post.NoLongerOwner
	ReasonNotShown             = post.ReasonNotShown
	MaxShare                   = post.MaxShare
	ShareFailedFull            = post.ShareFailedFull
	ShareFailedRefused         = post.ShareFailedRefused
	ShareFailedExpired         = post.ShareFailedExpired
	StateSkipped               = post.StateSkipped
	ReasonBlocked              = post.ReasonBlocked
	ReasonPolicy               = post.ReasonPolicy
)

// The places and errors of package post.
var (
	FirstPlace         = post.FirstPlace
	LastPlace          = post.LastPlace
	ErrAlone           = post.ErrAlone
	ErrCannotReceive   = post.ErrCannotReceive
	ErrMembershipEnded = post.ErrMembershipEnded
	ErrNoPost          = post.ErrNoPost
	ErrNoRecipient     = post.ErrNoRecipient
	ErrNotAgents       = post.ErrNotAgents
	ErrNotAuthor       = post.ErrNotAuthor
	ErrNothingToShare  = post.ErrNothingToShare
	ErrOwnerRefused    = post.ErrOwnerRefused
	ErrUnreachable     = post.ErrUnreachable
	ErrWithdrawn       = post.ErrWithdrawn
)

// Address is [post.Address].
func Address(roomID string) string { return post.Address(roomID) }

// ParseAddress is [post.ParseAddress].
func ParseAddress(to string) (roomID string, ok bool) { return post.ParseAddress(to) }

// ParsePost is [post.ParsePost].
func ParsePost(messageType, threadID string) (Post, bool) {
	return post.ParsePost(messageType, threadID)
}

// IsWhole is [post.IsWhole].
func IsWhole(out core.Outgoing) bool { return post.IsWhole(out) }

// Messages is [post.Messages].
func Messages(out core.Outgoing) []core.Outgoing { return post.Messages(out) }

// Lead is [post.Lead].
func Lead(out core.Outgoing) core.Outgoing { return post.Lead(out) }

// TextOf is [post.TextOf].
func TextOf(messageType string, body wire.Value) string { return post.TextOf(messageType, body) }

// MentionsOfAuthor is [mention.FindAsAuthor].
func (r Room) MentionsOfAuthor(text string) mention.Mentions {
	return mention.FindAsAuthor(r.view(), text)
}

// MentionsAnyone is [mention.OfOthers] for the body of a post.
func (r Room) MentionsAnyone(self, messageType string, body wire.Value) bool {
	return mention.OfOthers(r.view(), self, TextOf(messageType, body))
}

// MentionsInPerson reports whether a post mentions a member or all members, and not only an agent.
func (r Room) MentionsInPerson(aceID, messageType string, body wire.Value) bool {
	for _, m := range mention.Find(r.view(), TextOf(messageType, body)).Found {
		if m.Includes(aceID) && m.Agent == "" {
			return true
		}
	}
	return false
}

// Mentionable is [mention.Candidates].
func (r Room) Mentionable(self string) []string { return mention.Candidates(r.view(), self) }

// PendingPosts returns the IDs of the posts for which [Rooms.Delete] refuses.
func (r Rooms) PendingPosts(ctx context.Context, roomID string) (ids []string, err error) {
	err = r.view(ctx, func(tx txn) (err error) {
		ids, err = tx.posts().PendingPosts(roomID)
		return err
	})
	return ids, err
}

// NewPost is [post.Posts.NewPost].
func (r Rooms) NewPost(ctx context.Context, roomID, replyTo, requestID string) (Draft, error) {
	return r.posts().NewPost(ctx, roomID, replyTo, requestID)
}

// PostOf is [post.Posts.PostOf].
func (r Rooms) PostOf(ctx context.Context, m store.Message) (Post, bool, error) {
	return r.posts().PostOf(ctx, m)
}

// Copies is [post.Posts.Copies].
func (r Rooms) Copies(ctx context.Context, p Post) ([]string, error) {
	return r.posts().Copies(ctx, p)
}

// Share is [post.Posts.Share].
func (r Rooms) Share(ctx context.Context, roomID, peer string, last int) (Share, error) {
	return r.posts().Share(ctx, roomID, peer, last)
}

// SharedPost is [post.Posts.SharedPost].
func (r Rooms) SharedPost(ctx context.Context, postID string) (SharedPost, bool, error) {
	return r.posts().SharedPost(ctx, postID)
}

// Entries is [post.Posts.Entries].
func (r Rooms) Entries(ctx context.Context, s Span) ([]Entry, error) {
	return r.posts().Entries(ctx, s)
}

// Absences is [post.Posts.Absences].
func (r Rooms) Absences(ctx context.Context, roomID string, since int64) ([]store.Absence, error) {
	return r.posts().Absences(ctx, roomID, since)
}

// LastSeq is [post.Posts.LastSeq].
func (r Rooms) LastSeq(ctx context.Context) (int64, error) {
	return r.posts().LastSeq(ctx)
}

// Changes is [post.Posts.Changes].
func (r Rooms) Changes(ctx context.Context, after int64) ([]Entry, error) {
	return r.posts().Changes(ctx, after)
}

// PlaceOf is [post.Posts.PlaceOf].
func (r Rooms) PlaceOf(ctx context.Context, position int64) (Place, bool, error) {
	return r.posts().PlaceOf(ctx, position)
}

// FirstUnseen is [post.Posts.FirstUnseen].
func (r Rooms) FirstUnseen(ctx context.Context, roomID string) (Place, bool, error) {
	return r.posts().FirstUnseen(ctx, roomID)
}

// Attention is [post.Posts.Attention].
func (r Rooms) Attention(ctx context.Context, roomID string) (Attention, error) {
	return r.posts().Attention(ctx, roomID)
}

// Mute is [post.Posts.Mute].
func (r Rooms) Mute(ctx context.Context, roomID string) error {
	return r.posts().Mute(ctx, roomID)
}

// Unmute is [post.Posts.Unmute].
func (r Rooms) Unmute(ctx context.Context, roomID string) error {
	return r.posts().Unmute(ctx, roomID)
}

// ConcernsMe is [post.Posts.ConcernsMe].
func (r Rooms) ConcernsMe(ctx context.Context, m store.Message) (bool, error) {
	return r.posts().ConcernsMe(ctx, m)
}

// ReadPost is [post.Posts.ReadPost].
func (r Rooms) ReadPost(t *feature.Tx, record store.Post, m feature.Message) (agents.Post, error) {
	return r.posts().ReadPost(t, record, m)
}

// Trace is [post.Posts.Trace].
func (r Rooms) Trace(ctx context.Context, prefix string) (Trace, error) {
	return r.posts().Trace(ctx, prefix)
}

// CheckWithdraw is [post.Posts.CheckWithdraw].
func (r Rooms) CheckWithdraw(ctx context.Context, prefix string, by Caller) error {
	return r.posts().CheckWithdraw(ctx, prefix, by)
}

// Withdraw is [post.Posts.Withdraw].
func (r Rooms) Withdraw(ctx context.Context, prefix string, by Caller) (Withdrawal, error) {
	return r.posts().Withdraw(ctx, prefix, by)
}

// UnrelayedPostTasks is [post.Posts.UnrelayedTasks].
func (r Rooms) UnrelayedPostTasks(ctx context.Context, roomID string) ([]string, error) {
	return r.posts().UnrelayedTasks(ctx, roomID)
}

// Skipped is [post.Posts.Skipped].
func (r Rooms) Skipped(ctx context.Context, roomID, postID string) ([]string, error) {
	return r.posts().Skipped(ctx, roomID, postID)
}

// SharedPosts is [post.Posts.SharedPosts].
func (r Rooms) SharedPosts(ctx context.Context) ([]SharedRef, error) {
	return r.posts().SharedPosts(ctx)
}

// DeleteShared is [post.Posts.DeleteShared].
func (r Rooms) DeleteShared(ctx context.Context, postIDs []string) (int, error) {
	return r.posts().DeleteShared(ctx, postIDs)
}
