package tui

import (
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// team makes the room team, and returns when its members are connected.
func (a agent) team(members ...agent) room.Room {
	in := must(rooms.Of(a.Session).Create(a.ctx, "team", a.Identity().Name))
	a.admit(in, members...)
	return in
}

// room returns the agent's present state of a room.
func (a agent) room(in room.Room) room.Room { return must(rooms.Of(a.Session).Find(a.ctx, in.ID)) }

func (a agent) admit(in room.Room, members ...agent) {
	link := must(peers.ParseLink(must(rooms.Of(a.Session).CreateLink(a.ctx, in, len(members), core.LinkOptions{})).Link.Reveal()))
	for _, member := range members {
		must(member.Endpoint().Join(a.ctx, link, core.PairingNames{DisplayName: member.Identity().Name}))
		a.pull()
	}
	for range 4 {
		for _, member := range append(slices.Clone(members), a) {
			member.pull()
		}
	}
}

func (a agent) post(in room.Room, text string) core.Outgoing {
	return must(send.New(a.Session).Send(a.ctx, send.Request{To: room.Address(in.ID), Type: profile.TextType, Body: profile.TextBody(text)}))
}

// last receives, and returns the newest message.
func (a agent) last() core.Message {
	a.pull()
	return must(a.Endpoint().Inbox(a.ctx, core.InboxFilter{Limit: 1}))[0]
}

func TestRoomConversation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, cat := w.join("alice"), w.join("bob"), w.join("cat")
	in := alice.team(bob, cat)
	question := bob.post(in, "Friday?")
	cat.post(in, "I am away")
	d := w.openAlice().resize(100, 24).see("2 new", "team/cat: I am away", "room of 3: you, team/bob, team/cat")

	d.press("r").see("To everyone in team (2 others)", "answers team/bob: Friday?").press("ctrl+r").lacks("answers").press("Hello", "ctrl+s").see("→ relayed")
	if got := cat.last(); got.Room != "team" || got.InReplyTo != "" {
		t.Errorf("cat has %+v, want a new post", got)
	}
	d.see("delivered 1/2", "Waiting for team/bob")

	d.press("enter").settle().press("KK").see("r reply").press("r").see("answers team/bob").press("Yes").see("draft saved").golden("room")
	d.press("ctrl+s").see("re team/bob: Friday?").until("the answer has left", func() bool { return bob.last().InReplyTo == question.MessageID })
	cat.pull()

	d.see("✓ delivered").lacks("Not delivered").press("gJJ").settle().press("R").see("To team/bob only").press("psst", "ctrl+s").see("privately, re team/bob in team: Friday?", "→ relayed")
	if got := bob.last(); got.Room != "" || got.InReplyTo != question.MessageID || profile.TextOf(got.Body) != "psst" {
		t.Errorf("bob has %+v, want a private reply", got)
	}
	if got := cat.pull(); len(got) > 0 {
		t.Errorf("cat has received %v", got)
	}
}

func TestRoomWarnsOfAnAbsence(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	bob.post(alice.team(bob), "Friday?")
	check(alice.Endpoint().Store().Update(w.ctx, func(tx *store.Tx) error {
		_, err := tx.SetOnline(epoch.AddDate(0, 0, -14).Unix())
		return err
	}))
	w.openAlice().resize(100, 24).see("team/bob: Friday?", "You were away.")
}

func TestRoomShowsAnAnswerAfterItsQuestion(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, cat := w.join("alice"), w.join("bob"), w.join("cat")
	in := alice.team(bob, cat)
	question := must(bob.Rooms().NewPost(w.ctx, in.ID, "", ""))
	answer := must(cat.Rooms().NewPost(w.ctx, in.ID, question.ID, ""))
	write := func(from agent, d room.Draft, text string) {
		must(from.Endpoint().Enqueue(w.ctx, core.OutMessage{To: alice.ACEID(), ThreadID: d.String(), Body: profile.TextBody(text)}))
		must(from.Endpoint().RetryDue(w.ctx))
	}
	write(cat, answer, "answer")
	write(bob, question, "question")
	d := w.openAlice().see("2 new").press("enter").see("re team/bob: question").settle()
	for _, step := range [][2]string{{"G", "answer"}, {"K", "question"}, {"J", "answer"}} {
		if got, _ := d.press(step[0]).settle().selectedMessage(); got.Text() != step[1] {
			t.Errorf("%s selects %q, want %q", step[0], got.Text(), step[1])
		}
	}
}

func TestCreateARoomAndInvite(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	_, bob := w.pair()
	d := w.openAlice().press(":room team", "enter").see("Create a room").press("ctrl+s").see("1 member", "owner, you")
	d.press(":invite", "enter").see("Invite to team").press("bob", "enter").see("Invite bob to team?").press("y").see("Invited bob")
	bob.pull()
	check(rooms.Of(bob.Session).Accept(w.ctx, must(rooms.Of(bob.Session).FindInvitation(w.ctx, "team")), "", "bob"))
	d.see("2 members", "team/bob (bob)")
	d.press(":invite", "enter").see("Make a link").press("enter").see("People").press("x", "ctrl+s").see("Enter a number")
	d.press("backspace", "3", "ctrl+s").see("Your link", "/join#").press("esc")
	d.press(":leave", "enter").see("hand it over")
	d.press(":compose team", "enter").see("To everyone in team (1 other)")
}

func TestAcceptAnInvitationAndUseALink(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	owner := rooms.Of(bob.Session)
	must(owner.Invite(w.ctx, must(owner.Create(w.ctx, "team", "bob")), alice.ACEID()))
	link := must(owner.CreateLink(w.ctx, must(owner.Create(w.ctx, "ops", "bob")), 1, core.LinkOptions{})).Link.Reveal()

	d := w.openAlice().see("requests 1!").press("2").see("invites you to a room").press("a").see("Join the room of bob").press("ctrl+s").see("Accepted.")
	bob.pull()
	d.press("7").see("team", "2 members").lacks("requests 1!")

	d.press(":join", "enter").see("Use a link").paste(link).press("ctrl+s").see("Join the room?").press("y").see("Asked to join")
	bob.pull()
	d.see("ops")
	d.press("g").see("ops/bob").press(":leave", "enter").see("Leave ops?").press("leave", "enter").see("· left", "no longer a member")
}
