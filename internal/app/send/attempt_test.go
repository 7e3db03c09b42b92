package send_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A listener can attempt a message before the command that queued it.
func TestFailedAttemptOfAnotherProcessIsExplained(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for cause, want := range map[string]string{
		"outage": "not relayed yet: the relay did not answer",
		"block":  "contact unblock",
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			relay, stop := apptest.StartRelay(t)
			listener, bob := apptest.NewUser(t, relay, "alice"), apptest.NewUser(t, relay, "bob")
			listener.Connect(bob)
			var notices strings.Builder
			command, err := app.New(listener.App().Options, app.UI{Notify: func(n app.Remark) { notices.WriteString(n.Text) }})
			apptest.Must(t, err)
			session, err := command.Open(t.Context(), "alice", app.Online)
			apptest.Must(t, err)
			defer session.Close()

			r := text(bob.ACEID(), "hello")
			r.QueueOnly = true
			queued, err := send.New(session).Send(t.Context(), r)
			apptest.Must(t, err)
			if cause == "outage" {
				stop()
			} else {
				_, err = listener.Endpoint().Block(t.Context(), bob.ACEID())
				apptest.Must(t, err)
			}
			_, err = listener.Endpoint().RetryDue(t.Context())
			apptest.Must(t, err)

			if out := send.New(session).FirstAttempt(t.Context(), queued); out.Attempts != 1 || !strings.Contains(notices.String(), want) {
				t.Errorf("%d attempts and the notices %q; want 1 and %q", out.Attempts, &notices, want)
			}
		})
	}
}
