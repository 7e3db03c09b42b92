package messagecmd

import (
	"context"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const day = 86400

func TestUpkeepFetchesReceiptsBeforeItRetries(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, command := range []string{"send", "maintain"} {
		p := clitest.NewPair(t)
		first := p.Send("first")
		p.Must("--as", "bob", "pull")
		p.Must("--as", "bob", "reply", first, "answer")
		p.Env["ACE_AS"] = "alice"
		state := func() string { return p.Must("outbox", "show", first, "--jq", `"\(.state) \(.attempts)"`) }
		if p.Send("no upkeep is due"); state() != "relayed 1" {
			t.Errorf("before upkeep is due: %s", state())
		}
		if p.Ahead.Store(day); command == "send" {
			p.Send("second")
		} else {
			p.Must("maintain")
		}
		if got := state(); got != "delivered 1" {
			t.Errorf("after %s: %s", command, got)
		}
		if got := p.Must("inbox", "--unhandled", "--jq", ".[].untrusted.body.message"); got != "answer" {
			t.Errorf("after %s, unhandled: %q", command, got)
		}
	}
}

func TestSendWarnsOfOverdueUpkeepAtASilentHomeRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the system accepts connections, and nothing reads them
	clitest.Must(t, err)
	defer silent.Close()
	p.Env["ACE_AS"] = "alice"
	p.Send("sets the schedule")
	p.Must("config", "set", "identities.alice.relay", "http://"+silent.Addr().String())
	p.Ahead.Store(3 * day)
	for _, cause := range []string{"did not respond in time", "the last attempt failed"} {
		r := p.Try("send", p.Bob, "alert", "--jq", ".state")
		if r.Status != apperr.ExitOK || r.Out != "relayed\n" || !strings.Contains(r.Err, "is overdue by 3 days") || !strings.Contains(r.Err, cause) {
			t.Errorf("want %q: %+v", cause, r)
		}
	}
}

// One identity only sends, one only pulls and one only listens, every six days. Each
// renews its key when its command says so. Every message must arrive once. Only the
// nightly round goes on after the first renewal.
func TestFourHundredDaysWithoutADaemon(t *testing.T) {
	testsize.Long(t)
	if testing.Short() {
		t.Skip("shorter tests run the same code under the race detector")
	}
	t.Parallel()
	p := clitest.NewPair(t)
	carol := p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	p.Must("--as", "alice", "connect", carol)
	p.Must("--as", "carol", "pull")
	p.Must("--as", "alice", "pull")
	renewals := map[string]int{}
	obey := func(name string, r clitest.Result) {
		t.Helper()
		if r.Status != apperr.ExitOK || strings.Contains(r.Err, "overdue") {
			t.Fatalf("day %d, %s: %+v", p.Ahead.Load()/day, name, r)
		}
		if strings.Contains(r.Err, "ace identity delegate") {
			renewals[name]++
			p.Must("--as", name, "identity", "delegate", "--yes")
		}
	}
	rounds := 0
	for ; p.Ahead.Load() <= testsize.Rounds[int64](160, 160, 400)*day; rounds++ {
		p.Ahead.Add(6 * day)
		text := "round " + strconv.Itoa(rounds)
		obey("alice", p.Try("--as", "alice", "send", p.Bob, text))
		obey("alice", p.Try("--as", "alice", "send", carol, text))
		obey("bob", p.Try("--as", "bob", "pull"))
		obey("carol", listenUntil(p, "carol", text))
	}
	for _, name := range []string{"bob", "carol"} {
		if got := p.Must("--as", name, "inbox", "--jq", "length"); got != strconv.Itoa(rounds) {
			t.Errorf("%s has %s of %d messages", name, got, rounds)
		}
	}
	if got := p.Must("--as", "alice", "outbox", "list", "--state", "delivered", "--jq", "length"); got != strconv.Itoa(2*rounds-2) {
		t.Errorf("%s of %d messages are confirmed", got, 2*rounds-2) // all but those of the last round
	}
	for _, name := range []string{"alice", "bob", "carol"} {
		if renewals[name] == 0 {
			t.Errorf("%s got no warning to renew its key", name)
		}
	}
}

// listenUntil runs ace listen until it has reported its upkeep and printed text.
func listenUntil(p *clitest.Pair, name, text string) clitest.Result {
	var out, stderr clitest.LockedBuffer
	o := p.IO("")
	o.Out, o.Err = &out, &stderr
	ctx, stop := context.WithCancel(p.T.Context())
	ended := make(chan int, 1)
	go func() { ended <- clitest.Run(ctx, []string{"--as", name, "listen", "--json"}, o) }()
	p.Eventually(name+" prints its upkeep and "+text, func() bool {
		return strings.Contains(out.String(), text) && strings.Contains(out.String(), `"event":"upkeep"`)
	})
	stop()
	<-ended
	return clitest.Result{Out: out.String(), Err: stderr.String()}
}
