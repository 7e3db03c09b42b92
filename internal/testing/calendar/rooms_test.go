package calendar_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// team returns the members of the room "team", who know each other only through it. The first
// is its owner. Nobody has turned reconnect on.
func (w *world) team(names ...string) (members []*person) {
	for _, name := range names {
		p := &person{world: w, name: name}
		p.id = p.must("init", "--yes", "--name", name, "--relay", w.relay, "--jq", ".ace_id")
		members = append(members, p)
	}
	owner := members[0]
	link := owner.must("room", "create", "team", "--invite", fmt.Sprint(len(names)-1), "--no-wait", "--jq", ".link")
	for _, p := range members[1:] {
		p.must("join", link, "--no-wait")
		owner.must("pull")
	}
	for range len(names) {
		w.on(0, members...)
	}
	return members
}

func (p *person) post(texts ...string) {
	p.T.Helper()
	for _, text := range texts {
		p.must("send", "team", text)
	}
}

func numbered(prefix string, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprint(prefix, i))
	}
	return texts
}

// toolResults returns the responses of an MCP server to the calls, which are JSON objects.
func (p *person) toolResults(calls ...string) (results []string) {
	in, requests := io.Pipe()
	responses, out := io.Pipe()
	o := p.IO("")
	o.In, o.Out = in, out
	ended := make(chan int)
	go func() {
		status := cli.Run(p.T.Context(), []string{"--home", p.Dir + "/" + p.name, "mcp"}, o)
		out.Close()
		ended <- status
	}()
	lines := bufio.NewReader(responses)
	ask := func(method, params string) string {
		fmt.Fprintf(requests, `{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`+"\n", len(results), method, params)
		line, err := lines.ReadString('\n')
		clitest.Must(p.T, err)
		return line
	}
	results = append(results, ask("initialize", `{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"test","version":"1"}}`))
	fmt.Fprintln(requests, `{"jsonrpc":"2.0","method":"notifications/initialized"}`)
	for _, call := range calls {
		results = append(results, ask("tools/call", call))
	}
	requests.Close()
	_, _ = io.Copy(io.Discard, lines)
	<-ended
	return results[1:]
}

// listenUntil starts a listener and calls meanwhile once it is ready. It stops the listener when that
// has printed a text, and returns the output.
func (p *person) listenUntil(text string, meanwhile func()) string {
	ctx, stop := context.WithTimeout(p.T.Context(), 5*time.Minute)
	defer stop()
	said, errOut := io.Pipe()
	o := p.IO("")
	o.Out, o.Err = errOut, errOut
	go func() {
		cli.Run(ctx, []string{"--home", p.Dir + "/" + p.name, "listen"}, o)
		errOut.Close()
	}()
	var all strings.Builder
	meanwhile = sync.OnceFunc(meanwhile)
	for lines := bufio.NewScanner(said); lines.Scan(); {
		if fmt.Fprintln(&all, lines.Text()); strings.Contains(lines.Text(), text) {
			stop()
		} else if strings.Contains(lines.Text(), "listening") {
			meanwhile()
		}
	}
	if !strings.Contains(all.String(), text) {
		p.T.Errorf("the listener has not printed %q:\n%s", text, &all)
	}
	return all.String()
}

// ownerNotices returns the lines that ace announces on the desktop and through notify.url.
func (p *person) ownerNotices() (notices []store.News) {
	db, err := store.Open(p.T.Context(), p.Dir+"/"+p.name+"/identities/"+p.name+"/store.db", suite.NewSeed()) // no content is read
	clitest.Must(p.T, err)
	defer db.Close()
	clitest.Must(p.T, db.View(p.T.Context(), func(tx *store.Tx) (err error) {
		notices, err = tx.News(store.NewsFilter{Kinds: []store.NewsKind{notify.Kind}})
		return err
	}))
	return notices
}

// move restores a backup of the person on another machine, and returns that installation.
func (p *person) move() *person {
	passphrase, backup := p.Dir+"/passphrase", p.Dir+"/backup"
	clitest.Must(p.T, os.WriteFile(passphrase, []byte("correct horse battery staple\n"), 0o600))
	p.must("identity", "backup", "create", "-o", backup, "--include", "store", "--backup-passphrase-file", passphrase)
	moved := &person{world: p.world, name: "new-" + p.name, id: p.id}
	moved.restoreOutput = moved.must("identity", "backup", "restore", backup, "--backup-passphrase-file", passphrase)
	moved.must("publish")
	return moved
}

func wantCount(t *testing.T, where, text, part string, want int) {
	t.Helper()
	if n := strings.Count(text, part); n != want {
		t.Errorf("%s has %q %d times, want %d:\n%s", where, part, n, want, text)
	}
}

func TestReturningMemberGetsEveryPost(t *testing.T) {
	t.Parallel()
	for _, away := range []int64{14, 85} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			t.Parallel()
			members := newWorld(t).team("ann", "eve")
			ann, eve := members[0], members[1]
			ann.post("first", "second")
			ann.must("send", "team", "short-lived", "--expire", "2d")
			ann.on(away/2+1, ann)
			ann.post("third", "fourth")
			ann.on(away-1, ann)
			ann.post("fifth")
			ann.on(away, ann, eve)
			if away > 30 { // the contact has lapsed, and takes another run of each
				ann.must("maintain")
				eve.must("maintain")
			}
			ann.on(away, ann, eve)
			eve.has("first", "second", "third", "fourth", "fifth")
			ann.must("pull")
			if pending := ann.look("status", "--jq", ".outbox_pending"); pending != "0" {
				t.Errorf("%s posts are still pending", pending)
			}
		})
	}
}

func TestAbsentMemberCostsOneRequestAnHour(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	m := newMeteredWorld(t)
	members := m.team("ann", "eve")
	ann, eve := members[0], members[1]
	// hourly returns the requests of the third of three hourly pulls.
	hourly := func(from int64) int64 {
		m.measure(from+hour, ann, "pull")
		m.measure(from+2*hour, ann, "pull")
		return m.measure(from+3*hour, ann, "pull")
	}
	idle := hourly(0)
	texts := numbered("early", 10)
	ann.post(texts...)
	if n := hourly(3 * hour); n > idle+2 { // a lookup and a packet
		t.Errorf("%d requests while the relay holds the posts, and %d without posts", n, idle)
	}
	ann.on(8, ann)
	texts = append(texts, numbered("late", 10)...)
	ann.post(texts[10:]...)
	if n := hourly(8 * day); n > idle+2 { // a lookup for the posts, and one for the renewal of the permit
		t.Errorf("%d requests for an absent member, and %d without one", n, idle)
	}

	// Another post takes over the schedule. The author finds the return without a packet.
	ann.must("outbox", "abandon", "--yes", ann.look("outbox", "list", "--jq", `map(select(.next_attempt_at != null))[0].message_id`))
	if n := hourly(9 * day); n > idle+2 {
		t.Errorf("%d requests after the oldest post was abandoned, and %d without posts", n, idle)
	}
	eve.must("publish")
	m.measure(9*day+4*hour, ann, "pull")
	eve.must("pull")
	eve.has(texts[1:]...)
}

func TestPostsWaitAtTheRelayForAWeekAfterTheAuthorsLastRun(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "eve")
	ann, eve := members[0], members[1]
	ann.post("one", "two", "three")
	for d := range int64(5) {
		ann.on(1+d, ann)
	}
	eve.on(10, eve)
	eve.has("one", "two", "three")
}

func TestPostNamesAbsentMembersInOneLine(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob", "eve")
	ann := members[0]
	for _, days := range []int64{10, 40} { // away, and lapsed
		ann.on(days, ann)
		var screen strings.Builder
		o := ann.IO("")
		o.Out, o.Err, o.OutTTY = &screen, &screen, true
		if status := cli.Run(t.Context(), []string{"--home", ann.Dir + "/ann", "send", "team", "hello"}, o); status != 0 {
			t.Fatalf("status %d: %s", status, &screen)
		}
		wantCount(t, "the output", screen.String(), "team/eve", 1)
		wantCount(t, "the output", screen.String(), "team/bob (away), team/eve (away)\n", 1)
	}
}

func TestReaderIsToldOfAnAbsence(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "eve")
	eve := members[1]
	const notice, entry = "You were away for more than a week", "You were away. Posts from "
	eve.on(6, eve)
	left := time.Unix(eve.IO("").Now(), 0)
	wantCount(t, "everything after six days", eve.told+eve.must("status")+eve.must("room", "read", "team", "--all"), "You were away", 0)

	eve.on(20)
	days := " to " + time.Unix(eve.IO("").Now(), 0).Format(time.DateOnly)
	wantCount(t, "the first status", eve.must("status"), notice, 1)
	wantCount(t, "the second status", eve.must("status"), notice, 0)
	eve.must("pull", "--quiet") // as from cron
	eve.on(20, eve, eve)
	eve.wasTold(notice, 1)
	wantCount(t, "the timeline", eve.must("room", "read", "team", "--all"), entry+left.Format(time.DateOnly)+days, 1)
	r := eve.run("room", "read", "team", "--json")
	wantCount(t, "the list of posts", r.Out, entry, 0)
	wantCount(t, "the remark on that list", r.Err, entry, 1)

	const history = `{"name":"ace_inbox","arguments":{"action":"conversation","from":"team"}}`
	results := eve.toolResults(history, history)
	if !strings.Contains(results[0], notice) || strings.Contains(results[1], notice) || !strings.Contains(results[1], entry) {
		t.Errorf("the tool results are %s", results)
	}
}

func TestListenerNamesTheRoomOfAnAbsence(t *testing.T) {
	t.Parallel()
	eve := newWorld(t).team("ann", "eve")[1]
	eve.on(20)
	wantCount(t, "the listener's output", eve.listenUntil("You were away", func() {}), "team: You were away. Posts from ", 1)
}

func TestReaderIsToldOfARestore(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	moved := members[1].move()
	moved.on(0, moved, moved)
	moved.wasTold("comes from a backup, so messages and posts", 1)
	moved.wasTold("another machine", 0)
	wantCount(t, "the timeline", moved.must("room", "read", "team", "--all"), "You restored a backup", 1)
}

func TestMoveNamesThePostsWithoutAReceipt(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	members[1].post("unconfirmed")
	id := members[1].must("room", "read", "team", "--jq", ".[0].post_id")
	moved := members[1].move()
	wantCount(t, "the output of the restore", moved.restoreOutput, "outbox retry "+id[:8], 1)
	moved.wasTold("had no receipt when your backup was made", 1)
	moved.wasTold("expired", 0)
}

const elsewhere = "also in use on another machine"

// lostOnOldMachine returns the ID of a post that the old installation has rejected for good.
func lostOnOldMachine(t *testing.T) (ann, old, moved *person, id string) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	ann, old = members[0], members[1]
	moved = old.move()
	ann.on(0, moved, ann, moved, ann)
	id = ann.must("send", "team", "hello", "--jq", ".message_id")
	ann.on(0, old, ann, old, ann, moved)
	moved.has()
	ann.wantState(id, "rejected")
	return ann, old, moved, id
}

func (p *person) wantState(id, want string) {
	p.T.Helper()
	if state := p.look("outbox", "show", id, "--jq", ".state"); state != want {
		p.T.Fatalf("the message is %s, want %s", state, want)
	}
}

func TestMessageForOldMachineReachesTheNewOne(t *testing.T) {
	testsize.Long(t)
	ann, old, moved, id := lostOnOldMachine(t)
	old.wasTold(elsewhere, 2)
	ann.wasTold("could not be opened", 1)
	ann.must("pull")
	ann.wantState(id, "rejected")
	ann.on(2, moved, ann, moved, ann) // the daily upkeep renews the descriptor
	moved.has("hello")
	moved.wasTold(elsewhere, 0)
	ann.wantState(id, "delivered")
}

func TestOldMachineWarnsWhenItOpensAPost(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	ann, old := members[0], members[1]
	old.move()
	ann.post("hello")
	old.must("pull") // no upkeep is due yet
	old.has("hello")
	old.wasTold(elsewhere, 1)
}

func TestListenerOnOldMachineWarns(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	ann, old := members[0], members[1]
	old.listenUntil(elsewhere, func() {
		old.move()
		ann.post("hello")
	})
	old.has("hello")
	if notices := old.ownerNotices(); len(notices) != 1 || !strings.Contains(notices[0].Code, "in use on two machines") {
		t.Errorf("the owner's notices are %+v", notices)
	}
	old.listenUntil(elsewhere, func() {}) // also after a restart
	const list = `{"name":"ace_inbox","arguments":{}}`
	if results := old.toolResults(list, list); !strings.Contains(results[0], elsewhere) || strings.Contains(results[1], elsewhere) {
		t.Errorf("the tool results are %s", results)
	}
}

func TestRetrySendsAMessageThatCouldNotBeOpened(t *testing.T) {
	testsize.Long(t)
	ann, _, moved, id := lostOnOldMachine(t)
	ann.must("outbox", "retry", id)
	moved.must("pull")
	moved.has("hello")
}

func TestMessageIsSentAgainFiveTimes(t *testing.T) {
	testsize.Long(t)
	ann, old, moved, id := lostOnOldMachine(t)
	for range 5 {
		moved.must("publish", "--force")
		ann.must("pull")
		ann.wantState(id, "relayed")
		ann.on(0, old, ann)
	}
	moved.must("publish", "--force")
	ann.must("pull")
	ann.wantState(id, "rejected")
}

func TestBothInstallationsSayThatTheOtherIsInUse(t *testing.T) {
	t.Parallel()
	old := newWorld(t).add("bob", false)
	moved := old.move()
	wantCount(t, "the status of the new one", moved.must("status"), elsewhere, 0)
	wantCount(t, "the status of the old one", old.must("status"), elsewhere, 1)
	wantCount(t, "doctor", old.run("doctor").Out, elsewhere, 1)
	old.on(2, old, moved)
	old.wasTold(elsewhere, 1)
	moved.wasTold(elsewhere, 1)
	old.on(4, old) // its last run
	moved.must("publish", "--force")
	wantCount(t, "the status after the choice", moved.must("status"), elsewhere, 0)
}

func TestOnlyTheOwnersChoiceEndsTheWarningOfAnotherInstallation(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	old := newWorld(t).add("bob", false)
	moved := old.move()
	old.must("status")
	old.must("pair", "ann", "--no-wait") // it publishes by force
	wantCount(t, "the status of the old one", old.must("status"), elsewhere, 1)
	moved.must("publish", "--force") // before it has warned
	wantCount(t, "the status of the new one", moved.must("status"), elsewhere, 0)
}

func TestWithdrawalThatTheOldMachineOpensReachesTheNewOne(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	members := newWorld(t).team("ann", "bob")
	ann, old := members[0], members[1]
	id := ann.must("send", "team", "secret", "--jq", ".post_id")
	ann.on(0, old, ann)
	moved := old.move()
	ann.on(0, moved, ann, moved, ann)
	ann.on(2, old, ann)
	ann.must("room", "withdraw", id)
	ann.on(2, old, ann, old, ann)
	moved.has("secret")
	moved.must("status")
	moved.must("publish", "--force")
	ann.on(4, moved, ann, moved, ann, moved)
	moved.has()
}

func TestFileForAnAbsentMemberNamesThatMember(t *testing.T) {
	t.Parallel()
	ann := newWorld(t).team("ann", "bob")[0]
	path := ann.Dir + "/report"
	clitest.Must(t, os.WriteFile(path, []byte("figures"), 0o600))
	ann.on(8, ann)
	ann.must("send", "team", "--file", path)
	ann.wasTold("see ace why team/bob", 1)
}
