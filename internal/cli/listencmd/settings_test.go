package listencmd

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A listener publishes and applies settings that another command changes.
// Otherwise its upkeep would reopen a card that was closed.
func TestListenFollowsSettings(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	l := p.Listen(nil)
	l.Prints(`"event":"upkeep"`)
	p.Must("--as", "bob", "card", "set", "--contact", "closed", "--no-publish")
	l.Prints(`"state":"reconnecting","in_s":0,"reason":"another command has changed the settings"`)
	l.Prints(`"event":"upkeep","published":true,"registered":null,"descriptor":false,"card":true`)
	if got := p.Must("--as", "alice", "card", "show", p.Bob, "--jq", ".card.contact"); got != "closed" {
		t.Errorf("the card of bob is %s", got)
	}

	// The listener accepts messages of a newly enabled profile.
	p.Must("--as", "bob", "profile", "install", "commerce")
	l.Prints(`"descriptor":true`)
	p.Must("--as", "alice", "profile", "install", "commerce")
	p.Must("--as", "alice", "send", p.Bob, "--type", "rfq", "--set", "need=a logo")
	l.Prints(`"event":"message".*"type":"ace:commerce:rfq:1"`)
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
}

// A handler that changes its listener's settings can finish, and messages arrive
// meanwhile.
func TestHandlerChangesSettings(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	l := p.Listen(nil, append([]string{"--exec"}, p.Script(`ace card set --description "$(cat)" --no-publish >&2
		sleep 2; echo $ACE_ATTEMPT >>log; until test -e go; do sleep 0.02; done`)...)...)
	p.Send("first")
	p.Eventually("the command has changed them a while ago", func() bool { return p.File("log") == "1\n" })
	p.Send("second")
	l.Prints(`"message":"second"`)
	clitest.MustWrite(t, p.Path("go"), "")
	p.Eventually("both are handled", func() bool { return p.Unhandled() == "" })
	if got := p.File("log"); got != "1\n1\n" {
		t.Errorf("attempts: %q", got)
	}
	l.Prints("another command has changed the settings")
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
}

// Reloading the settings does not change the start time in the receive lock.
func TestListenKeepsItsTime(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := p.IO("")
	out := &clitest.LockedBuffer{}
	o.Out, o.Err = out, out
	ended := make(chan int, 1)
	go func() { ended <- clitest.Run(ctx, []string{"--as", "bob", "listen", "--json"}, o) }()
	sees := func(text string) {
		t.Helper()
		p.Eventually(text, func() bool { return strings.Contains(out.String(), text) })
	}
	since := func() int64 {
		t.Helper()
		var holder *fault.Error
		release, err := core.LockReceive(filepath.Join(p.Dir, ".local/share/ace/identities/bob", app.StoreFile), "test", time.Now().Unix())
		if err == nil {
			release()
		}
		if !errors.As(err, &holder) || holder.Holder == nil {
			t.Fatalf("without a receiver: %v", err)
		}
		return holder.Holder.Since
	}
	sees(`"event":"ready"`)
	first := since()
	p.Ahead.Store(60)
	p.Must("--as", "bob", "card", "set", "--no-publish", "--description", "another")
	sees("another command has changed the settings")
	sees(p.Send("there"))
	if again := since(); again != first {
		t.Errorf("the holder has the role since %d, then %d", first, again)
	}
	cancel()
	<-ended
}
