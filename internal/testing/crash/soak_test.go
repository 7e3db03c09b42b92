package crash

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var minutes = flag.Float64("minutes", 0, "minimum length of a soak; 0 means a few faults only, each fault once in a full round, and 1 minute nightly")

// soakMinutes returns the minimum length of a soak. A soak of 0 minutes injects
// four faults. Any other injects every kind of fault at least once.
func soakMinutes() float64 { return cmp.Or(*minutes, testsize.Rounds(0, 0.1, 1.0)) }

// TestSoak has two users with running listeners exchange messages steadily
// through one relay. Meanwhile the relay and the listeners are stopped and
// killed, signing keys and roots are replaced, and one user's state is deleted
// once. The test uses only ordinary commands.
//
// Every message must end up delivered and settled by its receipt. None may be
// shown twice, or lost unless the specification allows it (see
// soak_check_test.go).
//
//	make soak MINUTES=10
//
// A failed soak keeps its folder and prints how to inspect it.
func TestSoak(t *testing.T) {
	t.Parallel()
	s := newSoak(t)
	s.begin()
	s.goOn(s.acts)
	s.settle()
	s.check()
}

// soak is the state of one soak test.
type soak struct {
	t       *testing.T
	seed    uint64
	dir     string
	log     *os.File
	place   place
	relay   *relay
	lives   int // number of relay restarts
	sides   [2]*side
	lost    *loss         // nil until a side's state is deleted
	pace    time.Duration // minimum time between a side's messages
	nudged  int           // how many messages a side retries at once
	faults  string        // the relay's --chaos setting, or ""
	handled bool          // one side runs --exec and the other --exec-json
	counts  map[string]int

	senders sync.WaitGroup
	stop    chan struct{} // closed to stop the senders
}

func newSoak(t *testing.T) *soak {
	t.Helper()
	dir, err := os.MkdirTemp("", "ace-soak-")
	if err != nil {
		t.Fatal(err)
	}
	s := &soak{t: t, seed: *seed, dir: dir, place: newPlace(t, program(t)), pace: 200 * time.Millisecond, nudged: 32, counts: map[string]int{}, stop: make(chan struct{})}
	if s.seed == 0 {
		s.seed = uint64(time.Now().UnixNano()) | 1
	}
	t.Cleanup(s.leave)
	s.place.dir = s.folder("relay")
	if s.log, err = os.Create(filepath.Join(dir, "soak.log")); err == nil {
		err = os.WriteFile(s.place.config(), nil, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.say("seed %d", s.seed)
	return s
}

func (s *soak) folder(name string) string {
	path := filepath.Join(s.dir, name)
	if err := os.Mkdir(path, 0o700); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// say writes a line to the soak's log.
func (s *soak) say(format string, args ...any) {
	line := time.Now().Format("15:04:05.000 ") + fmt.Sprintf(format, args...)
	_, _ = fmt.Fprintln(s.log, line)
	if testing.Verbose() {
		fmt.Println(line)
	}
}

// leave stops all processes. It removes the folder unless the test failed.
func (s *soak) leave() {
	s.quiet()
	for _, side := range s.sides {
		if side != nil && side.listener != nil {
			side.listener.end(syscall.SIGKILL)
		}
	}
	if s.relay != nil {
		s.relay.kill(syscall.SIGKILL)
	}
	_ = s.log.Close()
	if !s.t.Failed() {
		os.RemoveAll(s.dir)
		return
	}
	s.t.Logf(`the soak of seed %d is left in %s:
  soak.log               what was done, and when
  NAME-listen-N.jsonl    what each listener of alice and bob said, relay-N.log the relay
  HOME=%s/alice XDG_RUNTIME_DIR=%s ace outbox list
                         and inbox list, contact list, quarantine list, identity log; the relay is down
  lost                   the state that was lost`, s.seed, s.dir, s.dir, s.place.dir)
}

// quiet stops the senders.
func (s *soak) quiet() {
	select {
	case <-s.stop:
	default:
		close(s.stop)
	}
	s.senders.Wait()
}

// begin starts the relay, connects two identities, and starts their listeners
// and senders.
func (s *soak) begin() {
	s.serve()
	alice, bob := s.newSide("alice"), s.newSide("bob")
	alice.init("--accept", "text") // closed to strangers
	bob.init("--handle", "bob", "--contact", "open", "--accept", "text")
	alice.id, bob.id = alice.aceID(), bob.aceID()
	alice.peer, bob.peer = bob, alice
	alice.must("connect", bob.id)
	bob.must("pull")
	alice.must("pull")
	for i, x := range s.sides {
		if s.handled {
			x.handle(i == 1)
		}
		x.start()
		s.senders.Go(x.send)
	}
	s.heal("the beginning")
}

func (s *soak) newSide(name string) *side {
	dir := s.folder(name)
	x := &side{
		home: &home{t: s.t, p: s.place, dir: dir, env: []string{"HOME=" + dir, "XDG_RUNTIME_DIR=" + s.place.dir}},
		soak: s, name: name,
	}
	if s.sides[0] == nil {
		s.sides[0] = x
	} else {
		s.sides[1] = x
	}
	return x
}

// serve starts the relay.
func (s *soak) serve() {
	s.t.Helper()
	if s.place.chaos = s.faults; s.faults != "" {
		s.place.chaos = fmt.Sprintf("%s,seed=%d", s.faults, s.seed>>32+uint64(s.lives))
	}
	r, err := s.place.start()
	if err != nil {
		s.t.Fatal(err)
	}
	s.relay = r
	select {
	case <-r.ready:
	case <-r.dead:
		s.t.Fatalf("the relay ended: %s", r.stderr)
	case <-time.After(waitLimit):
		s.t.Fatalf("no ready line: %s", r.stderr)
	}
}

// act is a fault or key change that the soak injects.
type act struct {
	name string
	do   func()
}

// goOn runs cycles of acts until the time is up, and always completes the
// first.
func (s *soak) goOn(acts func(n int) []act) {
	s.t.Helper()
	random := rand.New(rand.NewPCG(s.seed, 0))
	until := time.Now().Add(time.Duration(soakMinutes() * float64(time.Minute)))
	for n := 0; n == 0 || time.Now().Before(until); n++ {
		list := acts(n)
		if soakMinutes() > 0 {
			random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		}
		for i, a := range list {
			if n > 0 && !time.Now().Before(until) {
				break
			}
			s.do(fmt.Sprintf("%d.%d %s", n, i, a.name), a.do)
		}
	}
}

// acts returns the acts of the n-th cycle.
func (s *soak) acts(n int) (acts []act) {
	add := func(name string, do func()) { acts = append(acts, act{name, do}) }
	if soakMinutes() == 0 {
		add("alice delegates", func() { s.sides[0].changeKeys("delegate") })
		add("bob loses state", func() { s.lose(s.sides[1]) })
		add("bob's listener is killed", func() { s.sides[1].restart(syscall.SIGKILL) })
		add("the relay is killed", func() { s.again(syscall.SIGKILL) })
		return acts
	}
	acts = s.ends()
	for _, x := range s.sides {
		acts = append(acts, x.changesOfKeys()...)
	}
	if n == 0 {
		add("the state of one is lost", func() { s.lose(s.sides[s.seed/2%2]) }) // generated seeds are odd, so skip the low bit
	}
	return acts
}

// ends returns acts that restart each process with SIGTERM and with SIGKILL.
func (s *soak) ends() (acts []act) {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		acts = append(acts, act{"the relay gets " + sig.String(), func() { s.again(sig) }})
		for _, x := range s.sides {
			acts = append(acts, act{x.name + "'s listener gets " + sig.String(), func() { x.restart(sig) }})
		}
	}
	return acts
}

func (x *side) changesOfKeys() []act {
	return []act{
		{x.name + " delegates", func() { x.changeKeys("delegate") }},
		{x.name + " rotates", func() { x.changeKeys("rotate", "--yes") }},
	}
}

// do runs an act and then lets the sides exchange messages for a second.
func (s *soak) do(name string, f func()) {
	s.t.Helper()
	s.say("%s", name)
	f()
	s.counts["acts"]++
	time.Sleep(time.Second)
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// again signals the relay and restarts it on the same folder.
func (s *soak) again(sig syscall.Signal) {
	s.t.Helper()
	s.relay.kill(sig)
	if sig == syscall.SIGTERM && s.relay.state.ExitCode() != 0 {
		s.t.Errorf("the relay ended with %s: %s", s.relay.state, s.relay.stderr)
	}
	if line := complaint(s.relay.stderr.String()); line != "" {
		s.t.Errorf("the relay said: %s", line)
	}
	s.lives++
	_ = os.WriteFile(filepath.Join(s.dir, fmt.Sprintf("relay-%d.log", s.lives)), []byte(s.relay.stderr.String()), 0o600)
	s.serve()
}

// heal waits until each side has a receipt for a message queued after the call.
// It retries pending messages instead of waiting an hour for automatic retries.
func (s *soak) heal(after string) {
	s.t.Helper()
	from := [2]int{s.sides[0].queuedSoFar(), s.sides[1].queuedSoFar()}
	s.await("a receipt each way after "+after, func() bool {
		return s.sides[0].deliveredSince(from[0]) && s.sides[1].deliveredSince(from[1])
	})
}

// await waits until f is true, and periodically retries pending messages.
func (s *soak) await(what string, f func() bool) {
	s.t.Helper()
	most := 5*time.Minute + time.Duration(soakMinutes()/4*float64(time.Minute)) // longer soaks build a longer backlog
	deadline := time.Now().Add(most)
	for n := 1; !f(); n++ {
		if time.Now().After(deadline) {
			s.say("gave up on %s", what)
			s.t.Fatalf("no %s within %s", what, most)
		}
		time.Sleep(300 * time.Millisecond)
		if n%10 == 0 {
			for _, x := range s.sides {
				x.nudge()
			}
		}
	}
	s.say("there is %s", what)
}

// settle stops the senders and waits until every message is settled.
func (s *soak) settle() {
	s.t.Helper()
	s.quiet()
	s.await("an outcome of every message", func() bool { return s.sides[0].waiting() == "0" && s.sides[1].waiting() == "0" })
	for _, x := range s.sides {
		x.end(syscall.SIGINT)
	}
	for range 2 { // fetch late packets, then their receipts
		for _, x := range s.sides {
			x.must("pull")
		}
	}
	for _, x := range s.sides {
		if got := x.must("pull", "--jq", ".fetched"); got != "0" {
			s.t.Errorf("%s entries wait for %s at the relay", got, x.name)
		}
	}
}
