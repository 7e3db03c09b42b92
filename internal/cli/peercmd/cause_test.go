package peercmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// causeWords has the words by which a reader recognises each cause in any output.
var causeWords = map[access.Reason]string{
	access.RelayDown:       `(did|does) not answer|relay is unreachable`,
	access.RelayLostData:   `lost data`,
	access.RelayFull:       `disk is full`,
	access.RateLimited:     `limits the rate`,
	access.QueueFull:       `queue at the relay is full`,
	access.OwnSuspended:    `suspended you`,
	access.PeerSuspended:   `suspended it`,
	access.PeerAway:        `been (offline|away) for more than a week|to be away`,
	access.PeerKeyEnded:    `signing key of this peer has expired`,
	access.RenewalDue:      `need a new permit|changed its signing key|replaced key`,
	access.PeerUnpublished: `has unpublished`,
	access.KeysUnpublished: `new keys are not published`,
	access.PeerMoved:       `or moved`,
	access.BlockedByPeer:   `blocked you|a block look|does not accept messages`,
	access.ProfileMissing:  `not enabled the profile`,
	access.ProfileDiffers:  `different manifest`,
	access.OwnKeyEnded:     `no valid signing key|(the|your) signing key (has )?expired`,
	access.ClockRefused:    `clock of this machine`,
	access.Held:            `(owner's|your|for|needs|pending)[ _]approval|until you approve`,
}

// notServed are the causes for which a relay does not serve a peer. It does not tell them apart.
var notServed = []access.Reason{
	access.PeerUnpublished, access.PeerMoved, access.KeysUnpublished, access.PeerSuspended, access.RelayLostData,
}

// causeWorld has two contacts at one relay. You call the peer bob.
type causeWorld struct {
	*adviceWorld
	site    *site
	newHome *site    // the relay to which the peer has moved, or nil
	content []string // the arguments of ace send after the recipient
	id      string   // of your message
	backup  string   // of the relay, from before the peer registered
}

// causeCase is one row of the table. Your message is queued between prepare and produce, and has
// its first attempt after them.
type causeCase struct {
	name    string
	real    access.Reason   // "" if nothing is in the way
	alike   []access.Reason // the other causes that the observation allows
	daysAgo int64           // when the world starts; a new key needs the system's time
	prepare func(*causeWorld)
	produce func(*causeWorld)
	// byHand takes the steps of the advice that are no command of ace.
	byHand func(*causeWorld)
	// unaware lists the front ends that observe nothing. They must still name no other cause.
	unaware []string
}

// receivers are the front ends that fetch the peer's news, which ends some causes.
var receivers = []string{"pull", "ask", "tui", "page", "tool"}

var causeCases = []causeCase{
	{
		name:    "relay down",
		real:    access.RelayDown,
		produce: func(w *causeWorld) { w.site.stop() },
		byHand:  func(w *causeWorld) { w.site.start() },
	},
	{
		name:  "relay restarted empty",
		real:  access.RelayLostData,
		alike: notServed,
		produce: func(w *causeWorld) {
			w.site.data += "2"
			w.site.restart()
		},
	},
	{
		name:  "relay restored",
		real:  access.RelayLostData,
		alike: notServed,
		produce: func(w *causeWorld) {
			w.site.stop()
			w.site.data += "2"
			w.site.admin("relay", "restore", w.backup)
			w.setClock(3600) // a restored relay refuses the requests of its first minutes
			w.site.start()
		},
	},
	{
		name: "store full",
		real: access.RelayFull,
		produce: func(w *causeWorld) {
			w.site.Env["ACE_RELAY_LIMITS_DISK_FLOOR"] = "4000000000000000"
			w.site.restart()
		},
		byHand: func(w *causeWorld) {
			delete(w.site.Env, "ACE_RELAY_LIMITS_DISK_FLOOR")
			w.site.restart()
		},
	},
	{
		name:    "rate limit",
		real:    access.RateLimited,
		produce: func(w *causeWorld) { w.site.limited.Store(true) },
		byHand: func(w *causeWorld) {
			w.you.Says(apperr.ExitOK, "asked for a pause of 2m", "why", "bob")
			w.site.limited.Store(false)
			w.setClock(600)
		},
	},
	{
		name: "queue full",
		real: access.QueueFull,
		prepare: func(w *causeWorld) {
			w.site.Env["ACE_RELAY_LIMITS_SENDER_ENTRIES"] = "3"
			w.site.restart()
			w.fillQueue()
		},
	},
	{
		name: "quota full",
		real: access.QueueFull,
		prepare: func(w *causeWorld) {
			w.site.admin("relay", "quota", "set", w.peer.id, "--entries", "3", "--bytes", "1MiB")
			w.fillQueue()
		},
	},
	{
		name:    "peer suspended",
		real:    access.PeerSuspended,
		alike:   notServed,
		produce: func(w *causeWorld) { w.site.admin("relay", "id", "suspend", w.peer.id) },
	},
	{
		name:    "you suspended",
		real:    access.OwnSuspended,
		alike:   []access.Reason{access.RelayLostData},
		produce: func(w *causeWorld) { w.site.admin("relay", "id", "suspend", w.you.id) },
		unaware: []string{"send", "pull"}, // the relay accepts their requests
	},
	{
		name:    "peer away",
		real:    access.PeerAway,
		alike:   notServed,
		produce: func(w *causeWorld) { w.setClock(9 * clitest.Day) },
	},
	{
		name:    "peer's key expired",
		real:    access.PeerKeyEnded,
		daysAgo: 3,
		prepare: func(w *causeWorld) { w.useShortKey(w.peer, w.you) },
		produce: func(w *causeWorld) { w.setClock(0) },
	},
	{
		name:    "peer's key renewed and published",
		real:    access.RenewalDue,
		produce: func(w *causeWorld) { w.peer.Must("identity", "delegate") },
		unaware: receivers,
	},
	{
		name:    "peer's key rotated and published",
		real:    access.RenewalDue,
		produce: func(w *causeWorld) { w.peer.rotate() },
		unaware: receivers,
	},
	{
		name:  "peer's key renewed and not published",
		real:  access.KeysUnpublished,
		alike: notServed,
		produce: func(w *causeWorld) {
			w.peer.Must("identity", "delegate", "--no-publish")
			w.peer.Must("pull") // the relay learns of the key
		},
	},
	{
		name:  "peer's key rotated and not published",
		real:  access.KeysUnpublished,
		alike: notServed,
		produce: func(w *causeWorld) {
			w.peer.rotate("--no-publish")
			w.peer.Must("pull") // the relay learns of the key
		},
	},
	{
		name:    "peer unpublished",
		real:    access.PeerUnpublished,
		alike:   notServed,
		produce: func(w *causeWorld) { w.peer.Must("unpublish", "--yes") },
	},
	{
		name:  "peer moved",
		real:  access.PeerMoved,
		alike: notServed,
		produce: func(w *causeWorld) {
			w.newHome = newSite(w.t, 0)
			w.peer.Must("identity", "move", w.newHome.url, "--yes")
			w.site.admin("relay", "id", "purge", w.peer.id, "--confirm", w.peer.id) // until then, the old relay works too
		},
		unaware: receivers,
	},
	{
		name:    "peer has blocked you",
		real:    access.BlockedByPeer,
		produce: func(w *causeWorld) { w.peer.Must("contact", "block", w.you.id, "--yes") },
	},
	{
		name:    "peer lacks the profile",
		real:    access.ProfileMissing,
		alike:   []access.Reason{access.ProfileDiffers}, // until the next lookup
		prepare: func(w *causeWorld) { w.installProfile(w.you, "4096") },
		produce: (*causeWorld).awaitRejection,
		unaware: []string{"ask"}, // its question is a text
	},
	{
		name:  "peer has another manifest",
		real:  access.ProfileDiffers,
		alike: []access.Reason{access.ProfileMissing},
		prepare: func(w *causeWorld) {
			w.installProfile(w.peer, "2000")
			w.installProfile(w.you, "4096")
		},
		produce: (*causeWorld).awaitRejection,
		unaware: []string{"ask"},
	},
	{
		name:    "your key expired",
		real:    access.OwnKeyEnded,
		daysAgo: 3,
		prepare: func(w *causeWorld) { w.useShortKey(w.you, w.peer) },
		produce: func(w *causeWorld) { w.setClock(0) },
	},
	{
		name:    "your clock is wrong",
		real:    access.ClockRefused,
		produce: func(w *causeWorld) { w.you.Skew.Store(900) },
		byHand:  func(w *causeWorld) { w.you.Skew.Store(0) },
	},
	{
		name: "held by policy",
		real: access.Held,
		prepare: func(w *causeWorld) {
			w.you.Env["ACE_CONFIG"] = w.you.Write("ask.toml", "[[policy.rules]]\ndo = 'ask'\n")
		},
		unaware: []string{"pull"}, // it makes no attempt
	},
}

func newCauseWorld(t *testing.T, daysAgo int64) *causeWorld {
	site := newSite(t, -daysAgo*clitest.Day)
	w := &causeWorld{
		adviceWorld: &adviceWorld{t: t, relay: site.Stage, you: site.newParty()},
		site:        site,
		content:     []string{"hello"},
		backup:      filepath.Join(site.Dir, "backup"),
	}
	site.admin("relay", "backup", "-o", w.backup)

	w.peer = site.newParty()
	w.befriend()
	w.you.Must("contact", "name", w.peer.id, "bob")
	return w
}

func (w *causeWorld) send(flags ...string) []string {
	return slices.Concat([]string{"send", "bob"}, w.content, flags)
}

func (w *causeWorld) advance(seconds int64) {
	w.setClock(w.site.Ahead.Load() + seconds)
	if w.newHome != nil {
		w.newHome.Ahead.Add(seconds)
	}
}

func (w *causeWorld) fillQueue() {
	for range 3 {
		w.you.Must("send", "bob", "earlier")
	}
}

// useShortKey gives a party a signing key that expires in two days.
func (w *causeWorld) useShortKey(p, other party) {
	p.Must("identity", "delegate", "--not-after", "2d", "--no-publish")
	p.Must("publish")
	p.Must("permit", "renew", other.id)
	w.exchange()
}

func (p party) rotate(flags ...string) {
	key := recoveryKey(p.Stage)
	p.Must(append([]string{"identity", "rotate", "--yes", "--next-root", key, "--new-next-root-out", key + "2"}, flags...)...)
}

func (w *causeWorld) installProfile(p party, maxLength string) {
	manifest := strings.Replace(p.Must("profile", "new", "shop:order:1"), "4096", maxLength, 1)
	w.file = p.Write("shop.json", manifest)
	w.content = []string{"--type", "shop:order:1", "--set", "message=tea"}
	p.Must("profile", "install", w.file)
	p.Must("publish")
}

func (w *causeWorld) awaitRejection() {
	w.you.Must("outbox", "retry", w.id)
	w.exchange()
	w.advance(10) // the next lookup is newer than the message
}

// explained returns the cause in the result of a command, or nil.
func (w *causeWorld) explained(args ...string) *view.CauseResult {
	var result struct{ Cause *view.CauseResult }
	clitest.Must(w.t, json.Unmarshal([]byte(w.you.Must(append(args, "--json")...)), &result))
	return result.Cause
}

// check fails unless an output names the real cause, and no cause that the row does not allow.
func (c causeCase) check(t *testing.T, frontEnd, output string) {
	t.Helper()
	text := strings.Join(strings.Fields(output), " ")
	for reason, words := range causeWords {
		named := regexp.MustCompile(`(?i)` + words).MatchString(text)
		switch {
		case reason == c.real && !named && !slices.Contains(c.unaware, frontEnd):
			t.Errorf("%s does not name %s:\n%s", frontEnd, reason, output)
		case reason != c.real && named && !slices.Contains(c.alike, reason):
			t.Errorf("%s names %s:\n%s", frontEnd, reason, output)
		}
	}
}

// checkCodes is check for the reasons in JSON.
func (c causeCase) checkCodes(t *testing.T, cause *view.CauseResult) {
	t.Helper()
	if (cause == nil) != (c.real == "") {
		t.Fatalf("the cause is %+v", cause)
	}
	if cause == nil {
		return
	}

	isFalse := func(code string) bool {
		return code != string(c.real) && !slices.Contains(c.alike, access.Reason(code))
	}
	if !slices.Contains(cause.Reasons, string(c.real)) || slices.ContainsFunc(cause.Reasons, isFalse) {
		t.Errorf("the reasons are %v", cause.Reasons)
	}
}

// take runs the command of each step as its actor.
func (w *causeWorld) take(steps []view.StepResult) {
	for _, step := range steps {
		args := slices.Clone(step.Args)
		if i := slices.Index(args, "FILE"); i >= 0 {
			args[i] = w.file
		}

		switch actor := advice.Actor(step.Actor); {
		case len(args) == 0:
		case actor == advice.Operator:
			w.site.admin(args...)
		case actor == advice.Peer:
			w.peer.Must(append(args, "--yes")...)
		case step.Optional: // doctor fails if it warns, and a retry if it meets the next cause
			if r := w.you.Try(args...); r.Status == apperr.ExitUsage {
				w.t.Errorf("ace %v: %s", args, r.Err)
			}
		default:
			w.you.Must(append(args, "--yes")...)
		}
	}
}

func (w *causeWorld) state() string { return w.you.Must("outbox", "show", w.id, "--jq", ".state") }

func TestEveryFrontEndNamesTheCause(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for _, c := range causeCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newCauseWorld(t, c.daysAgo)
			if c.prepare != nil {
				c.prepare(w)
			}
			w.id = w.you.Must(w.send("--request-id", "first", "--no-attempt", "--jq", ".message_id")...)
			if c.produce != nil {
				c.produce(w)
			}

			c.check(t, "send", w.you.output(w.send("--request-id", "first")...))
			c.check(t, "why", w.you.output("why", "bob"))
			c.check(t, "status", w.you.output("status"))
			c.check(t, "doctor", w.you.output("doctor", "--jq", `.findings[] | select(.severity != "ok") | .message, .advice`))
			c.check(t, "trace", w.you.output("trace", w.id))
			cause := w.explained("trace", w.id)
			c.checkCodes(t, cause)

			c.check(t, "pull", w.you.output("pull"))
			c.check(t, "tui", w.you.readInTUI("sent"))
			c.check(t, "page", w.you.readOnPage("with/"+w.peer.id))
			c.check(t, "tool", w.you.callTool("ace_outbox", fmt.Sprintf(`{"action":"list","messageId":%q}`, w.id)))
			c.check(t, "ask", w.you.ask("bob", "are you there?"))

			if c.byHand != nil {
				c.byHand(w)
			}
			w.take(cause.Steps)
			if next := w.explained("trace", w.id); next != nil && next.Reasons[0] == string(access.RenewalDue) {
				w.take(next.Steps) // published keys void the permit
			}
			if w.state() == "rejected" { // the last step says so
				w.id = w.you.Must(w.send("--jq", ".message_id")...)
			}
			w.exchange()
			w.advance(900) // the other messages follow their schedule
			w.exchange()
			if state := w.state(); state != "delivered" {
				t.Fatalf("after the advice, the message is %s:\n%s", state, w.you.output("trace", w.id))
			}

			mended := causeCase{alike: []access.Reason{access.Held}} // the rule stays
			mended.check(t, "status afterwards", w.you.output("status"))
			mended.checkCodes(t, w.explained("why", "bob"))
		})
	}
}

// The peer's return must not turn an old refusal into a block.
func TestLaterSuccessOutdatesARefusal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newCauseWorld(t, 0)
	w.site.data += "2"
	w.site.restart()
	first := w.you.Must(w.send("--jq", ".message_id")...)
	w.peer.Must("publish")
	w.you.Must("publish")
	causeCase{}.check(t, "why", w.you.output("why", "bob"))

	w.you.Must(w.send()...)
	causeCase{}.check(t, "trace", w.you.output("trace", first))
	causeCase{}.check(t, "status", w.you.output("status"))
}

func TestRefusedHandleIsReported(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	site := newSite(t, 0)
	var other party
	for _, handle := range []string{"ann", "bob", "cat", "dan", "eve", "fay", "gus", "hal"} { // a network's share for a day
		other = site.newParty("--handle", handle)
	}
	ivy := party{Stage: site.newStage()}
	ivy.Try("init", "--yes", "--relay", site.url, "--handle", "ivy")

	const warning = "nobody can find you by the handle @ivy@"
	for _, command := range []string{"status", "doctor"} {
		if out := ivy.output(command); !strings.Contains(out, warning) || !strings.Contains(out, "ace publish") {
			t.Errorf("%s says:\n%s", command, out)
		}
	}
	views := func() map[string]string {
		views := ivy.warnings()
		views["tool"] = ivy.callTool("ace_identity", "{}")
		return views
	}
	for frontEnd, out := range views() {
		if !strings.Contains(out, warning) {
			t.Errorf("%s says:\n%s", frontEnd, out)
		}
		causeCase{}.check(t, frontEnd, out)
	}
	ivy.awaitInTUI(warning)

	for _, s := range []*clitest.Stage{site.Stage, ivy.Stage, other.Stage} {
		s.Ahead.Store(clitest.Day + 60)
	}
	ivy.Must("publish")
	other.Must("lookup", "@ivy@"+strings.TrimPrefix(site.url, "http://"))
	for frontEnd, out := range views() {
		if strings.Contains(out, warning) {
			t.Errorf("the warning stays in %s:\n%s", frontEnd, out)
		}
	}
}

func TestNeighbourCountsAsAWay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	operator := clitest.NewStage(t)
	address := clitest.FreeAddress(t)
	relay, stopRelay := serve(operator, `https://[\d.:]+#[\w-]+`, "relay", "serve", "--self-signed", address, "--listen", address)
	site := &site{Stage: operator, url: relay}
	w := &adviceWorld{t: t, you: site.newParty(), peer: site.newParty()}
	between := site.newParty()
	w.befriend()
	stopRelay()
	w.you.Says(apperr.ExitOK, `"can_send":false`, "why", w.peer.id, "--json")
	w.you.Says(apperr.ExitOK, "identity move", "send", w.peer.id, "alone")

	link := func(p party, flags ...string) {
		serve(p.Stage, `"event"`, append([]string{"mesh", "serve", "--json"}, flags...)...)
	}
	hub := clitest.FreeAddress(t)
	link(between, "--listen", hub)
	link(w.you, "--peer", hub)
	clitest.Eventually(t, "you are linked", func() bool { return strings.Contains(w.you.output("mesh", "peers", "--json"), between.id) })

	w.you.Says(apperr.ExitOK, `"can_send":true,"can_receive":true`, "why", w.peer.id, "--json")
	send := []string{"send", w.peer.id, "hello", "--request-id", "first"}
	id := w.you.Must(append(send, "--no-attempt", "--jq", ".message_id")...)
	views := map[string]string{
		"send": w.you.output(send...),
		"why":  w.you.output("why", w.peer.id),
	}
	maps.Copy(views, w.you.viewsOf(id, w.peer.id))
	maps.Copy(views, w.you.warnings())
	views["pull"] = w.you.output("pull")
	views["ask"] = w.you.output("wait", "answer", id, "--timeout", "2s")
	for frontEnd, out := range views {
		causeCase{real: access.RelayDown}.check(t, frontEnd, out)
		asksMesh := frontEnd != "tui" && frontEnd != "page" // the mailbox explains inside a transaction
		if asksMesh && !strings.Contains(out, "neighbours may still forward") {
			t.Errorf("%s says:\n%s", frontEnd, out)
		}

		checksOwnRelay := frontEnd == "status" || frontEnd == "doctor"
		if !checksOwnRelay && strings.Contains(out, "identity move") {
			t.Errorf("%s advises a move:\n%s", frontEnd, out)
		}
	}

	link(w.peer, "--peer", hub)
	clitest.Eventually(t, "the peer is linked", func() bool { return strings.Contains(between.output("mesh", "peers", "--json"), w.peer.id) })
	w.you.Says(apperr.ExitOK, "delivered", "send", w.peer.id, "through", "--wait")
}

func TestAbsentMemberDoesNotHideWhoHasTheQuestion(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Ahead.Store(9 * clitest.Day)
	p.Must("--as", "bob", "pull")
	p.Must("--as", "alice", "pull")

	ask := func(text string) string { // these two steps are ace ask, but only the second one has a timeout
		id := p.Must("--as", "alice", "send", "team", text, "--jq", ".message_id")
		p.Timeout = clitest.TimeoutOnceReceiving(p.Dir, "alice")
		defer func() { p.Timeout = nil }()
		return p.Try("--as", "alice", "wait", "answer", id, "--timeout", "1ms").Err
	}
	if out := ask("@bob ready?"); !strings.Contains(out, "a relay has accepted the question for team/bob") || strings.Contains(out, "queued") {
		t.Errorf("for bob, ask says: %s", out)
	}
	causeCase{real: access.PeerAway, alike: notServed}.check(t, "ask", ask("@eve ready?"))

	p.Must("identity", "use", "alice")
	alice := party{Stage: p.Stage}
	id := alice.Must("send", "team", "news", "--jq", ".message_id")
	views := alice.viewsOf(id, alice.Must("outbox", "show", id, "--jq", ".to"))
	views["why"] = alice.output("why", "team/eve")
	for frontEnd, out := range views {
		causeCase{real: access.PeerAway, alike: notServed}.check(t, frontEnd, out)
	}

	// A post is meant to wait for a member, so nothing warns of it.
	quiet := alice.warnings()
	quiet["send"] = alice.output("send", "team", "more news")
	quiet["pull"] = alice.output("pull")
	quiet["why bob"] = alice.output("why", "team/bob")
	for frontEnd, out := range quiet {
		causeCase{}.check(t, frontEnd, out)
	}

	p.Must("--as", "bob", "pull")
	p.Says(apperr.ExitOK, "@bob ready?", "--as", "bob", "room", "read", "team")
}

// The member's receipts end its absence, but not the Retry-After of its full queue.
func TestRetryAfterHoldsForAParkedCopy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newCauseWorld(t, 0)
	w.peer.Must("join", "--yes", "--no-wait", w.you.Must("room", "create", "team", "--yes", "--no-wait", "--invite", "1"))
	w.exchange()
	w.exchange()
	w.site.admin("relay", "quota", "set", w.peer.id, "--entries", "3", "--bytes", "1MiB")
	w.fillQueue()
	w.you.Must("send", "team", "the probe")
	w.id = w.you.Must("send", "team", "parked", "--jq", ".message_id")

	w.advance(-120) // a slow test must not outlast the pause
	w.exchange()
	if state := w.state(); state != "queued" {
		t.Errorf("during the pause, the post is %s", state)
	}

	w.advance(600)
	w.exchange()
	if state := w.state(); state != "delivered" {
		t.Errorf("after the pause, the post is %s", state)
	}
}

func TestRefusedReceiptHasItsCause(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, c := range []causeCase{
		{
			name: "queue full",
			real: access.QueueFull,
			produce: func(w *causeWorld) {
				w.site.admin("relay", "quota", "set", w.peer.id, "--entries", "3", "--bytes", "1MiB")
				w.fillQueue()
			},
			byHand: func(w *causeWorld) { w.peer.Must("pull") },
		},
		{
			name:    "peer suspended",
			real:    access.PeerSuspended,
			alike:   append([]access.Reason{access.BlockedByPeer}, notServed...),
			produce: func(w *causeWorld) { w.site.admin("relay", "id", "suspend", w.peer.id) },
			byHand:  func(w *causeWorld) { w.site.admin("relay", "id", "resume", w.peer.id) },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			const notice = "last receipt to bob was refused"
			w := newCauseWorld(t, 0)
			id := w.peer.Must("send", w.you.id, "hello", "--jq", ".message_id")
			c.produce(w)
			w.you.Try("pull")

			views := w.you.warnings()
			views["why"] = w.you.output("why", "bob")
			for frontEnd, out := range views {
				c.check(t, frontEnd, out)
				if !strings.Contains(out, notice) {
					t.Errorf("%s says:\n%s", frontEnd, out)
				}
			}

			c.byHand(w)
			w.advance(900)
			w.exchange()
			w.peer.Says(apperr.ExitOK, "delivered", "outbox", "show", id, "--jq", ".state")
			if out := w.you.output("status"); strings.Contains(out, notice) {
				t.Errorf("the notice stays:\n%s", out)
			}
		})
	}
}

func TestEarlierRefusalChangesNoResultForScripts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newCauseWorld(t, 0)
	w.exchange()
	w.advance(100)
	w.peer.Must("contact", "block", w.you.id, "--yes")
	w.you.Must(w.send()...)

	w.advance(-100) // a slow test must not reach the retry
	if r := w.you.Try("pull"); r.Status != apperr.ExitOK || r.Out != "nothing new\n" || !strings.Contains(r.Err, "not delivered to bob") {
		t.Errorf("pull: %+v", r)
	}

	w.advance(100)
	w.peer.Must("contact", "unblock", w.you.id, "--yes")
	w.you.Says(apperr.ExitOK, `"can_send":true`, "why", "bob", "--json")
}

func TestLookupBeforeARejectionProvesNothing(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newCauseWorld(t, 0)
	w.installProfile(w.peer, "4096")
	w.installProfile(w.you, "4096")
	w.you.Must("lookup", "bob")
	w.id = w.you.Must(w.send("--jq", ".message_id")...)
	w.advance(10)
	w.you.Must("lookup", "bob")

	w.peer.Must("profile", "remove", "shop:order:1", "--yes")
	w.peer.Must("publish")
	w.exchange()
	w.you.Says(apperr.ExitOK, "to see which", "trace", w.id)
	causeCase{real: access.ProfileMissing}.checkCodes(t, w.explained("why", "bob"))
}

func TestMessageInFlightDuringAKeyChangeDoesNotWait(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, change := range map[string]func(*causeWorld){
		"the packet is dropped": func(w *causeWorld) {
			w.you.Must("identity", "delegate")
			w.peer.Must("lookup", w.you.id)
		},
		"the receipt is dropped": func(w *causeWorld) {
			w.peer.Must("pull")
			w.peer.Must("identity", "delegate")
			w.you.Must("lookup", "bob")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newCauseWorld(t, 0)
			w.id = w.you.Must(w.send("--jq", ".message_id")...)
			change(w)
			w.exchange()
			w.you.Says(apperr.ExitOK, `["delivered",2]`, "outbox", "show", w.id, "--jq", "[.state, .attempts]")
		})
	}
}
