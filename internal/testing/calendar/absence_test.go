package calendar_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// contacts returns two contacts with the default settings.
func contacts(t *testing.T) (a, b *person) {
	t.Parallel()
	w := newWorld(t)
	return w.add("ann", false), w.add("bob", false)
}

// on has people pull on a day, in order.
func (w *world) on(days int64, people ...*person) {
	w.Ahead.Store(days * day)
	for _, p := range people {
		p.must("pull")
	}
}

func (p *person) send(to *person, text string, flags ...string) (id string) {
	p.T.Helper()
	return p.must(append([]string{"send", to.id, text, "--jq", ".message_id"}, flags...)...)
}

func (p *person) has(texts ...string) {
	p.T.Helper()
	if got := p.inbox(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(texts))) {
		p.T.Fatalf("%s has %q, want %q", p.name, got, texts)
	}
}

func (p *person) wasTold(text string, times int) {
	p.T.Helper()
	if n := strings.Count(p.told, text); n != times {
		p.T.Errorf("%s was told %q %d times, want %d", p.name, text, n, times)
	}
}

func TestThreeWeeksAwayCostNoContact(t *testing.T) {
	testsize.Long(t)
	a, b := contacts(t)
	for _, d := range []int64{6, 12, 18} {
		a.on(d, a, b, a)
	}
	for _, d := range []int64{23, 28, 33} {
		a.on(d)
		b.must("maintain") // an absent contact is no failure
	}
	a.on(39, b, a)
	a.send(b, "back")
	b.must("pull")
	b.send(a, "welcome")
	a.must("pull")
	a.has("welcome")
	b.has("back")
	b.wasTold("lapsed", 0)
}

func TestRelayedMessageOpensForSixDays(t *testing.T) {
	a, b := contacts(t)
	b.send(a, "hello")
	a.on(0, a, b)
	a.on(1, b) // supersedes the prekey in the descriptor that ann has
	a.on(5, b)
	a.on(6)
	clitest.Must(t, a.db.Update(t.Context(), func(tx *store.Tx) error { return tx.SetUpkeepDone(a.IO("").Now()) })) // upkeep would look bob up
	a.must("send", b.id, "important", "--no-attempt")
	a.must("outbox", "retry", "--all")
	a.on(11, b)
	b.has("important")
}

func TestExpiryIsReportedOnceAndRetrySendsAgain(t *testing.T) {
	a, b := contacts(t)
	id := a.send(b, "important")
	a.on(9, b)
	a.must("pull", "--quiet") // as from cron
	a.wasTold("expired", 0)
	a.must("inbox", "list")
	a.must("pull")
	a.wasTold("message "+id[:8]+" to ", 1)
	if state := a.must("outbox", "retry", id[:8], "--jq", ".state"); state != "relayed" {
		t.Fatalf("the retry leaves it %s", state)
	}
	a.on(9, b, a)
	b.has("important")
	if state := a.look("outbox", "show", id, "--jq", ".state"); state != "delivered" {
		t.Errorf("it is %s", state)
	}
}

func TestExpiryIsReportedOnceWithoutARelay(t *testing.T) {
	a, b := contacts(t)
	arrived := a.send(b, "arrived")
	a.on(5, b)
	a.Ahead.Store(5*day + hour)
	lost := a.send(b, "lost", "--expire", "1h", "--no-attempt")
	a.on(8)
	a.must("inbox", "list")
	a.must("outbox", "list")
	a.wasTold("no receipt has been fetched", 2)
	if state := a.must("outbox", "retry", arrived, "--jq", ".state"); state != "delivered" {
		t.Errorf("the advice leaves it %s", state)
	}
	a.must("pull")
	a.wasTold("message "+lost[:8]+" to ", 1)
}

func TestRetryWhileOfflineQueuesAnOverdueFile(t *testing.T) {
	a, b := contacts(t)
	id := a.sendFile(b, "content")
	a.on(9, b)
	closed := "http://" + clitest.FreeAddress(t)
	a.must("config", "set", "identities.ann.relay", closed)
	a.run("outbox", "retry", id)
	a.must("config", "set", "identities.ann.relay", a.relay)
	a.on(10, a, b)
	if got := b.look("file", "save", id, "-o", "-"); got != "content" {
		t.Errorf("bob has %q", got)
	}
}

func TestClockThatWasAheadHidesNoExpiry(t *testing.T) {
	a, b := contacts(t)
	a.send(b, "important")
	a.on(100)
	a.must("inbox", "list")
	a.on(0, a)
	a.on(9, a)
	a.wasTold("expired without a receipt", 1)
}

func TestLongLifetimeArrivesOnceAfterLostReceipts(t *testing.T) {
	a, b := contacts(t)
	if r := a.run("send", b.id, "x", "--expire", "91d"); r.Status != apperr.ExitUsage {
		t.Errorf("91 days: %+v", r)
	}
	a.must("config", "set", "outbox.expire", "90d")
	a.send(b, "kept")
	gone := a.send(b, "deleted")
	b.must("pull")
	b.must("trash", "delete", gone, "--yes")
	a.on(10, b)
	a.on(17, b)
	a.on(18) // the receipts have left the relay, and the seen store forgets the messages
	clitest.Must(t, b.db.Update(t.Context(), func(tx *store.Tx) error { return tx.DeleteSeen(b.IO("").Now()) }))
	a.must("pull")
	if got := b.must("pull", "--jq", `.duplicates`); got != "2" {
		t.Errorf("duplicates: %s", got)
	}
	b.has("kept")
	a.must("pull")
	if got := a.look("outbox", "list", "--jq", "[.[].state] | unique | join(\" \")"); got != "delivered" {
		t.Errorf("the messages are %s", got)
	}
}

func TestReconnectAfter400DaysWithNewKeys(t *testing.T) {
	a, b := contacts(t)
	a.must("card", "set", "--reconnect")
	a.on(400)
	if plan := a.must("identity", "delegate", "--yes", "--no-publish"); !strings.Contains(plan, "resumes by itself") || strings.Contains(plan, "invite") {
		t.Errorf("the plan gives the contact up: %s", plan)
	}
	a.must("publish")
	a.send(b, "queued")
	a.wasTold("has lapsed", 1)
	a.on(403)
	b.delegate()
	a.Ahead.Add(2 * hour)
	b.must("pull")
	stranger := (&world{Stage: a.Stage, relay: a.relay}).add("eve", false)
	stranger.must("connect", a.id)
	a.must("pull")
	b.must("pull")
	b.has("queued")
	if got := a.look("contact", "requests", "--jq", "length"); got != "0" {
		t.Errorf("ann sees %s requests", got)
	}
	if r := stranger.run("connect", a.id); r.Status != apperr.ExitNotAllowed {
		t.Errorf("the card stays open: %+v", r)
	}
}

func TestWithoutReconnectClosedStaysClosed(t *testing.T) {
	a, b := contacts(t)
	a.on(70, b, a)
	a.wasTold("resumes by itself", 1)
	a.wasTold("--reconnect", 0)
	a.checkClosed()
	for _, args := range [][]string{{"send", b.id, "x"}, {"connect", b.id}} {
		if r := a.run(args...); r.Status != apperr.ExitNotAllowed {
			t.Errorf("%s: %+v", args[0], r)
		}
	}
	for _, args := range [][]string{{"status"}, {"doctor"}, {"why", b.id}} {
		if r := a.run(args...); !strings.Contains(r.Out, "card set --reconnect") {
			t.Errorf("%s does not suggest reconnecting: %s", args[0], r.Out)
		}
	}
	a.must("card", "set", "--reconnect") // the advice works
	a.on(72, b, a, b)
	b.send(a, "back")
}

func TestContactWithExpiredKeyIsOnlyAway(t *testing.T) {
	a, b := contacts(t)
	b.must("identity", "delegate", "--yes", "--not-after", "3d")
	a.on(1, a, b, a)
	a.on(4)
	a.must("maintain")
	a.wasTold("trust", 0)
	if r := a.run("lookup", b.id); r.Status != apperr.ExitNoPeer {
		t.Errorf("lookup: %+v", r)
	}
}

func TestCommandsRunDueUpkeep(t *testing.T) {
	a, b := contacts(t)
	c := &calendar{world: a.world}
	for i, args := range [][]string{{"connect", b.id}, {"permit", "renew", b.id}, {"outbox", "retry", "--all"}, {"wait", "message"}} {
		a.on(int64(i+1), b)
		if args[0] == "wait" {
			b.send(a, "awaited")
		}
		a.must(args...)
		c.checkUpkeep(a)
	}
}

func TestUpkeepRunsRightAfterAnExpiredKeyIsReplaced(t *testing.T) {
	a, _ := contacts(t)
	a.on(200)
	if r := a.run("pull"); r.Status == apperr.ExitOK {
		t.Fatalf("the key has not expired: %+v", r)
	}
	a.delegate()
	a.must("pull")
	(&calendar{world: a.world}).checkUpkeep(a)
	a.wasTold("overdue", 0)
}

func TestUpkeepRunsRightAfterTheNetworkIsBack(t *testing.T) {
	a, b := contacts(t)
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	clitest.Must(t, err)
	clitest.Must(t, closed.Close())
	for i, args := range [][]string{{"pull"}, {"send", b.id, "hello"}} {
		a.on(int64(3*i+3), b)
		a.must("config", "set", "identities.ann.relay", "http://"+closed.Addr().String())
		a.run(args...)
		a.must("config", "set", "identities.ann.relay", a.relay)
		a.must(args...)
		(&calendar{world: a.world}).checkUpkeep(a)
	}
}

func TestDoctorWarnsOnlyOnTheLastDayOfALongLifetime(t *testing.T) {
	a, b := contacts(t)
	a.send(b, "patient", "--expire", "10d")
	for _, hours := range []int64{8 * 24, 9*24 + 12} {
		a.Ahead.Store(hours * hour)
		if out := a.run("doctor", "--offline").Out; strings.Contains(out, "outbox_ending") != (hours > 9*24) {
			t.Errorf("after %d hours: %s", hours, out)
		}
	}
}
