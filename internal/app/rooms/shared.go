package rooms

import (
	"context"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// StateShared is the state of a post that another member has shared.
const StateShared = "shared"

// SharedHit is a shared post that a search has found.
type SharedHit struct {
	// Message presents the post as from its sharer, so that no program takes it for a message from
	// its stated author. It has no position, and the post's ID serves as its message ID.
	mailbox.Message
	Entry Entry
}

// SearchShared returns the shared posts that match a filter, the last to arrive first. They count as
// seen and handled, and as in the inbox. The filter's peer can be the sharer or the stated author.
func (r Service) SearchShared(ctx context.Context, f mailbox.Filter) (hits []SharedHit, err error) {
	refs, err := r.s.Rooms().SharedPosts(ctx)
	if err != nil {
		return nil, err
	}
	matches := f.Matcher()
	var in room.Room
	for _, ref := range refs {
		p, found, err := r.s.Rooms().SharedPost(ctx, ref.Ref)
		if err == nil && in.ID != ref.RoomID {
			in, _, err = r.s.Rooms().Find(ctx, ref.RoomID)
		}
		if err != nil {
			return nil, err
		}
		m := mailbox.Message{
			MessageID: ref.Ref, PostID: ref.Ref, Peer: mailbox.Peer{ID: p.Sharer}, Room: mailbox.Room{ID: in.ID, Name: in.Name},
			Type: profile.TextType, InReplyTo: p.Answers, Body: profile.TextBody(p.Text), Damaged: p.Damaged,
			At: ref.ReceivedAt, SentAt: p.WrittenAt, WrittenAt: p.WrittenAt,
			State: StateShared, Folder: mailbox.Inbox, Handled: true,
		}
		asStated := m
		asStated.Peer.ID = p.Author
		if !found || !matches(m) && (f.Peer != p.Author || !matches(asStated)) {
			continue
		}
		e, err := r.entryOf(ctx, in, ref.Entry)
		if err != nil {
			return nil, err
		}
		m.Peer.Petname = e.Details.OtherName
		hits = append(hits, SharedHit{m, e})
	}
	return hits, nil
}

// FindShared returns the whole ID of the shared post with a typed ID, or "" if there is none.
func (r Service) FindShared(ctx context.Context, typed string) string {
	id, err := postPrefix(typed)
	if err != nil {
		return ""
	}
	if t, err := r.s.Rooms().Trace(ctx, id); err == nil && t.SharedBy != "" && t.WithdrawnBy == "" {
		return t.PostID
	}
	return ""
}

// SharedClaim returns what the sharer says of a shared post.
func (e Entry) SharedClaim() *view.SharedClaim {
	return &view.SharedClaim{Untrusted: view.StatedAuthor{Author: e.Member.ID, AuthorName: e.MemberName}, Heading: e.SharedHeading()}
}
