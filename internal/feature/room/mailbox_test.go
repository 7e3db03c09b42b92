package room_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func (u *user) mailbox() *mailbox.Mailbox { return mailbox.New(u.Store(), u.now.Load) }

// mail returns the messages that match a filter, oldest first.
func (u *user) mail(f mailbox.Filter) []mailbox.Message {
	u.t.Helper()
	page, err := u.mailbox().Messages(u.t.Context(), mailbox.Query{Filter: f})
	u.must(err)
	slices.Reverse(page.Messages)
	return page.Messages
}

func joinTexts(list []mailbox.Message) string {
	var texts []string
	for _, m := range list {
		texts = append(texts, m.Text())
	}
	return strings.Join(texts, " ")
}

// wantConversations checks "NAME MESSAGES/UNREAD" for each conversation in the inbox, and
// that the totals agree with the messages.
func (u *user) wantConversations(want ...string) {
	u.t.Helper()
	page, err := u.mailbox().Conversations(u.t.Context(), mailbox.Query{})
	u.must(err)
	var got []string
	total := 0
	for _, c := range page.Conversations {
		got, total = append(got, fmt.Sprintf("%s %d/%d", c.Peer.Name(), c.Messages, c.Unseen)), total+c.Messages
	}
	counts, err := u.mailbox().Counts(u.t.Context())
	u.must(err)
	listed := len(u.mail(mailbox.Filter{Folder: mailbox.Inbox}))
	if !slices.Equal(got, want) || counts.Inbox.Messages != total || listed != total {
		u.t.Errorf("%s has %q with %d counted and %d listed messages, want %q", u.name, got, counts.Inbox.Messages, listed, want)
	}
}

func (u *user) write(to *user, threadID, text string) {
	u.t.Helper()
	u.must(u.send(u.t.Context(), []core.OutMessage{{To: to.ACEID(), ThreadID: threadID, Body: profile.TextBody(text)}}))
}

// answer queues the answer to a post for some members.
func (u *user) answer(question room.Post, text string, to ...*user) {
	u.t.Helper()
	draft, err := u.rooms().NewPost(u.t.Context(), question.Room, question.ID, "")
	u.must(err)
	for _, member := range to {
		u.write(member, draft.String(), text)
	}
}

func TestRoomIsOneConversation(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	ctx, address := t.Context(), room.Address(ann.room().ID)

	question := ann.post("question")
	cat.pull()
	cat.answer(question, "answer", ann, bob)
	cat.write(ann, threadid.Reply(cat.mail(mailbox.Filter{})[0].MessageID), "private")
	ann.pull()
	ann.wantConversations("team/cat 1/1", "team 2/1")

	all := ann.mail(mailbox.Filter{})
	own, answer, private := all[0], all[1], all[2]
	if len(own.Copies) != 2 || own.Delivered() != 1 || own.State != core.StateRelayed || own.Peer.Name() != "team" {
		t.Errorf("the own post is %+v", own)
	}
	if answer.Peer.ID != cat.ACEID() || answer.Room.Name != "team" || answer.InReplyTo != own.MessageID {
		t.Errorf("the answer is %+v", answer)
	}
	if private.IsPost() || private.InReplyTo != own.MessageID {
		t.Errorf("the private reply is %+v", private)
	}
	if found, err := ann.mailbox().Find(ctx, own.Copies[1].MessageID, mailbox.Filter{}); err != nil || found.Position != own.Position {
		t.Errorf("the ID of a copy finds %+v, %v", found, err)
	}
	for want, f := range map[string]mailbox.Filter{
		"question answer": {Peer: address},
		"answer private":  {Peer: cat.ACEID()},
		"private":         {Peer: cat.ACEID(), Private: true},
		"":                {Peer: bob.ACEID()},
		"question":        {State: core.StateRelayed},
		"answer":          {Thread: answer.ThreadID},
	} {
		if got := joinTexts(ann.mail(f)); got != want {
			t.Errorf("%+v selects %q, want %q", f, got, want)
		}
	}
	inbox, err := ann.Inbox(ctx, core.InboxFilter{From: address, Unhandled: true})
	if err != nil || len(inbox) != 1 || inbox[0].Room != "team" || inbox[0].InReplyTo != own.MessageID {
		t.Errorf("the endpoint lists %+v, %v", inbox, err)
	}
	if n, err := ann.MarkAllHandled(ctx, address); n != 1 || err != nil {
		t.Errorf("marked %d, %v", n, err)
	}
	ann.wantConversations("team/cat 1/1", "team 2/0")

	// The post stays when the copy that is in the index goes with its recipient.
	_, err = ann.EraseContact(ctx, own.Copies[0].To.ID)
	w.must(err)
	ann.wantConversations("team/cat 1/1", "team 2/0")
	if left := ann.mail(mailbox.Filter{Sent: true}); len(left) != 1 || len(left[0].Copies) != 1 || left[0].Position != own.Position {
		t.Errorf("after erasing a member, the own posts are %+v", left)
	}
	if n, err := ann.EraseContact(ctx, cat.ACEID()); n != 2 || err != nil {
		t.Errorf("erased %d messages, %v", n, err)
	}
	ann.wantConversations("team 1/0")
	left := ann.mail(mailbox.Filter{Sent: true})
	if len(left) != 1 || len(left[0].Copies) != 0 || left[0].PostID != own.PostID || left[0].Text() != own.Text() {
		t.Fatalf("after erasing all recipients, the own posts are %+v", left)
	}
	_, err = ann.DeleteMessages(ctx, []int64{int64(own.Position)})
	w.must(err)
	ann.wantConversations()
	if _, err := ann.OutgoingPost(ctx, own.PostID); err == nil {
		t.Error("the record outlasts the deletion of the post")
	}
}

func TestDeletingAPostDeletesEveryCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, ctx := team[0], t.Context()
	deleted, trashed := ann.post("deleted"), ann.post("trashed")
	if counts, err := ann.mailbox().Counts(ctx); counts.Outbox != 2 || err != nil {
		t.Errorf("two posts count as %d in the outbox, %v", counts.Outbox, err)
	}
	settle(team...)
	own := ann.mail(mailbox.Filter{})
	if d, err := ann.DeleteMessages(ctx, []int64{int64(own[0].Position)}); d.Deleted != 1 || err != nil {
		t.Errorf("deleted %+v, %v", d, err)
	}
	ann.wantConversations("team 1/0")
	_, err := ann.mailbox().Trash(ctx, mailbox.Selection{Messages: []mailbox.Position{own[1].Position}})
	w.must(err)
	for removed := int64(1); removed > 0; {
		w.must(ann.Store().Update(ctx, func(tx *store.Tx) (err error) {
			removed, err = tx.PurgeTrash(w.now.Load(), w.now.Load())
			return err
		}))
	}
	for _, p := range []room.Post{deleted, trashed} {
		if copies, err := ann.rooms().Copies(ctx, p); len(copies) > 0 || err != nil {
			t.Errorf("%v remain, %v", copies, err)
		}
	}
	if left := ann.mail(mailbox.Filter{Folder: mailbox.All}); len(left) > 0 {
		t.Errorf("%+v remain", left)
	}
}

func TestOnlyAMemberCanPostToARoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	question, err := ann.rooms().NewPost(t.Context(), ann.room().ID, "", "")
	w.must(err)
	ann.write(cat, question.String(), "question")
	cat.pull()
	cat.answer(question.Post, "answer", bob)
	ann.write(bob, question.String(), "question")
	bob.pull()

	// A thread ID alone makes no post.
	unknown := room.Post{Room: threadid.NewRoomID(), ID: threadid.NewPostID()}
	w.must(bob.Store().Update(t.Context(), func(tx *store.Tx) error {
		for i, p := range []room.Post{unknown, question.Post} {
			m := store.Message{MessageID: fmt.Sprint(i), Peer: "outsider", Type: profile.TextType, ThreadID: p.String(), Body: profile.TextBody("claim").Canonical()}
			w.must(tx.AddMessage(m))
		}
		return nil
	}))
	bob.wantConversations("outsider 1/1", "outsider 1/1", "team 2/2")
	for _, m := range bob.mail(mailbox.Filter{Peer: "outsider"}) {
		if m.IsPost() {
			t.Errorf("%+v is a post", m)
		}
	}
}
