package messagecmd

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// unresponsiveRelay returns the URL of a socket that accepts connections and never responds.
func unresponsiveRelay(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return "http://" + l.Addr().String()
}

// An unresponsive home relay must not use up --timeout before messages for other
// relays are retried.
func TestUnresponsiveHomeRelayDoesNotBlockRetries(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, verb := range []string{"pull", "maintain"} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			p := clitest.NewPair(t)
			id := p.Must("--as", "alice", "send", p.Bob, "hello", "--jq", ".message_id")
			p.Ahead.Store(61) // the second attempt is due
			ctx, stop := context.WithCancel(t.Context())
			home, ended := unresponsiveRelay(t), make(chan struct{})
			go func() {
				defer close(ended)
				clitest.Run(ctx, []string{"--as", "alice", "--relay", home, verb, "--timeout", "25s"}, p.IO(""))
			}()
			defer func() { stop(); <-ended }()
			for p.Must("--as", "alice", "outbox", "show", id, "--jq", ".attempts") != "2" {
				select {
				case <-ended:
					t.Fatal("no attempt was made")
				case <-time.After(200 * time.Millisecond):
				}
			}
		})
	}
}

// A timeout has the same exit status for one message as for --all.
func TestRetryAtItsDeadline(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	id := p.Must("--as", "alice", "send", p.Bob, "hello", "--jq", ".message_id")
	for _, which := range []string{id, "--all"} {
		p.Says(apperr.ExitDeadline, "queued", "--as", "alice", "outbox", "retry", which, "--timeout", "1ns")
	}
}
