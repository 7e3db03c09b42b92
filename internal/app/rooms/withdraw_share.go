package rooms

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// postPrefix checks a typed ID of a post or of one of its messages. Code: invalid_argument.
func postPrefix(typed string) (string, error) {
	id := userinput.MessageID(typed)
	if !shortid.Valid(id) {
		return "", apperr.SetHint(fault.New(fault.InvalidArgument, "%.80q is not the ID of a post, or its first %d characters", typed, shortid.MinLength), "ace room read ROOM shows the IDs")
	}
	return id, nil
}

func (r Service) caller(ctx context.Context) (room.Caller, error) {
	sender, err := r.s.Sender()
	return room.Caller{Sender: sender, Agent: r.s.Agent(ctx).Name()}, err
}

// MayWithdraw returns the error with which [Service.Withdraw] would refuse.
func (r Service) MayWithdraw(ctx context.Context, typed string) error {
	id, err := postPrefix(typed)
	if err != nil {
		return err
	}
	by, err := r.caller(ctx)
	if err != nil {
		return err
	}
	return r.explainWithdrawOrShare(r.s.Rooms().CheckWithdraw(ctx, id, by), room.Room{}, "")
}

// Withdraw takes a post back from all members. typed is the start of its ID, or of a message ID
// that it has here. An agent or a handler can withdraw only the posts that it has written.
//
// Codes: invalid_argument, not_permitted.
func (r Service) Withdraw(ctx context.Context, typed string) (view.Withdrawal, error) {
	id, err := postPrefix(typed)
	if err != nil {
		return view.Withdrawal{}, err
	}
	by, err := r.caller(ctx)
	if err != nil {
		return view.Withdrawal{}, err
	}
	limited, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	w, err := r.s.Rooms().Withdraw(limited, id, by)
	if err != nil {
		return view.Withdrawal{}, r.explainWithdrawOrShare(err, room.Room{}, "")
	}
	ctx = context.WithoutCancel(ctx)
	in, _, _ := r.s.Rooms().Find(ctx, w.RoomID) // the withdrawal is stored in any case
	r.warnOfUnrelayed(ctx, in, "the withdrawal")
	return view.Withdrawal{
		PostID: w.PostID, Room: in.Name, RoomID: w.RoomID, Author: w.Author, Repeated: w.Repeated,
		Told: r.named(ctx, in, w.Told), Outdated: r.named(ctx, in, w.Legacy), Unreachable: r.named(ctx, in, w.Unreachable),
	}, nil
}

// MayShare returns an error unless a person is calling. Code: not_permitted.
func (r Service) MayShare() error {
	sender, err := r.s.Sender()
	if err != nil || !sender.IsAutomatic() {
		return err
	}
	return RefuseShare()
}

// RefuseShare returns the error for an agent or a handler that wants to share posts.
func RefuseShare() error {
	return apperr.SetHint(fault.New(fault.NotPermitted, "an agent or a handler cannot share a room's posts"), "ask the owner, who can do this in a terminal of their own")
}

// Share sends a member the last text posts of a room. Only a person can do that.
//
// Codes: invalid_argument, not_permitted.
func (r Service) Share(ctx context.Context, in room.Room, peer string, last int) (view.Share, error) {
	if err := r.MayShare(); err != nil {
		return view.Share{}, err
	}
	limited, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	name := r.NameOf(ctx, in, peer)
	s, err := r.s.Rooms().Share(limited, in.ID, peer, last)
	if err != nil {
		return view.Share{}, r.explainWithdrawOrShare(err, in, name)
	}
	ctx = context.WithoutCancel(ctx)
	r.warnOfUnrelayed(ctx, in, "the share")
	return view.Share{
		Room: in.Name, RoomID: in.ID, NamedMember: view.NamedMember{ACEID: peer, PeerName: name},
		Posts: s.Posts, LeftOut: s.LeftOut, Files: s.Files, Untold: r.named(ctx, in, s.Untold),
	}, nil
}

// howToShare returns the sentence that tells an owner how a new member gets earlier posts. It is
// "" for anybody else, and if the room has no posts.
func (r Service) howToShare(ctx context.Context, in room.Room, peer string) string {
	m, _ := in.Member(peer)
	if in.Owner != r.s.ACEID() || peer == in.Owner || !in.Has(peer) {
		return ""
	}
	posts, _ := r.s.Rooms().Entries(ctx, room.Span{RoomID: in.ID, After: room.FirstPlace, Before: room.LastPlace, PostsOnly: true, WithShared: true, Limit: 1}) // it is only advice
	if len(posts) == 0 {
		return ""
	}
	return termtext.Line("New members get no earlier posts. To share them: " + r.s.Command("room share "+in.Name+" "+view.ShellQuote(m.Name)+" --last 50"))
}

// Hint returns the next step that a new entry calls for, or "". The result is sanitised.
func (r Service) Hint(ctx context.Context, e Entry) string {
	switch {
	case e.Kind == room.EntryJoined:
		in, _, _ := r.s.Rooms().Find(ctx, e.Room.ID) // it is only advice
		return r.AfterJoin(ctx, in, e.Member.ID)
	case e.Kind == room.EntryOwner && e.Member.Own:
		return r.howToGetCodes(ctx, e.Room.Name)
	case e.Kind == room.EntryShared && e.Details.Other == r.s.ACEID():
		return "To read them: " + r.s.Command("room read "+e.Room.Name)
	case e.Kind == room.EntryRestored:
		return r.howToGetMembersBack(ctx, e)
	}
	return ""
}

func (r Service) named(ctx context.Context, in room.Room, peers []string) []view.NamedMember {
	list := []view.NamedMember{}
	for _, peer := range peers {
		list = append(list, view.NamedMember{ACEID: peer, PeerName: r.NameOf(ctx, in, peer)})
	}
	return list
}

func (r Service) warnOfUnrelayed(ctx context.Context, in room.Room, what string) {
	if peers, _ := r.s.Rooms().UnrelayedPostTasks(ctx, in.ID); len(peers) > 0 { // the change is stored in any case
		r.s.App().Warn("not relayed yet: %s is queued for %s; ace pull or a listener retries it, and %s does so at once",
			what, r.listNames(ctx, in, peers), r.s.Command("outbox retry --all"))
	}
}

// explainWithdrawOrShare adds the next step to an error of a withdrawal, or of a share with a member.
func (r Service) explainWithdrawOrShare(err error, in room.Room, member string) error {
	switch member = termtext.Line(member); {
	case errors.Is(err, room.ErrNoPost):
		return apperr.SetHint(err, "only a post in a room can be withdrawn, and ace room read ROOM shows the IDs; to stop another message, run ace outbox abandon ID")
	case errors.Is(err, shortid.ErrAmbiguous):
		return apperr.SetHint(err, "ace room read ROOM --json shows the whole IDs")
	case errors.Is(err, room.ErrNotAuthor):
		return apperr.SetHint(err, "ask one of them; to delete it only on this machine, run ace trash ID")
	case errors.Is(err, room.ErrNotAgents):
		return apperr.SetHint(err, "ask the owner, who can do this in a terminal of their own")
	case errors.Is(err, room.ErrNoRecipient):
		return apperr.SetHint(err, "list the members: %s", r.s.Command("room show "+in.Name))
	case errors.Is(err, room.ErrCannotReceive):
		return apperr.SetHint(err, "ask %s to update ace and to run ace publish, and then share again", member)
	case errors.Is(err, room.ErrUnreachable):
		return apperr.SetHint(err, "see the reason: %s", r.s.Command("why "+member))
	case errors.Is(err, room.ErrNothingToShare):
		return apperr.SetHint(err, "files are not shared; a member who has been in the room for longer may have earlier posts")
	}
	return r.explain(err, in)
}

// ExplainMissing replaces the error for an ID that names no message, if it names a post that was
// withdrawn or only shared. It returns any other error unchanged.
func (r Service) ExplainMissing(ctx context.Context, err error, typed string) error {
	id, invalid := postPrefix(typed)
	if !errors.Is(err, fault.InvalidArgument) || invalid != nil {
		return err
	}
	t, missing := r.s.Rooms().Trace(ctx, id)
	if missing != nil || t.WithdrawnBy == "" && t.SharedBy == "" {
		return err
	}
	in, _, _ := r.s.Rooms().Find(ctx, t.RoomID) // the IDs serve too
	read := r.s.Command("room read " + in.Name)
	if t.WithdrawnBy != "" {
		return apperr.SetHint(fault.New(fault.InvalidArgument, "post %s was withdrawn by %s", id, r.nameOrYou(ctx, in, t.WithdrawnBy)), "its content is deleted; see the other posts: %s", read)
	}
	return apperr.SetHint(fault.New(fault.InvalidArgument, "post %s is not in your mail, because %s only shared it with you", id, r.nameOrYou(ctx, in, t.SharedBy)),
		"read it with %s, delete it with %s, or answer it with a new post: %s", read, r.s.Command("trash delete "+id), r.s.Command("send "+in.Name+" TEXT"))
}

// WithdrawalOf returns a sentence about the withdrawal of the post with a typed ID, or "".
func (r Service) WithdrawalOf(ctx context.Context, typed string) string {
	id, err := postPrefix(typed)
	if err != nil {
		return ""
	}
	t, _ := r.s.Rooms().Trace(ctx, id) // the ID need not be that of a post
	if t.WithdrawnBy == "" {
		return ""
	}
	in, _, _ := r.s.Rooms().Find(ctx, t.RoomID) // the IDs serve too
	return "This post was withdrawn by " + r.nameOrYou(ctx, in, t.WithdrawnBy) + "."
}

func (r Service) nameOrYou(ctx context.Context, in room.Room, peer string) string {
	if peer == r.s.ACEID() {
		return "you"
	}
	return termtext.Line(r.NameOf(ctx, in, peer))
}

// Details says which post and which other member an entry about a withdrawal or a share concerns.
type Details struct {
	PostID string // of a withdrawn or a shared post
	// Other is who withdrew or shared that post, or the recipient of a share. OtherName is its
	// name in the room, or "you".
	Other, OtherName string
	Posts            int // in a share
	// Shared is the content of a shared post. Only the sharer vouches for it.
	Shared room.SharedPost
}

// detailsOf returns the zero value for an entry of another kind.
func (r Service) detailsOf(ctx context.Context, in room.Room, stored room.Entry) (c Details, err error) {
	switch stored.Kind {
	case room.EntryWithdrawn:
		c = Details{PostID: stored.Ref, Other: stored.Detail}
	case room.EntrySharedPost:
		var found bool
		c = Details{PostID: stored.Ref, Other: stored.Detail}
		c.Shared, found, err = r.s.Rooms().SharedPost(ctx, stored.Ref)
		c.Shared.Damaged = c.Shared.Damaged || !found // the vault key was lost
	case room.EntryShared:
		c.Posts, c.Other = stored.Share()
	case room.EntryWithdrawalUnconfirmed, room.EntryWithdrawalReported, room.EntrySkipped, room.EntryFileRefused:
		return Details{PostID: stored.Ref}, nil
	default:
		return c, nil
	}
	c.OtherName = r.nameOrYou(ctx, in, c.Other)
	return c, err
}

// IsShared reports whether e is a post that another member has shared. Only that member vouches
// for its author and its text, so it is no post for [Entry.IsPost].
func (e Entry) IsShared() bool { return e.Kind == room.EntrySharedPost }

// SharedHeading introduces the text of a shared post. The result is sanitised.
func (e Entry) SharedHeading() string {
	author := e.MemberName
	if e.Member.Own {
		author = "you"
	}
	if e.Details.Other == e.Member.ID {
		return termtext.Line("Shared by " + author + ", who wrote:")
	}
	return termtext.Line(fmt.Sprintf("Shared by %s, who says that %s wrote:", e.Details.OtherName, author))
}

// SharedText returns the text of a shared post, which is not sanitised.
func (e Entry) SharedText() string {
	if e.Details.Shared.Damaged {
		return view.Damaged
	}
	return e.Details.Shared.Text
}

// withdrawOrShareSentence is [Entry.Sentence] for the entries about posts.
func (e Entry) withdrawOrShareSentence() string {
	c, member, subject := e.Details, e.MemberName, e.MemberName
	if e.Member.Own {
		member, subject = "you", "You"
	}
	switch e.Kind {
	case room.EntryWithdrawn:
		if c.Other == e.Member.ID {
			return subject + " withdrew a post."
		}
		return fmt.Sprintf("A post by %s was withdrawn by %s.", member, c.OtherName)
	case room.EntryWithdrawalUnconfirmed:
		if e.Detail == room.NoLongerOwner {
			return fmt.Sprintf("%s has not confirmed the withdrawal of post %s, because you no longer own the room. Ask its author, or the owner if they have the post, to run ace room withdraw %[2]s.",
				member, c.PostID[:min(len(c.PostID), view.MessageIDShown)])
		}
		return fmt.Sprintf("No confirmation has arrived from %s for the withdrawal of post %.*s. If the member has the post, ask them to delete it.", member, view.MessageIDShown, c.PostID)
	case room.EntryWithdrawalReported:
		return fmt.Sprintf("%s says that post %s was withdrawn after your backup was made, so your shares omit it. See it with ace read %[2]s, and delete it with ace room withdraw %[2]s.",
			member, c.PostID[:min(len(c.PostID), view.MessageIDShown)])
	case room.EntrySkipped:
		return fmt.Sprintf("%s does not get your post %.*s, because it was not among the recipients that were shown for approval.", member, view.MessageIDShown, c.PostID)
	case room.EntryFileRefused:
		if e.Detail == string(file.TooLarge) {
			return member + " posted a file that is larger than your files.max_size. Raise that setting, and ask for the file again."
		}
		return member + " posted a file that you had no space for. Delete files or raise files.max_total, and ask for the file again."
	case room.EntrySharedPost:
		return e.SharedHeading() + " " + e.SharedText()
	case room.EntryShared:
		return fmt.Sprintf("%s shared %s with %s.", subject, view.Count(c.Posts, "earlier post"), c.OtherName)
	case room.EntryShareFailed:
		switch e.Detail {
		case room.ShareFailedFull:
			return member + " refused posts that you shared, because it stores no more from you. Another member can share them."
		case room.ShareFailedExpired:
			return member + " did not fetch the posts that you shared. Share them again when the member is back."
		}
		return member + " refused posts that you shared, or has left. If it is still a member, share them again after it has run ace pull."
	}
	return ""
}
