package peercmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// party is one of two people, each with a home folder of their own.
type party struct {
	*clitest.Stage
	id string
}

// adviceWorld has the reader of the advice and its peer. Both start closed to strangers.
type adviceWorld struct {
	t         *testing.T
	relay     *clitest.Stage
	you, peer party
	file      string   // stands for FILE
	link      string   // stands for LINK
	pairEnded chan int // receives the status of the running ace pair
}

// start gives the world a new relay and new people, with clocks that are ahead by some seconds.
func (w *adviceWorld) start(ahead int64) {
	w.relay = clitest.NewStage(w.t)
	w.relay.Ahead.Store(ahead)
	w.relay.Relay()
	w.you, w.peer = w.newParty(w.relay), w.newParty(w.relay)
}

func (w *adviceWorld) newParty(relay *clitest.Stage) party {
	s := clitest.NewStage(w.t)
	s.Ahead.Store(relay.Ahead.Load())
	s.Env["XDG_RUNTIME_DIR"] = relay.Env["XDG_RUNTIME_DIR"]
	s.Must("init", "--yes", "--relay", "dev")
	return party{s, s.Must("identity", "show", "--jq", ".ace_id")}
}

func (p party) open() { p.Must("card", "set", "--contact", "open") }

func (w *adviceWorld) setClock(ahead int64) {
	for _, s := range []*clitest.Stage{w.relay, w.you.Stage, w.peer.Stage} {
		s.Ahead.Store(ahead)
	}
}

func (w *adviceWorld) invite() { w.you.Must("contact", "invite", w.peer.id, "-o", w.newFile()) }

func (w *adviceWorld) newFile() string {
	w.file = filepath.Join(w.t.TempDir(), "invitation")
	return w.file
}

func (w *adviceWorld) befriend() {
	w.invite()
	w.peer.Must("contact", "import", w.file, "--connect")
	w.you.Must("pull")
	w.peer.Must("pull")
}

// exchange lets the messages and receipts of both sides arrive.
func (w *adviceWorld) exchange() {
	for range 2 {
		w.peer.Must("pull")
		w.you.Must("pull")
	}
}

func (w *adviceWorld) lapse() {
	w.befriend()
	w.setClock(31 * clitest.Day)
	w.you.Must("publish")
	w.peer.Must("publish")
}

func (w *adviceWorld) request() {
	w.peer.open()
	w.you.Must("connect", w.peer.id)
}

const (
	toPeer   = "send_step"
	fromPeer = "receive_step"
)

// adviceCases has a row for each reason, in each direction in which it occurs.
var adviceCases = []struct {
	reason     access.Reason
	directions []string
	cause      func(*adviceWorld)
}{
	{access.OwnKeyEnded, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.start(-3 * clitest.Day) // a new key is refused unless the clock agrees with the system's
		w.you.Must("identity", "delegate", "--not-after", "2d", "--no-publish")
		w.you.Must("publish")
		w.befriend()
		w.setClock(0)
	}},
	{access.Blocked, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.befriend()
		w.you.Must("contact", "block", w.peer.id, "--yes")
	}},
	{access.Revoked, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.befriend()
		w.you.Must("contact", "revoke", w.peer.id, "--yes")
		w.peer.Must("pull")
	}},
	{access.RequestWaiting, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.you.open()
		w.peer.Must("connect", w.you.id)
		w.you.Must("pull")
	}},
	{access.ClockBehind, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.befriend()
		w.you.Ahead.Store(-900)
	}},
	{access.NoContact, []string{toPeer}, func(w *adviceWorld) { w.peer.open() }},
	{access.PeerClosed, []string{toPeer}, func(*adviceWorld) {}},
	{access.PeerUnknown, []string{toPeer}, func(w *adviceWorld) {
		other := clitest.NewStage(w.t)
		other.Relay()
		w.peer = w.newParty(other)
	}},
	{access.LogTooLong, []string{toPeer}, func(w *adviceWorld) {
		w.peer.open()
		for range wire.MaxStrangerKELEvents {
			w.you.Must("identity", "delegate", "--no-publish")
		}
		w.you.Must("publish")
	}},
	{access.RequestSent, []string{toPeer, fromPeer}, (*adviceWorld).request},
	{access.RequestUnsent, []string{toPeer, fromPeer}, func(w *adviceWorld) {
		w.request()
		w.you.Sql("DELETE FROM permit") // a relay's acceptance records it
	}},
	{access.InvitationUnused, []string{toPeer}, (*adviceWorld).invite},
	{access.InvitationDue, []string{fromPeer}, func(*adviceWorld) {}},
	{access.InvitationDue, []string{toPeer}, func(w *adviceWorld) {
		w.you.Must("contact", "invite", w.peer.id, "-o", w.newFile(), "--expires", "1h")
		w.setClock(2 * 3600)
	}},
	{access.Lapsed, []string{toPeer, fromPeer}, (*adviceWorld).lapse},
	{access.GivenUp, []string{toPeer}, func(w *adviceWorld) {
		w.lapse()
		w.you.Sql("UPDATE permit SET reconnect_until = 1 WHERE direction = 'held'")
		w.peer.Sql("UPDATE permit SET reconnect_until = 1 WHERE direction = 'held'")
	}},
	{access.RenewalDue, []string{toPeer}, func(w *adviceWorld) {
		w.befriend()
		w.peer.Must("identity", "delegate", "--no-publish")
		w.peer.Must("publish")
	}},
	{access.PermitDue, []string{fromPeer}, func(w *adviceWorld) {
		w.befriend()
		w.you.Must("identity", "delegate", "--no-publish")
		w.you.Must("publish")
	}},
	{access.ReceiptsDropped, []string{toPeer}, func(w *adviceWorld) {
		w.peer.Must("contact", "invite", w.you.id, "-o", w.newFile())
		w.you.Must("contact", "import", w.file)
	}},
	{access.Rejected, []string{toPeer}, func(w *adviceWorld) {
		w.peer.Must("join", "--yes", "--no-wait", w.you.Must("room", "create", "team", "--yes", "--no-wait", "--invite", "1"))
		w.exchange()
		w.you.Must("contact", "name", w.peer.id, "pal")
		w.peer.Must("room", "leave", "team", "--yes")
		w.exchange()
		id := w.you.Must("send", w.peer.id, "hello", "--jq", ".message_id")
		w.exchange()
		w.you.Says(apperr.ExitOK, "the peer must run ace contact name", "outbox", "show", id)
		w.you.Says(apperr.ExitOK, `"can_send":false`, "why", w.peer.id, "--json")
	}},
	{access.PeerAway, []string{toPeer}, func(w *adviceWorld) {
		w.befriend()
		w.setClock(9 * clitest.Day)
		w.you.Must("publish")
	}},
	{access.OpenToRequests, []string{fromPeer}, func(w *adviceWorld) { w.you.open() }},
}

func TestEveryReasonHasAnAdviceCase(t *testing.T) {
	t.Parallel()
	covered := []access.Reason{access.PeerKeyEnded} // causeCases has its row
	for _, c := range adviceCases {
		covered = append(covered, c.reason)
	}
	source, err := os.ReadFile("../../proto/access/access.go")
	clitest.Must(t, err)
	declared := regexp.MustCompile(`Reason += "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	for _, reason := range declared {
		if !slices.Contains(covered, access.Reason(reason[1])) {
			t.Errorf("adviceCases has no row for %s", reason[1])
		}
	}
	slices.Sort(covered)
	if rows := len(slices.Compact(covered)); rows != len(declared) {
		t.Errorf("adviceCases has %d reasons, but access.go declares %d", rows, len(declared))
	}
}

// Nobody runs a command that the advice does not name, until the message is written.
func TestAdviceGetsTheMessageThrough(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for _, c := range adviceCases {
		for _, direction := range c.directions {
			t.Run(string(c.reason)+"/"+direction, func(t *testing.T) {
				t.Parallel()
				w := &adviceWorld{t: t}
				w.start(0)
				c.cause(w)
				step := w.why(direction)
				if step == nil || step.Reason != string(c.reason) {
					t.Fatalf("the step is %+v", step)
				}
				// A step may lead to another one, but it must remove its own reason.
				allowed := map[string]int{string(access.Lapsed): 1} // its advice says "twice"
				for ; step != nil; step = w.why(direction) {
					if allowed[step.Reason]--; allowed[step.Reason] < -1 {
						t.Fatalf("the advice did not help: %+v", step)
					}
					w.follow(step.Steps)
				}
				from, to := w.you, w.peer
				if direction == fromPeer {
					from, to = to, from
				}
				id := from.Must("send", to.id, "hello at last", "--jq", ".message_id")
				if c.reason == access.Blocked && direction == fromPeer { // only a retry readmits a stranger
					w.setClock(120)
					from.Must("maintain")
				}
				to.Must("pull")
				to.Says(apperr.ExitOK, "hello at last", "inbox", "list", "--json")
				from.Must("pull")
				from.Says(apperr.ExitOK, `"state":"delivered"`, "outbox", "show", id, "--json")
			})
		}
	}
}

// why returns the step of ace why. It checks that the text shows the same advice, and that ace
// send gives it as the hint of a refusal.
func (w *adviceWorld) why(direction string) (step *whyStep) {
	w.t.Helper()
	clitest.Must(w.t, json.Unmarshal([]byte(w.you.Must("why", w.peer.id, "--jq", "."+direction+" | tojson")), &step))
	if step == nil || step.Reason == string(access.OwnKeyEnded) { // the finding about the key has the command
		return step
	}
	w.you.Says(apperr.ExitOK, step.Advice, "why", w.peer.id)
	if direction != toPeer {
		return step
	}
	if r := w.you.Try("send", w.peer.id, "early", "--no-attempt"); r.Status == apperr.ExitNotAllowed && !strings.Contains(r.Err, step.Advice) {
		w.t.Errorf("why advises %q, but send says: %s", step.Advice, r.Err)
	}
	return step
}

// follow takes each necessary step as its actor.
func (w *adviceWorld) follow(steps []view.StepResult) {
	w.t.Helper()
	for _, step := range steps {
		command := strings.Join(step.Args, " ")
		switch {
		case step.Optional:
		case command == "": // the only such step is to set the clock
			w.you.Ahead.Store(0)
		case advice.Actor(step.Actor) == advice.Peer:
			w.run(w.peer, command)
		default:
			w.run(w.you, command)
		}
	}
}

func (w *adviceWorld) run(who party, command string) {
	w.t.Helper()
	if strings.Contains(command, "-o FILE") {
		w.newFile()
	}
	args := strings.Fields(strings.NewReplacer("FILE", w.file, "LINK", w.link).Replace(command))
	if args[0] == "pair" {
		w.startPair(who, args)
		return
	}
	who.Must(args...)
	if args[0] == "send" {
		w.exchange()
	}
	if args[0] == "join" {
		if status := <-w.pairEnded; status != apperr.ExitOK {
			w.t.Fatalf("ace pair exited with %d", status)
		}
	}
}

// startPair runs ace pair, which waits for the other person, until it has printed its link.
func (w *adviceWorld) startPair(who party, args []string) {
	out, o, ended := &clitest.LockedBuffer{}, who.IO(""), make(chan int, 1)
	o.Out = out
	go func() {
		defer close(ended)
		ended <- clitest.Run(w.t.Context(), args, o)
	}()
	w.t.Cleanup(func() { <-ended })
	link := regexp.MustCompile(`\S+://\S+#\S+`)
	clitest.Eventually(w.t, "ace pair prints a link", func() bool { return link.MatchString(out.String()) })
	w.link, w.pairEnded = link.FindString(out.String()), ended
}
