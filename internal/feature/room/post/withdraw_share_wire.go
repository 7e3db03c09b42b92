package post

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The messages that withdraw and share posts. docs/spec/room-history.md specifies them.
const (
	withdrawType = "ace-toolkit:room:withdraw:2"
	shareType    = "ace-toolkit:room:share:2"
	sharedType   = "ace-toolkit:room:shared:2"
)

// The roles in which a member withdraws a post. A sharer withdraws only the copy that it has shared.
const (
	asAuthor = "author"
	asOwner  = "owner"
	asSharer = "sharer"
)

// postRef names a post on the wire. The receiver derives the post's ID, so a message cannot
// name one author and concern the post of another.
type postRef struct {
	Author string `json:"author"`
	Post   string `json:"post"` // the author's ID for the post
}

func (p postRef) isValid() bool { return wire.IsACEID(p.Author) && threadid.IsPostKey(p.Post) }

// withdrawBody asks a member to delete the content of a post.
type withdrawBody struct {
	Room string `json:"room"`
	postRef
	As string `json:"as"`
}

// check tests what the schema cannot. Code: invalid_body.
func (b withdrawBody) check(from string) error {
	if !threadid.IsRoomID(b.Room) || !b.isValid() {
		return fault.New(fault.InvalidBody, "the withdrawal has a malformed ID")
	}
	if b.As == asAuthor && b.Author != from {
		return fault.New(fault.InvalidBody, "the sender is not the author of the post")
	}
	return nil
}

// shareBody is one part of the earlier posts that a member shares.
type shareBody struct {
	Room  string       `json:"room"`
	Share string       `json:"share"` // random, and the same in all parts
	Posts []sharedText `json:"posts"`
}

type sharedText struct {
	postRef
	WrittenAt int64  `json:"writtenAt"`
	Answers   string `json:"answers,omitempty"` // as in the post's thread ID
	Text      string `json:"text"`
}

// check tests what the schema cannot. Code: invalid_body.
func (b shareBody) check() error {
	if !threadid.IsRoomID(b.Room) || !threadid.IsPostKey(b.Share) || len(b.Posts) == 0 {
		return fault.New(fault.InvalidBody, "the share has a malformed ID, or no posts")
	}
	listed := map[[2]string]bool{}
	for _, p := range b.Posts {
		key := [2]string{p.Author, p.Post}
		if !p.isValid() || p.Answers != "" && !threadid.IsPostKey(p.Answers) || listed[key] {
			return fault.New(fault.InvalidBody, "a shared post has a malformed ID, or is listed twice")
		}
		listed[key] = true
	}
	return nil
}

// sharedBody tells every member of a share.
type sharedBody struct {
	Room     string `json:"room"`
	Share    string `json:"share"`
	Member   string `json:"member"` // the recipient of the posts
	Count    int    `json:"count"`
	SharedAt int64  `json:"sharedAt"`
}

// check tests what the schema cannot. Code: invalid_body.
func (b sharedBody) check(from string) error {
	if !threadid.IsRoomID(b.Room) || !threadid.IsPostKey(b.Share) || !wire.IsACEID(b.Member) || b.Member == from {
		return fault.New(fault.InvalidBody, "the notice of a share has a malformed ID, or names its own sender")
	}
	return nil
}
