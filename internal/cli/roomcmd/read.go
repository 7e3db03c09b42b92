package roomcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newReadCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "read ROOM [--limit N] [--since TIME] [--all]",
		ValidArgsFunction: a.Complete(1, roomValues),
		Short:             "Show the posts of a room, including your own",
		Long: `Fetch new messages, send those that are waiting, and show the posts of a room in
the order in which they were written. An answer follows its question. Your own
posts name the members who have not confirmed them. Posts in the trash are left
out.

A terminal also shows who has joined, left, been removed or become the owner,
and who has withdrawn or shared posts. A pipe and --json list only posts, unless
you give --all. A post that a member has shared with you is listed as from that
member, with the author that it states.

Reading at a terminal clears the room's unread count. A post that arrived late
and belongs above the posts shown stays unread, and the last line gives the
command that shows it. Nothing is marked as handled, so your agents still get
their posts.`,
		Example: `  ace room read team
  ace room read team --since 2h --json`,
	}
	limit := c.Flags().Int("limit", 50, "show only the newest `N` entries; 0 means no limit")
	typedSince := c.Flags().String("since", "", "show only posts that arrived since `TIME`: 2h, 7d, a date or Unix seconds")
	all := c.Flags().Bool("all", false, "also list changes of membership, withdrawals and shares in a pipe and in JSON")
	return a.Leaf(c, 1, 1, []any{transcript{}, timeline{}}, func(ctx context.Context, args []string) error {
		if *limit < 0 {
			return apperr.Usagef("--limit must not be negative")
		}
		since, err := a.Since("--since", *typedSince)
		if err != nil {
			return err
		}
		s, err := a.OpenSigning(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		return readRoom(ctx, a, s, args[0], rooms.Query{Limit: *limit, Since: since, PostsOnly: !*all && !atTerminal(a), WithShared: true})
	})
}

// Read shows the newest entries of a room, like ace room read.
func Read(ctx context.Context, a *command.Invocation, s *app.Session, roomID string, limit int) error {
	return readRoom(ctx, a, s, roomID, rooms.Query{Limit: limit, PostsOnly: !atTerminal(a), WithShared: true})
}

// atTerminal reports whether the result is text on a terminal.
func atTerminal(a *command.Invocation) bool { return a.IO.OutTTY && !a.Flags.JSON }

func readRoom(ctx context.Context, a *command.Invocation, s *app.Session, typed string, q rooms.Query) error {
	service := rooms.Of(s)
	changes := service.Follow(ctx)
	service.Exchange(ctx, typed)
	in, err := service.Find(ctx, typed)
	if err != nil {
		return err
	}
	page, err := service.Timeline(ctx, in.ID, q)
	if err != nil {
		return err
	}
	byPerson := atTerminal(a) && !a.IsAutomatic()
	var unseen rooms.Unseen
	if byPerson {
		if unseen, err = service.Unseen(ctx, in.ID, page); err != nil {
			return err
		}
	}
	var condition string
	if q.Since != 0 {
		condition = " if you omit --since"
	}
	switch {
	case unseen.Backlog > 0:
		a.Say("Older posts are left out, including %s that you have not seen; --limit 0 shows all%s.", view.Count(unseen.Backlog+unseen.Late, "post"), condition)
	case page.Older:
		a.Say("Older posts are left out; --limit 0 shows all.")
	case !slices.ContainsFunc(page.Entries, func(e rooms.Entry) bool { return e.IsPost() || e.IsShared() }):
		a.Say("No posts.")
	}
	if err := a.Print(resultOf(ctx, s, page, q)); err != nil {
		return err
	}
	if absence := service.AbsenceBeside(ctx, in, page.Entries); absence != "" && atTerminal(a) {
		a.Say("%s", absence)
	} else if absence != "" {
		a.Warn("%s", absence)
	}
	if i := slices.IndexFunc(page.Entries, func(e rooms.Entry) bool { return e.Kind == room.EntryRestored }); i >= 0 {
		if hint := service.Hint(ctx, page.Entries[i]); hint != "" {
			a.Say("%s", hint)
		}
	}
	err = changes.Show(ctx, func(fetched []rooms.Entry) error {
		for _, e := range fetched {
			if !e.IsAbsence() && !slices.ContainsFunc(page.Entries, func(shown rooms.Entry) bool { return shown.Cursor == e.Cursor }) {
				a.Say("%s", e.Sentence())
			}
			if hint := service.Hint(ctx, e); hint != "" && e.Kind == room.EntryJoined {
				a.Say("%s", hint)
			}
		}
		return nil
	})
	if err != nil || !byPerson {
		return err
	}
	if unseen.Late > 0 {
		a.Say("Still unread: %s that arrived late. Run: %s", view.Count(unseen.Late, "older post"),
			a.CommandLine(a.Options.Identity, fmt.Sprintf("room read %s --since %d --limit 0", view.ShellQuote(in.Name), unseen.LateSince)))
	}
	return service.MarkSeen(ctx, unseen)
}

func resultOf(ctx context.Context, s *app.Session, page rooms.Page, q rooms.Query) view.Result {
	describe := func(e rooms.Entry) post {
		if e.IsShared() {
			return newSharedPost(e)
		}
		m := e.Post
		p := newPost(m, s.ACEID())
		if m.InReplyTo != "" {
			question, _ := s.Mailbox().Find(ctx, m.InReplyTo, mailbox.Filter{Peer: m.Room.Peer().ID}) // the message ID serves too
			p.answeredPostID = question.PostID
		}
		return p
	}
	posts, all := transcript{}, timeline{}
	for _, e := range page.Entries {
		switch {
		case q.PostsOnly:
			posts = append(posts, describe(e))
		case e.IsPost() || e.IsShared():
			p := describe(e)
			all = append(all, entry{Kind: string(e.Kind), At: e.At, Post: &p})
		default:
			all = append(all, entry{Kind: string(e.Kind), At: e.At, Member: &e.Member.ID, detailFields: detailFieldsOf(e), Untrusted: &eventText{e.MemberName, e.Sentence()}})
		}
	}
	if q.PostsOnly {
		return posts
	}
	return all
}

// post is a received or an own post.
type post struct {
	MessageID string  `json:"message_id"`
	Direction string  `json:"direction"` // in or out
	From      string  `json:"from"`
	PeerName  *string `json:"peer_name"` // null for an own post
	view.RoomFields
	view.Deadline
	InReplyTo *string            `json:"in_reply_to"`
	Type      string             `json:"type"`
	State     string             `json:"state"`
	At        int64              `json:"at"`                // when it was received or queued
	WrittenAt int64              `json:"written_at"`        // by the author's clock, and never later than At
	Members   []postCopy         `json:"members,omitempty"` // of an own post
	Damaged   bool               `json:"damaged"`
	Shared    *sharedClaim       `json:"shared,omitempty"` // From is then the sharer
	Untrusted view.BodyUntrusted `json:"untrusted"`
	WrittenBy *view.WrittenBy    `json:"written_by,omitempty"`

	answeredPostID string // the post_id of InReplyTo
}

// postCopy is the state of an own post for one member.
type postCopy struct {
	To        string  `json:"to"`
	PeerName  *string `json:"peer_name"`
	MessageID string  `json:"message_id"`
	State     string  `json:"state"`
}

func newPost(m mailbox.Message, self string) post {
	r := post{
		MessageID: m.MessageID, Direction: "in", From: m.Peer.ID, PeerName: view.OrNull(m.Peer.Petname),
		RoomFields: view.RoomFields{Room: m.Room.Name, RoomID: m.Room.ID, PostID: m.PostID}, InReplyTo: view.OrNull(m.InReplyTo),
		Type: m.Type, State: m.State, At: m.At, WrittenAt: m.ShownAt(), Damaged: m.Damaged, WrittenBy: view.NewWrittenBy(m.Writer),
		Untrusted: view.BodyUntrusted{ThreadID: view.OrNull(m.ThreadID), Body: m.Body.Canonical()},
		Deadline:  view.NewDeadline(m),
	}
	if m.Outgoing {
		r.Direction, r.From, r.PeerName = "out", self, nil
	}
	for _, c := range m.Copies {
		r.Members = append(r.Members, postCopy{c.To.ID, view.OrNull(c.To.Petname), c.MessageID, c.State})
	}
	return r
}

// author is in parentheses for an own post, so that no petname can pass for it.
func (r post) author(p *view.Page) string {
	if r.Direction == "out" {
		return "(you)"
	}
	return p.Peer(r.From, r.PeerName)
}

// progress says who has received an own post.
func (r post) progress(p *view.Page) string {
	var missing view.MissingCopies
	for _, c := range r.Members {
		missing.Add(p.Peer(c.To, c.PeerName), c.State)
	}
	text := fmt.Sprintf("delivered to %d of %d", len(r.Members)-missing.Len(), len(r.Members))
	if missing.Len() > 0 {
		text += "; " + missing.String()
	}
	return text
}

func (r post) render(p *view.Page) {
	head := []string{p.PostOrMessageID(r.PostID, r.MessageID), r.author(p), p.Time(r.WrittenAt)}
	if r.Expired {
		head = append(head, "expired")
	}
	if r.InReplyTo != nil {
		head = append(head, "answers "+p.PostOrMessageID(r.answeredPostID, *r.InReplyTo))
	}
	if len(r.Members) > 0 {
		head = append(head, r.progress(p))
	}
	if r.WrittenBy != nil {
		head = append(head, "written by "+r.WrittenBy.Note())
	}
	if r.Shared != nil {
		head = r.sharedHead(p)
	}
	p.Line("%s", strings.Join(head, "  "))
	text := view.MessageResult{Type: r.Type, Untrusted: r.Untrusted}.Preview()
	if r.Damaged {
		text = view.Damaged
	}
	for line := range strings.Lines(termtext.Text(text)) {
		p.Line("  %s", strings.TrimSuffix(line, "\n")) // no line of a body can pass for a header
	}
}

// transcript is the posts of a room.
type transcript []post

func (list transcript) Render(p *view.Page) {
	for i, r := range list {
		if i > 0 {
			p.Line("")
		}
		r.render(p)
	}
}

// entry is a post or another event of a room.
type entry struct {
	Kind   string  `json:"kind"` // see room.EntryKind
	At     int64   `json:"at"`
	Post   *post   `json:"post,omitempty"`
	Member *string `json:"member,omitempty"` // the ACE ID that an event is about
	detailFields
	Untrusted *eventText `json:"untrusted,omitempty"`
}

// eventText has the name that a member chose.
type eventText struct {
	MemberName string `json:"member_name"`
	Text       string `json:"text"`
}

// timeline is the posts of a room with the events between them.
type timeline []entry

func (list timeline) Render(p *view.Page) {
	for i, e := range list {
		if i > 0 && (e.Post != nil || list[i-1].Post != nil) {
			p.Line("")
		}
		if e.Post != nil {
			e.Post.render(p)
		} else {
			p.Line("-- %s  %s", e.Untrusted.Text, p.Time(e.At))
		}
	}
}
