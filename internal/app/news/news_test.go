package news_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/send"
)

// say queues and relays a text.
func say(t *testing.T, from, to *apptest.User, text string) core.Outgoing {
	t.Helper()
	out, err := send.New(from.Session).Send(t.Context(), send.Request{To: to.ACEID(), Body: wire.NewObject(wire.M("message", wire.NewString(text)))})
	apptest.Must(t, err)
	return out
}

func TestFollowContinuesOnAReplacedEndpoint(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	reader := news.NewReader(bob.Session)
	end, err := reader.End(t.Context())
	apptest.Must(t, err)
	want := say(t, alice, bob, "first").MessageID
	bob.Receive()

	done, replaced := errors.New("both have arrived"), false
	err = reader.Follow(t.Context(), end, func(n store.News) error {
		if n.Kind != store.NewsReceived || n.MessageID != want {
			t.Errorf("got %s of %q, want the arrival of %q", n.Kind, n.MessageID, want)
		}
		if replaced {
			return done
		}
		replaced = true
		apptest.Must(t, bob.ReloadSettings(t.Context()))
		want = say(t, alice, bob, "second").MessageID
		bob.Receive()
		return nil
	})
	if !errors.Is(err, done) {
		t.Errorf("Follow ended with %v", err)
	}
}

func TestAWatcherRepeatsANoticeUntilItIsDelivered(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	say(t, alice, bob, "hello")
	bob.Receive()
	w, err := news.NewWatcher(bob.App(), bob.Identity(), "agent")
	apptest.Must(t, err)

	broken := errors.New("the pipe is closed")
	if _, err := w.Announce(t.Context(), func(news.Summary) error { return broken }); !errors.Is(err, broken) {
		t.Fatalf("a failed delivery returns %v", err)
	}
	for _, want := range []int{1, 0} {
		var got news.Summary
		_, err := w.Announce(t.Context(), func(n news.Summary) error { got = n; return nil })
		if err != nil || got.Messages != want {
			t.Errorf("the notice has %d messages, %v; want %d", got.Messages, err, want)
		}
	}
}
