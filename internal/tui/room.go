package tui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/reply"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// This file shows rooms. room_members.go changes who is in them.

// roomIDOf returns the ID of the room that p stands for, or "".
func roomIDOf(p mailbox.Peer) string { return mailbox.Key{Peer: p.ID}.RoomID() }

func roomPeer(in room.Room) mailbox.Peer { return mailbox.Room{ID: in.ID, Name: in.Name}.Peer() }

func (c conversation) isRoom() bool { return c.Key.RoomID() != "" }

// isPrivateReply reports whether a message in c answers a post to its author only.
func (c conversation) isPrivateReply() bool { return !c.isRoom() && c.answers.IsPost() }

// postActions returns what can be done with the post under the cursor. The keys for a peer
// apply to its author only if the user has selected the post.
func (m *model) postActions(c conversation) []action {
	post := c.Last
	withdraw := func() { m.withdraw(post) }
	actions := []action{
		{keymap.Reply, "reply", func() { m.reply(c) }},
		{keymap.Compose, "new post", func() { m.openComposer(c) }},
	}
	if post.Outgoing {
		return append(actions, action{keymap.Withdraw, "withdraw", withdraw})
	}

	actions = append(actions, m.privateReply(post), action{keymap.Withdraw, "", withdraw})
	if m.reader.picked {
		actions = append(actions, m.peerActions(post.Peer)[1:]...) // the first has the private reply's key
	}
	return actions
}

// printedPostActions stands in for the cursor in linear mode. In an open room, it returns what
// can be done with the last post of the page.
func (m *model) printedPostActions() []action {
	if !m.options.Linear || !m.reading {
		return nil
	}
	for _, item := range slices.Backward(m.reader.page.messages) {
		if item.event == nil && item.IsPost() {
			return m.postActions(conversationOf(item.Message))
		}
	}
	return nil
}

func (m *model) privateReply(post mailbox.Message) action {
	return action{keymap.NewThread, "reply privately", func() { m.replyPrivately(post) }}
}

// audienceOf says who will see a message in a conversation, and whom it can mention.
func audienceOf(ctx context.Context, s *app.Session, c conversation) (title draw.Line, names []string, err error) {
	if !c.isRoom() {
		title = peerTitle(c.Peer, c.Key.ThreadID).Add(theme.Peer, c.agentSuffix())
		if c.isPrivateReply() {
			title = title.Add(theme.Warn, " only")
		}
		return title, nil, nil
	}
	in, err := rooms.Of(s).Find(ctx, c.Key.RoomID())
	title = draw.Text(theme.Warn, "everyone in ").Add(theme.Peer, in.Name)
	if in.State == room.Joined {
		title = title.Add(theme.Muted, " ("+plural(len(in.Present())-1, "other")+")")
	}
	return title, in.Mentionable(s.ACEID()), err
}

// finishRoomPage adds to a transcript the members, the end of the user's membership, and the days from
// which posts may still come.
func finishRoomPage(ctx context.Context, s *app.Session, p page, roomID string) (page, error) {
	in, err := rooms.Of(s).Find(ctx, roomID)
	if err != nil {
		return p, err
	}
	p.title = peerTitle(roomPeer(in), "")
	p.member = reply.Member{Room: in, ACEID: s.ACEID()}
	if in.State != room.Joined {
		if !p.newer {
			p.doc.Gap().Text(theme.Warn, "! You are no longer a member. You keep the posts.")
		}
		return p, nil
	}
	var events []rooms.Entry
	for _, item := range p.messages {
		if item.event != nil {
			events = append(events, *item.event)
		}
	}
	if absence := rooms.Of(s).AbsenceBeside(ctx, in, events); absence != "" && !p.newer {
		p.doc.Gap().Text(theme.Muted, absence)
	}
	names := []string{"you"}
	for _, member := range in.Present() {
		if member.ACEID != s.ACEID() {
			peer, err := s.Mailbox().MemberNames(ctx, in.ID, member.ACEID)
			if err != nil {
				return p, err
			}
			names = append(names, peer.Name())
		}
	}
	p.title = p.title.Add(theme.Muted, fmt.Sprintf(" of %d: %s", len(names), strings.Join(names, ", ")))
	return p, nil
}

// messageState is stateLabel, or the number of receipts for a post that lacks some.
func messageState(msg mailbox.Message) draw.Line {
	n := msg.Delivered()
	if n == 0 && msg.ApprovalOverdue {
		return draw.Text(theme.Warn, "! approval overdue")
	}
	if n == 0 || n == len(msg.Copies) {
		return stateLabel(msg.State)
	}
	count := fmt.Sprintf("delivered %d/%d", n, len(msg.Copies))
	if msg.State == core.StateQueued || msg.State == core.StateRelayed {
		return draw.Text(theme.Accent, "→ "+count)
	}
	return draw.Text(theme.Warn, "! "+count) // missingNote says why
}

// missingNote names the members who have not received an own post, or returns "".
func missingNote(msg mailbox.Message) string {
	var missing view.MissingCopies
	for _, c := range msg.Copies {
		missing.Add(c.To.Name(), c.State)
	}
	note := missing.String()
	if note == "" {
		return ""
	}
	return strings.ToUpper(note[:1]) + note[1:]
}

// postPreview puts the author of a received post in front of its preview.
func postPreview(msg mailbox.Message, preview draw.Line) draw.Line {
	if !msg.IsPost() || msg.Outgoing {
		return preview
	}
	return draw.Join(draw.Text(theme.Accent, msg.Peer.Name()+": "), preview)
}

// quietRoom is a room in the inbox that has no posts of its own yet. Its timeline can still
// have members who join, and shared posts.
type quietRoom struct {
	c    conversation
	last rooms.Entry // zero if the timeline is empty
}

func listQuietRooms(ctx context.Context, s *app.Session) (entries []entry, err error) {
	list, err := s.Rooms().List(ctx)
	for _, in := range list {
		if in.State != room.Joined {
			continue
		}
		posts, err := rooms.Of(s).Timeline(ctx, in.ID, rooms.Query{PostsOnly: true, Folder: mailbox.All, Limit: 1})
		if err != nil {
			return nil, err
		}
		if len(posts.Entries) > 0 {
			continue
		}
		events, err := rooms.Of(s).Timeline(ctx, in.ID, rooms.Query{Limit: 1})
		if err != nil {
			return nil, err
		}
		quiet := quietRoom{c: conversationWith(roomPeer(in), "")}
		if len(events.Entries) > 0 {
			quiet.last = events.Entries[0]
		}
		entries = append(entries, quiet)
	}
	return entries, err
}

func (e quietRoom) id() string { return e.c.id() }

func (e quietRoom) row() row {
	return row{title: e.c.Peer.Name(), subject: "room", at: e.last.At, preview: draw.Text(theme.Muted, cmp.Or(clip(e.last.Sentence(), 200), "No posts yet"))}
}

func (e quietRoom) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	return e.c.read(ctx, s, r)
}

func (e quietRoom) actions(m *model) []action {
	return append(e.c.writeActions(m), m.roomActions(e.c.Peer)...)
}

// roomEntry is a room among the contacts. It is there even if the room has no posts.
type roomEntry struct{ room.Room }

func listRooms(ctx context.Context, s *app.Session) ([]entry, error) {
	list, err := s.Rooms().List(ctx)
	return entriesOf(list, func(in room.Room) entry { return roomEntry{in} }), err
}

func (e roomEntry) id() string { return room.Address(e.ID) }

func (e roomEntry) row() row {
	r := row{title: e.Name, subject: "room", state: draw.Text(theme.Warn, "· "+string(e.State))}
	if e.State == room.Joined {
		r.preview, r.state = draw.Text(theme.Muted, plural(len(e.Present()), "member")), draw.Text(theme.Good, "✓ member")
	}
	return r
}

func (e roomEntry) read(ctx context.Context, s *app.Session, _ readRequest) (page, error) {
	doc, err := membersDoc(ctx, s, e.ID)
	return page{title: peerTitle(roomPeer(e.Room), ""), doc: doc}, err
}

func (e roomEntry) actions(m *model) []action {
	p := roomPeer(e.Room)
	write := action{keymap.Reply, "post", func() { m.openComposer(conversationWith(p, "")) }}
	return withLabels(append([]action{write}, m.roomActions(p)...), map[keymap.Command]string{keymap.Name: "rename"})
}

// membersDoc lists the members of a room, and those who are invited.
func membersDoc(ctx context.Context, s *app.Session, roomID string) (*draw.Doc, error) {
	in, err := rooms.Of(s).Find(ctx, roomID)
	if err != nil {
		return nil, err
	}
	if in.State != room.Joined {
		return draw.Paragraph(theme.Warn, "! You are no longer a member; "+peers.Of(s).HowToRejoin(ctx, in)+"."), nil
	}
	described, err := rooms.Of(s).Describe(ctx, in)
	doc := new(draw.Doc).Rule(plural(len(described.Members), "member"))
	for _, member := range described.Members {
		name, note := draw.Text(theme.Peer, member.Name), words(member.Connection)
		if member.ACEID == s.ACEID() {
			note = "you"
		} else if peer, _ := s.Mailbox().MemberNames(ctx, in.ID, member.ACEID); peer.Petname != "" && peer.Petname != member.Name { // its name in the room suffices
			name = name.Add(theme.Muted, " ("+peer.Petname+")")
		}
		if member.Owner {
			note = "owner, " + note
		}
		doc.Row(name, draw.Text(theme.Muted, note))
	}
	for _, invitee := range described.Invited {
		name := view.ShortID(invitee.ACEID)
		doc.Row(draw.Text(theme.Plain, *cmp.Or(invitee.PeerName, &name)), draw.Text(theme.Muted, "invited"))
	}
	if in.Owner == s.ACEID() {
		doc.Gap().Text(theme.Muted, "Type :invite to add people.")
	}
	return doc, err
}

func (m *model) showMembers(p mailbox.Peer) {
	var doc *draw.Doc
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		doc, err = membersDoc(ctx, s, roomIDOf(p))
		return err
	}, func() { m.inform("Room "+p.Name(), doc) })
}
