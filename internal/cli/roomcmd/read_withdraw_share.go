package roomcmd

import (
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

type sharedClaim = view.SharedClaim

// newSharedPost lists a shared post as from its sharer, so that no program takes it for a message
// from its stated author. It has no message, so the post's ID also serves as its message ID.
func newSharedPost(e rooms.Entry) post {
	c := e.Details
	return post{
		MessageID: c.PostID, Direction: "in", From: c.Other, PeerName: &c.OtherName,
		RoomFields: view.RoomFields{Room: e.Room.Name, RoomID: e.Room.ID, PostID: c.PostID}, InReplyTo: view.OrNull(c.Shared.Answers),
		Type: profile.TextType, State: rooms.StateShared, At: e.At, WrittenAt: e.At, Damaged: c.Shared.Damaged,
		Shared:    e.SharedClaim(),
		Untrusted: view.BodyUntrusted{Body: profile.TextBody(c.Shared.Text).Canonical()},
	}
}

// sharedHead returns the header of a shared post. No author follows the ID, as it does in a post.
func (r post) sharedHead(p *view.Page) []string {
	head := []string{p.PostOrMessageID(r.PostID, r.PostID), "(shared)", p.Time(r.WrittenAt)}
	if r.InReplyTo != nil {
		head = append(head, "answers "+p.PostOrMessageID(*r.InReplyTo, *r.InReplyTo))
	}
	return append(head, r.Shared.Heading)
}

// detailFields are the details of an entry about a withdrawal or a share.
type detailFields struct {
	PostID      string `json:"post_id,omitempty"`
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	SharedWith  string `json:"shared_with,omitempty"`
	Posts       int    `json:"posts,omitempty"`
}

func detailFieldsOf(e rooms.Entry) detailFields {
	if e.Kind == room.EntryWithdrawn {
		return detailFields{PostID: e.Details.PostID, WithdrawnBy: e.Details.Other}
	}
	return detailFields{PostID: e.Details.PostID, SharedWith: e.Details.Other, Posts: e.Details.Posts}
}
