package web

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/reply"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// transcript is one page of a conversation.
type transcript struct {
	title        string
	about        fragment
	entries      []entry // oldest first
	older, newer bool
	first, last  string       // the cursors at which the older and the newer page start
	audience     fragment     // who gets a new message
	obstacle     string       // why a new message would not arrive, or ""
	absence      string       // the days from which posts may still come, unless an entry names them
	member       reply.Member // the user, in a room
	unseenPosts  rooms.Unseen // only on the newest page of a room
	markSeen     func() error // nil if there is nothing to mark
}

// entry is a message of a transcript, or an event such as a member's joining.
type entry struct {
	cursor  string
	message mailbox.Message
	event   fragment // empty for a message
}

func (r *request) transcriptURL(k mailbox.Key, query ...string) string {
	return r.url("/with/"+k.Peer, append(query, "thread", k.ThreadID)...)
}

// conversation returns the conversation that the URL names.
func (r *request) conversation() (mailbox.Key, error) {
	k := mailbox.Key{Peer: r.PathValue("peer"), ThreadID: r.URL.Query().Get("thread")}
	if k.RoomID() == "" && !wire.IsACEID(k.Peer) {
		return k, errNoPage()
	}
	return k, nil
}

func (r *request) readRoom(id string) (t transcript, err error) {
	ctx := r.Context()
	in, found, err := r.s.Rooms().Find(ctx, id)
	if err != nil || !found || in.ID != id {
		return t, cmp.Or(err, errNoPage())
	}
	t, err = r.readTimeline(in)
	t.title, t.audience = in.Name, build(`everyone in {}`, name(in.Name))
	if in.State != room.Joined {
		t.obstacle = "you are no longer a member; " + peers.Of(r.s).HowToRejoin(ctx, in)
		return t, err
	}
	t.about.add(`Room of {}: you`, len(in.Present()))
	for _, m := range in.Present() {
		if m.ACEID != r.s.ACEID() {
			t.about.add(`, {}`, name(rooms.Of(r.s).NameOf(ctx, in, m.ACEID)))
		}
	}
	return t, err
}

// readTimeline reads a page of a room. As in ace room read, the newest page also marks the backlog as seen.
func (r *request) readTimeline(in room.Room) (t transcript, err error) {
	ctx, service := r.Context(), rooms.Of(r.s)
	q := rooms.Query{Before: rooms.Cursor(r.Form.Get("before")), After: rooms.Cursor(r.Form.Get("after")), Limit: pageSize}
	p, err := service.Timeline(ctx, in.ID, q)
	if isUnknown(err) {
		return t, errNoPage()
	} else if err != nil {
		return t, err
	}
	t.member = reply.Member{Room: in, ACEID: r.s.ACEID()}
	t.older, t.newer, t.absence = p.Older, p.Newer, service.AbsenceBeside(ctx, in, p.Entries)
	for _, e := range p.Entries {
		t.entries = append(t.entries, entry{cursor: string(e.Cursor), message: e.Post, event: r.event(e)})
	}
	if n := len(p.Entries); n > 0 {
		t.first = string(p.Entries[0].Cursor)
		t.last = string(p.Entries[n-1].Cursor)
	}
	if p.Newer {
		t.markSeen = r.markShown(t)
		return t, nil
	}
	t.unseenPosts, err = service.Unseen(ctx, in.ID, p)
	t.markSeen = func() error { return service.MarkSeen(ctx, t.unseenPosts) }
	return t, err
}

// event shows an entry of a room that is no post.
func (r *request) event(e rooms.Entry) fragment {
	switch e.Kind {
	case room.EntryPost:
		return fragment{}
	case room.EntrySharedPost: // only the sharer vouches for its author
		stated := name(e.MemberName)
		if e.Member.Own {
			stated = build(`you`)
		}
		return build(`<article class="message"><p class="muted">Shared by {}, who says that {} wrote at {}:</p>{}</article>`,
			name(e.Details.OtherName), stated, r.time(e.At), foldedQuote(e.SharedText()))
	}
	return build(`<p class="event">{} {}</p>`, e.Sentence(), r.time(e.At))
}

// unseen returns the positions of the messages on the page that no person has opened.
func (t transcript) unseen() (list []mailbox.Position) {
	for _, e := range t.entries {
		if e.message.Unseen {
			list = append(list, e.message.Position)
		}
	}
	return list
}

// markShown returns the markSeen of a transcript that covers only its own messages.
func (r *request) markShown(t transcript) func() error {
	unseen := t.unseen()
	if len(unseen) == 0 {
		return nil
	}
	return func() error {
		_, err := r.s.Mailbox().MarkSeen(r.Context(), mailbox.Selection{Messages: unseen})
		return err
	}
}

func (r *request) readWindow(k mailbox.Key) (t transcript, err error) {
	q := mailbox.WindowQuery{Conversation: k, From: mailbox.Newest, To: mailbox.Newest, Before: pageSize}
	if before := mailbox.Position(r.number("before")); before > 0 {
		q.From, q.To = before, before-1
	} else if after := mailbox.Position(r.number("after")); after > 0 {
		q.From, q.To, q.Before, q.After = after+1, after, 0, pageSize
	}
	w, err := r.s.Mailbox().Window(r.Context(), q)
	t.older, t.newer = w.Older, w.Newer
	if n := len(w.Messages); n > 0 { // the pages follow the arrival, so a late message is on the newest one
		t.first = fmt.Sprint(w.Messages[0].Position)
		t.last = fmt.Sprint(w.Messages[n-1].Position)
	}
	for _, m := range w.InOrderOfWriting() {
		t.entries = append(t.entries, entry{cursor: fmt.Sprint(m.Position), message: m})
	}
	t.markSeen = r.markShown(t)
	return t, err
}

func (r *request) readDirect(k mailbox.Key) (t transcript, err error) {
	if t, err = r.readWindow(k); err != nil {
		return t, err
	}
	peer, err := r.s.Mailbox().PeerNames(r.Context(), k.Peer)
	if err != nil {
		return t, err
	}
	peer.Own = k.Peer == r.s.ACEID()
	t.title, t.audience = peer.Name(), name(peer.Name())
	if k.ThreadID != "" {
		t.about.add(`Thread {}`, name(k.ThreadID))
	}
	if !peer.Own {
		t.obstacle, err = peers.Of(r.s).Obstacle(r.Context(), k.Peer)
	}
	return t, err
}

func (r *request) showTranscript() error {
	k, err := r.conversation()
	if err != nil {
		return err
	}
	return r.renderTranscript(k, nil)
}

// renderTranscript shows a conversation. After a form, it shows only that form again, so that the
// text is in view. failure, if not nil, is why the text was not queued.
func (r *request) renderTranscript(k mailbox.Key, failure error) (err error) {
	var t transcript
	if k.RoomID() != "" {
		t, err = r.readRoom(k.RoomID())
	} else {
		t, err = r.readDirect(k)
	}
	if err != nil {
		return err
	}
	var b fragment
	if !t.about.isEmpty() {
		b.add(`{}`, live("about", build(`<p class="muted">{}</p>`, t.about)))
	}
	p := page{section: conversationsPath, title: t.title}
	if failure != nil {
		p.status = statusOf(failure)
		b.warn(explain(failure))
	}
	if r.Method != http.MethodPost {
		var entries fragment
		if err := r.addEntries(&entries, k, t); err != nil {
			return err
		}
		if t.absence != "" {
			entries.add(`{}`, keyed("absence", build(`<p class="event">{}</p>`, t.absence)))
		}
		b.add(`<div id="entries" role="log" aria-label="Messages" data-live data-version="{}"{}>{}</div>`, version(entries), when(t.older, ` data-older`), entries)
	}
	form, err := r.composer(k, t)
	if err != nil {
		return err
	}
	p.body = build(`{}{}`, b, form)
	return r.render(p)
}

// addEntries shows the entries of a transcript and marks its messages as seen. The anchor "new" is
// at the first unseen message, or else at the last entry.
func (r *request) addEntries(b *fragment, k mailbox.Key, t transcript) error {
	if len(t.entries) == 0 {
		b.add(`<p class="empty">No messages here.</p>`)
		return nil
	}
	if t.older {
		b.add(`<div class="actions"><a class="button" href="{}#new">Older messages{}</a></div>`, r.transcriptURL(k, "before", t.first), badge(t.unseenPosts.Backlog, "new"))
	}
	firstUnseen := slices.IndexFunc(t.entries, func(e entry) bool { return e.message.Unseen })
	for i, e := range t.entries {
		b.add(when(i == firstUnseen, `<p class="divider" id="new">New messages</p>`))
		b.add(when(firstUnseen < 0 && i == len(t.entries)-1, `<div id="new"></div>`))
		if e.event.isEmpty() {
			b.add(`{}`, r.keyedMessage(e))
			if i == len(t.entries)-1 && !t.newer {
				b.add(`{}`, keyed("mentions", r.mentions(e.message)))
			}
		} else {
			b.add(`{}`, keyed(e.cursor, e.event))
		}
	}
	if t.newer {
		b.add(`{}`, keyed("newer", build(`<div class="actions"><a class="button" href="{}">Newer messages</a></div>`, r.transcriptURL(k, "after", t.last))))
	}
	if t.unseenPosts.Late > 0 {
		b.add(`{}`, keyed("late", build(`<div class="actions"><a class="button" href="{}#new">Read {} that arrived late</a></div>`,
			r.transcriptURL(k, "after", string(t.unseenPosts.LateAfter)), view.Count(t.unseenPosts.Late, "older post"))))
	}
	if t.markSeen == nil || !r.isOwnVisit() || r.isUpdate() {
		return nil
	}
	return t.markSeen()
}

// isOwnVisit reports whether the owner opened the page, and not another site or a prefetch.
func (r *request) isOwnVisit() bool {
	return r.Method == http.MethodGet && !strings.HasSuffix(r.Header.Get("Sec-Fetch-Site"), "-site") && r.Header.Get("Sec-Purpose") == ""
}

func (r *request) message(m mailbox.Message) (b fragment) {
	b.add(`<article class="message{}"><div class="row"><span>{}`, when(m.Outgoing, " own"), author(m))
	if m.Peer.Own {
		b.add(` to {}`, name(m.RecipientName()))
	}
	b.add(` {}</span>`, r.time(m.ShownAt()))
	if !m.Outgoing {
		b.add(`<a href="{}#write" data-answers="{}">Answer<span class="spoken"> {}</span></a>`,
			r.transcriptURL(m.Key(), "answers", answerKey(m)), answerKey(m), author(m))
	}
	b.add(`</div>`)
	if first, ok := r.answered(m); ok {
		b.add(`<p class="muted">Answers {}: {}</p>`, author(first), preview(first))
	}
	b.add(`{}{}`, r.content(m, foldedQuote), r.deadline(m))
	if r.needsApproval(m) {
		b.add(`<p><a href="{}">{}</a></p>`, r.url(signin.HeldPath+m.MessageID), sentence(r.stateText(m)))
	} else if m.Outgoing {
		b.add(`<p class="muted">{}</p>`, sentence(r.stateText(m)))
	}
	b.add(`</article>`)
	return b
}

// deadline shows until when a received message counts, if its sender has said so.
func (r *request) deadline(m mailbox.Message) fragment {
	switch {
	case m.Outgoing || m.ValidUntil == 0:
		return fragment{}
	case m.Expired:
		return build(`<p class="warning">Expired: it was valid until {}.</p>`, r.time(m.ValidUntil))
	}
	return build(`<p class="muted">Valid until {}</p>`, r.time(m.ValidUntil))
}

// mentions tells the author of a post whom it mentions.
func (r *request) mentions(m mailbox.Message) fragment {
	if !m.Outgoing {
		return fragment{}
	}
	found := send.New(r.s).Mentions(r.Context(), core.Outgoing{To: m.Key().Peer, Type: m.Type, Body: m.Body})
	if found == nil {
		return fragment{}
	}
	return build(`<p class="event">{}</p>`, found.Sentences())
}

// answered returns the message that m answers, if the mailbox has it.
func (r *request) answered(m mailbox.Message) (mailbox.Message, bool) {
	if m.InReplyTo == "" {
		return m, false
	}
	f := mailbox.Filter{Peer: m.Peer.ID, Received: m.Outgoing, Sent: !m.Outgoing}
	if m.IsPost() {
		f = mailbox.Filter{Peer: m.Key().Peer}
	}
	first, err := r.s.Mailbox().Find(r.Context(), m.InReplyTo, f)
	return first, err == nil // a reply is readable without it
}
