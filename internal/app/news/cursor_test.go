package news_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/news"
)

func update(t *testing.T, u *apptest.User, f func(*store.Tx) error) {
	t.Helper()
	apptest.Must(t, u.Endpoint().Store().Update(t.Context(), f))
}

// addNews stores a row about a message that is not in the outbox, or about a contact.
func addNews(t *testing.T, u *apptest.User, kind store.NewsKind, messageID string) {
	t.Helper()
	update(t, u, func(tx *store.Tx) error {
		return tx.AddNews(store.News{At: u.Now(), Kind: kind, Peer: u.ACEID(), MessageID: messageID})
	})
}

func next(t *testing.T, c *news.Cursor) (list []store.News) {
	t.Helper()
	_, err := c.Show(t.Context(), func(n *news.Update) error { list = n.News; return nil })
	apptest.Must(t, err)
	return list
}

func TestAudiences(t *testing.T) {
	t.Parallel()
	_, bob := apptest.Contacts(t)
	w, err := news.NewWatcher(bob.App(), bob.Identity(), "agent")
	apptest.Must(t, err)
	const failures, waking = "message.rejected contact.lapsed", "message.rejected message.denied contact.ended contact.lapsed"
	for to, want := range map[news.Audience]string{
		news.Person: failures, news.Script: failures, news.Screen: failures, news.Agent: failures,
		news.Waiter: waking, news.Channel: waking, news.Desktop: "message.rejected",
	} {
		c := w.Cursor
		if to != news.Waiter {
			c = news.NewReader(bob.Session).Cursor(to)
		}
		next(t, c)
		for _, kind := range []store.NewsKind{store.NewsHeld, store.NewsDelivered, store.NewsRejected, store.NewsDenied} {
			addNews(t, bob, kind, "pruned")
		}
		addNews(t, bob, store.NewsEnded, "")
		addNews(t, bob, store.NewsLapsed, "")
		broken := errors.New("the pipe is closed")
		if shown, err := c.Show(t.Context(), func(*news.Update) error { return broken }); shown || !errors.Is(err, broken) {
			t.Errorf("%s: a failed notice returns %v, %v", to, shown, err)
		}
		var kinds []string
		for _, n := range next(t, c) {
			if kinds = append(kinds, string(n.Kind)); n.MessageID != "" {
				t.Errorf("%s is given the ID of a pruned message", to)
			}
		}
		if got := strings.Join(kinds, " "); got != want || len(next(t, c)) > 0 {
			t.Errorf("%s hears %q, want %q once", to, got, want)
		}
	}
}

func TestReleasedCursorsKeepTheirPlace(t *testing.T) {
	t.Parallel()
	_, bob := apptest.Contacts(t)
	w, err := news.NewWatcher(bob.App(), bob.Identity(), "Claude")
	apptest.Must(t, err)
	r := news.NewReader(bob.Session)
	for name, c := range map[string]*news.Cursor{
		"ace:person": r.Cursor(news.Person), "ace:script": r.Cursor(news.Script), "ace:tui": r.Cursor(news.Screen),
		"ace:agent": r.Cursor(news.Agent), store.NormalName("Claude"): w.Cursor,
	} {
		addNews(t, bob, store.NewsRejected, "old")
		end, err := r.End(t.Context())
		apptest.Must(t, err)
		update(t, bob, func(tx *store.Tx) error { return tx.SetNewsCursor(name, end) })
		addNews(t, bob, store.NewsExpired, "new")
		if got := next(t, c); len(got) != 1 || got[0].Kind != store.NewsExpired {
			t.Errorf("%s hears %v", name, got)
		}
	}
}

func TestAFilterSelectsReceivedMessages(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	w, err := news.NewWatcher(bob.App(), bob.Identity(), "agent")
	apptest.Must(t, err)
	next(t, w.Cursor)
	say(t, alice, bob, "other")
	wanted := say(t, alice, bob, "wanted")
	bob.Receive()
	for _, c := range []*news.Cursor{w.Cursor, news.NewReader(bob.Session).Cursor(news.Channel)} {
		broken := errors.New("the filter failed")
		c.Filter = func(context.Context, news.Message) (bool, error) { return false, broken }
		if _, err := c.Show(t.Context(), nil); !errors.Is(err, broken) {
			t.Errorf("a failed filter returns %v", err)
		}
		c.Filter = func(_ context.Context, m news.Message) (bool, error) {
			return m == news.Message{Peer: alice.ACEID(), ID: wanted.MessageID, Type: wanted.Type, ThreadID: wanted.ThreadID}, nil
		}
		if got := next(t, c); len(got) != 1 || got[0].MessageID != wanted.MessageID {
			t.Errorf("the notice has %v", got)
		}
	}
}

func TestAReporterRecordsOnlyWhatWasShown(t *testing.T) {
	t.Parallel()
	_, bob := apptest.Contacts(t)
	addNews(t, bob, store.NewsExpired, "0123456789")
	r := news.NewReader(bob.Session)
	for _, consume := range []func(app.Event){
		func(app.Event) {},
		func(e app.Event) { e.Shown(errors.New("the pipe is closed")) },
		func(e app.Event) { e.Shown(nil) },
	} {
		if n, err := r.Cursor(news.Screen).Peek(t.Context()); err != nil || len(n.News) != 1 {
			t.Fatalf("the failure was lost: %v", err)
		}
		ctx, stop := context.WithCancel(t.Context())
		r.Reporter(news.Screen)(ctx, func(e app.Event) {
			if line := e.Failures[0]; strings.Contains(line, "0123") || strings.Contains(line, "outbox") {
				t.Errorf("the notice names a pruned message: %s", line)
			}
			consume(e)
			stop()
		})
	}
	if got := next(t, r.Cursor(news.Screen)); len(got) > 0 {
		t.Errorf("a shown failure is repeated: %v", got)
	}
}
