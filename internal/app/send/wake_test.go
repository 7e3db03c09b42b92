package send_test

import (
	"context"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestWhomAPostWakes(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob")
	ann, bob, ctx := team[0], team[1], t.Context()
	named := map[string]*agents.Agent{}
	for _, name := range []string{"api", "web"} {
		named[name] = bob.Agents().Agent(name)
		leave, err := named[name].Join(ctx, agents.Alone, "test", bob.Now())
		apptest.Must(t, err)
		defer leave()
	}
	reader := news.NewReader(bob.Session)
	cursors := []struct {
		name string
		*news.Cursor
	}{
		{"hook", reader.Cursor(news.Waiter)}, {"channel", reader.Cursor(news.Channel)},
		{"api", reader.Cursor(news.Channel).For(named["api"])}, {"web", reader.Cursor(news.Channel).For(named["web"])},
	}
	var queue core.HandlerQueue
	expect := func(r send.Request, want ...string) {
		t.Helper()
		sendTo(t, ann, r)
		bob.Receive()
		var woken []string
		waiting, _, err := bob.Endpoint().Waiting(ctx, &queue)
		if apptest.Must(t, err); len(waiting) > 0 {
			woken = append(woken, "handler")
		}
		for _, c := range cursors {
			_, err := c.Show(ctx, func(n *news.Update) error {
				if slices.ContainsFunc(n.News, func(e store.News) bool { return e.Kind == store.NewsReceived }) {
					woken = append(woken, c.name)
				}
				return nil
			})
			apptest.Must(t, err)
		}
		if !slices.Equal(woken, want) {
			t.Errorf("%s wakes %v, want %v", r.Body.Canonical(), woken, want)
		}
	}
	post := func(ctx context.Context, question bool) core.Outgoing {
		in, _, err := bob.Rooms().Find(ctx, "team")
		apptest.Must(t, err)
		r := text(room.Address(in.ID), "from bob")
		r.Question = question
		out, err := send.New(bob.Session).Send(ctx, r)
		apptest.Must(t, err)
		ann.Receive()
		return out
	}
	expect(text("team", "lunch, bob?"))
	expect(text("team", "@bobby"))
	expect(text("team", "@Bob"), "handler", "hook", "channel", "api")
	expect(text("team", "@all"), "handler", "hook", "channel", "api")
	expect(text("team", "@bob+web."), "handler", "hook", "channel", "web")
	expect(text("team", "@bob+nobody"), "handler", "hook", "channel", "api")
	expect(text("team/bob", "direct"), "handler", "hook", "channel", "api")

	byWeb := post(agents.With(ctx, named["web"]), false)
	expect(replyTo(byWeb, bob, ann, "answer"), "handler", "hook", "channel", "web")
	expect(replyTo(byWeb, bob, ann, "@bob+api too"), "handler", "hook", "channel", "api")
	private := replyTo(byWeb, bob, ann, "private")
	private.Private = true
	expect(private, "handler", "hook", "channel", "web")

	unread, err := bob.Endpoint().Inbox(ctx, core.InboxFilter{Unhandled: true})
	if waking, _ := reader.CountUnhandled(ctx); err != nil || len(unread) != 10 || waking != 8 {
		t.Errorf("%d messages are unread and %d wake, %v", len(unread), waking, err)
	}

	question := post(ctx, true)
	answer := sendTo(t, ann, replyTo(question, bob, ann, "@bob+api yes")).Copies[0]
	bob.Receive()
	taken, err := named["api"].Take(ctx, agents.Mail{Peer: ann.ACEID(), MessageID: answer.MessageID})
	if taken || err != nil {
		t.Errorf("an agent takes the answer to a person's question: %v", err)
	}
}

func TestOwnerChoosesAllPosts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob")
	ann, bob, want := team[0], team[1], 0
	for name, wakes := range map[string]int{"Team": 1, "*": 1, "other": 0} {
		bob.Restart("rooms.wake_on_all = ['" + name + "']")
		sendTo(t, ann, text("team", "lunch?"))
		bob.Receive()
		want += wakes
		if waiting, _, err := bob.Endpoint().Waiting(t.Context(), &core.HandlerQueue{}); err != nil || len(waiting) != want {
			t.Errorf("with %s, %d posts wait, want %d; %v", name, len(waiting), want, err)
		}
	}
}
