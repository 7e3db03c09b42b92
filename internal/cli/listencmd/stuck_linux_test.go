package listencmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core/sqlconn"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (r *receivers) signalStop(p *process, s syscall.Signal) {
	r.T.Helper()
	clitest.Must(r.T, p.Process.Signal(s))
	r.Eventually(p.name+" is stopped", func() bool { return suspend.Stopped(p.Process.Pid) })
	r.running = nil
}

// Ctrl-Z releases the role, the node and the handlers, and the listener takes them back.
func TestSuspendedListenerYields(t *testing.T) {
	t.Parallel()
	r := newReceivers(t)
	first := r.start(listenCommand)
	r.deliver()
	r.signalStop(first, syscall.SIGTSTP)
	second := r.start(listenCommand)
	r.deliver()
	clitest.Must(t, first.Process.Signal(syscall.SIGCONT))
	r.Eventually("the first waits", func() bool { return strings.Contains(first.output.String(), "another process holds") })
	r.stop(second)
	r.running = []*process{first}
	r.deliver()
	r.stop(first)
}

// SIGSTOP cannot be caught, so the other commands name the process.
func TestStoppedReceiverIsNamed(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newReceivers(t)
	follower := r.start(waitCommand)
	r.deliver()
	r.Eventually("status shows the connection", func() bool {
		return r.Must("--as", "bob", "status", "--offline", "--jq", `.receiver | "\(.pid) \(.state) \(.relays[0].state)"`) == fmt.Sprint(follower.Process.Pid, " running connected")
	})
	// A process that is stopped within a write would also block the store.
	r.InStore("bob", func(*store.Tx) error {
		r.signalStop(follower, syscall.SIGSTOP)
		return nil
	})
	named := fmt.Sprintf("(pid %d) is suspended", follower.Process.Pid)
	for _, args := range [][]string{{"status"}, {"doctor"}, {"pull"}} {
		if got := r.Try(append([]string{"--as", "bob"}, args...)...); !strings.Contains(got.Out+got.Err, named) {
			t.Errorf("%v: %+v", args, got)
		}
	}
	waiter, listener := r.launch(waitCommand, nil), r.launch(listenCommand, nil)
	for _, p := range []*process{waiter, listener} {
		r.Eventually(p.name+" names it", func() bool { return strings.Contains(p.output.String(), named) })
	}
	clitest.Must(t, follower.Process.Kill())
	r.running = []*process{waiter, listener}
	r.deliver()
}

// A listener whose output is not read keeps receiving, and ends at the first SIGTERM.
func TestBlockedListenerKeepsReceiving(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newReceivers(t)
	unread, stdout, err := os.Pipe()
	clitest.Must(t, err)
	defer unread.Close()
	defer stdout.Close()
	listener := r.launch(receivingCommand{name: "listen", args: []string{"listen", "--json"}}, stdout)
	_, err = io.ReadFull(unread, make([]byte, 1))
	clitest.Must(t, err)
	for range 10 { // more than a pipe holds
		r.Send(strings.Repeat("x", 8000))
	}
	r.Must("--as", "alice", "send", r.Bob, "last", "--wait", "--timeout", clitest.Timeout.String())
	clitest.Must(t, listener.Process.Signal(syscall.SIGTERM))
	if got := r.wait(listener); got != apperr.ExitTerminated {
		t.Errorf("exit status %d: %s", got, listener.output)
	}
}

func TestListenerExitsAfterNewerMigration(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newReceivers(t)
	listener := r.start(listenCommand)
	r.deliver()
	db, err := sqlconn.Open(sqlconn.FileURI(r.Path(".local/share/ace/identities/bob/store.db")), func(err error) error { return err }, "busy_timeout(60000)")
	clitest.Must(t, err)
	defer db.Close()
	clitest.Must(t, db.Script("PRAGMA user_version = 1000"))
	id := r.Send("too late")
	if got := r.wait(listener); got != apperr.ExitStorage || !strings.Contains(listener.output.String(), "a newer ace has upgraded the store") {
		t.Errorf("exit status %d: %s", got, listener.output)
	}
	r.Must("--as", "alice", "pull")
	if got := r.Must("--as", "alice", "outbox", "show", id, "--jq", ".state"); got != "relayed" {
		t.Errorf("the message is %s", got)
	}
}
