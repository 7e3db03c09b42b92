package send_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/ask"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// tryTo resolves the recipient of a request and sends it.
func tryTo(t *testing.T, u *apptest.User, r send.Request) (out core.Outgoing, err error) {
	if r.To, err = peers.Of(u.Session).ResolveRecipient(t.Context(), r.To); err != nil {
		return out, err
	}
	return send.New(u.Session).Send(t.Context(), r)
}

func sendTo(t *testing.T, u *apptest.User, r send.Request) core.Outgoing {
	t.Helper()
	out, err := tryTo(t, u, r)
	apptest.Must(t, err)
	return out
}

// replyTo returns a user's reply to its copy of a post.
func replyTo(post core.Outgoing, author, u *apptest.User, words string) send.Request {
	r := text(author.ACEID(), words)
	for _, c := range post.Copies {
		if c.To == u.ACEID() {
			r.Answers = send.Answered{MessageID: c.MessageID, ThreadID: c.ThreadID}
		}
	}
	return r
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil {
		t.Errorf("no error, want one with %q", part)
	} else if r := apperr.NewReport(err, "send"); !strings.Contains(fmt.Sprint(err, r.Hint), part) {
		t.Errorf("%v: %+v, want an error with %q", err, r, part)
	}
}

func TestReplyToAPostThatHasJustBeenWithdrawnIsRefused(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "ann", "bob")
	ann, bob, ctx := team[0], team[1], t.Context()
	post := sendTo(t, ann, text("team", "Friday?"))
	_, err := rooms.Of(ann.Session).Withdraw(ctx, post.PostID)
	apptest.Must(t, err)
	_, err = bob.Session.Pull(ctx, 0, func(core.Event) {})
	apptest.Must(t, err)
	_, err = tryTo(t, bob, replyTo(post, ann, bob, "Yes"))
	wantError(t, err, "has just been withdrawn")
}

func TestPostIsOneMessageForItsAuthor(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, bob, eve, ctx := team[0], team[1], team[2], t.Context()
	r := text("Team", "Friday?")
	r.RequestID = "k"
	post := sendTo(t, ann, r)
	if post.State != core.StateRelayed || post.PeerName != "team" || len(post.Copies) != 2 {
		t.Fatalf("the post is %+v", post)
	}
	if again := sendTo(t, ann, r); again.MessageID != post.MessageID {
		t.Errorf("the repeated post is %s, want %s", again.MessageID, post.MessageID)
	}
	r.Body = text("", "other").Body
	_, err := tryTo(t, ann, r)
	wantError(t, err, "different content")

	bob.ExpectInbox("Friday?")
	ann.Receive()
	sender := send.New(ann.Session)
	now, err := sender.Outgoing(ctx, post.Copies[1].MessageID)
	if err != nil || now.MessageID != post.MessageID || now.State != core.StateRelayed || now.Copies[0].State != core.StateDelivered {
		t.Fatalf("with one receipt, the post is %+v, %v", now, err)
	}
	expired, cancel := context.WithCancelCause(ctx)
	cancel(apperr.ErrDeadline)
	_, err = sender.Wait(expired, now, core.StateDelivered)
	wantError(t, err, "still missing: team/eve (relayed);")
	eve.ExpectInbox("Friday?")
	if now, err = sender.Wait(ctx, post, core.StateDelivered); err != nil || now.State != core.StateDelivered {
		t.Errorf("after both receipts, the post is %s, %v", now.State, err)
	}

	second := sendTo(t, ann, text("team", "never mind"))
	bob.Receive()
	ann.Receive()
	second, err = sender.Abandon(ctx, second, false)
	apptest.Must(t, err)
	wantError(t, send.Outcome(second), "has not reached team/eve (abandoned):")
	all, err := ann.Endpoint().Outbox(ctx)
	apptest.Must(t, err)
	if list, err := ann.Endpoint().Sent(ctx); err != nil || len(list) != 2 || len(all) != 4 {
		t.Errorf("%d copies are listed as %d posts, %v", len(all), len(list), err)
	}
}

func TestRepliesToAPost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, bob, eve, ctx := team[0], team[1], team[2], t.Context()
	question := text("team", "Who?")
	question.Question = true
	post, other := sendTo(t, ann, question), sendTo(t, ann, text("team", "Other"))
	q, err := ask.Track(ctx, ann.Session, post)
	apptest.Must(t, err)
	apptest.Settle(bob, eve)

	sendTo(t, bob, replyTo(other, ann, bob, "unrelated"))
	public := sendTo(t, bob, replyTo(post, ann, bob, "public"))
	r := replyTo(post, ann, eve, "private")
	r.Private = true
	private := sendTo(t, eve, r)
	if len(public.Copies) != 2 || room.IsWhole(private) || private.InReplyTo != r.Answers.MessageID {
		t.Errorf("the replies are %+v and %+v", public, private)
	}
	ann.ExpectInbox("unrelated", "public", "private")
	eve.ExpectInbox("Who?", "Other", "unrelated", "public")
	bob.ExpectInbox("Who?", "Other")
	for _, want := range []string{"public", "private"} {
		if answer, found, err := q.Check(ctx); err != nil || !found || answer.Text() != want {
			t.Errorf("the answer is %q, %v; want %q", answer.Text(), err, want)
		}
	}

	own := replyTo(post, bob, bob, "follow-up") // the author answers its own post
	if out := sendTo(t, ann, own); len(out.Copies) != 2 {
		t.Errorf("the author's reply is %+v", out)
	}
	own.Private = true
	_, err = tryTo(t, ann, own)
	wantError(t, err, "one recipient")
}

func TestPostsThatAreRefused(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	post := sendTo(t, ann, text("team", "first"))
	ann.CreateRoom("empty")
	for part, r := range map[string]send.Request{
		"has no threads":           {To: "team", ThreadID: "topic"},
		"belongs to a post":        {To: "team/bob", ThreadID: post.ThreadID},
		"no agents of its own":     {To: "team+backend"},
		"it lists no other member": {To: "empty"},
		"not a post in that":       {To: "empty", Answers: send.Answered{MessageID: post.MessageID, ThreadID: post.ThreadID}},
	} {
		r.Body = post.Body
		_, err := tryTo(t, ann, r)
		wantError(t, err, part)
	}
	if out := sendTo(t, ann, text("team/bob+backend", "for the agent")); out.To != bob.ACEID() || !strings.HasPrefix(out.ThreadID, "+backend/") {
		t.Errorf("the message for a member's agent is %+v", out)
	}

	ann.Restart(`policy.rules = [{ peer = "team", do = "deny" }]`)
	if _, err := tryTo(t, ann, text("team", "denied")); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("a post under a deny rule: %v", err)
	}
	ann.Restart(`policy.rules = [{ peer = "team/eve", do = "deny" }]`)
	if out := sendTo(t, ann, text("team", "not for eve")); out.Copies[1].State != room.StateSkipped || out.Copies[1].To != eve.ACEID() || send.Outcome(out) != nil {
		t.Errorf("the post that one member may not get is %+v", out)
	}
	ann.Restart(`lists.team = ["team/bob"]`)
	_, err := send.New(ann.Session).ToAll(t.Context(), send.FanOut{Recipients: []string{"team/bob"}, Requests: []send.Request{text("", "direct")}})
	apptest.Must(t, err)
	_, err = tryTo(t, ann, text("team", "ambiguous"))
	wantError(t, err, "both a room and a list")
	eve.ExpectInbox("first")
}

func TestPostWaitsForAJoin(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	ann, bob := apptest.NewUser(t, relay, "ann"), apptest.NewUser(t, relay, "bob")
	stranger := apptest.NewUser(t, relay, "team")
	bob.JoinRoom(ann.RoomLink(ann.CreateRoom("team")))
	_, err := tryTo(t, bob, text("team", "early"))
	wantError(t, err, "has not answered your join")
	sendTo(t, ann, text("team", "welcome")) // each of them fetches by itself
	sendTo(t, bob, text("team", "thanks"))
	apptest.Settle(ann, bob)
	ann.ExpectInbox("thanks")
	bob.ExpectInbox("welcome")
	stranger.ExpectInbox()
}

func TestHeldPostIsDecidedOnce(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, ctx := team[0], t.Context()
	ann.Restart(`policy.rules = [{ peer = "team", do = "ask" }]`)
	sender := send.New(ann.Session)
	first, second := sendTo(t, ann, text("team", "draft")), sendTo(t, ann, text("team", "denied"))
	if lines, err := news.NewReader(ann.Session).DescribeHolds(ctx); err != nil || len(lines) != 2 || !strings.Contains(lines[0], " to team waits") {
		t.Errorf("the holds are %q, %v", lines, err)
	}
	first, err := sender.ApproveText(ctx, first, "edited")
	apptest.Must(t, err)
	sender.FirstAttempt(ctx, first)
	second, err = sender.Deny(ctx, second.Copies[1], "no") // one copy stands for all
	if err != nil || second.Copies[0].State != core.StateRejected || second.Copies[1].State != core.StateRejected {
		t.Errorf("the denied post is %+v, %v", second, err)
	}
	wantError(t, sender.Outcome(ctx, second), "the owner's reason: no")
	team[1].ExpectInbox("edited")
	team[2].ExpectInbox("edited")
}
