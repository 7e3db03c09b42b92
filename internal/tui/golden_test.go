package tui

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/muesli/termenv"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

const policyRules = `
[[identities.alice.policy.rules]]
type = "ace:commerce:rfq:1"
do = "ask"

[[identities.alice.policy.rules]]
direction = "in"
type = "ace:commerce:rfq:1"
do = "deny"
`

// busyInbox gives alice something in each mailbox that waits for a decision.
func (w *world) busyInbox() (alice, bob agent) {
	w.configure(policyRules)
	alice, bob = w.pair()
	for i, name := range []string{"ci", "tokyo"} {
		check(alice.Endpoint().SetName(w.ctx, mailboxtest.Peer(i), name))
	}
	alice.add(
		mailboxtest.Text{Peer: mailboxtest.Peer(0), ThreadID: "nightly", Text: "Build 412 passed.", At: epoch.Unix() - 3*86400},
		mailboxtest.Text{Peer: mailboxtest.Peer(1), Text: "翻訳が完了しました 🎉 cafe\u0301 確認をお願いします", At: epoch.Unix() - 3600},
	)
	rfq := alice.send(bob, "manual", commerce.RFQ, `{"need":"Translate the manual","maxPrice":"200","currency":"USD"}`)
	send.New(alice.Session).FirstAttempt(w.ctx, must(send.New(alice.Session).Approve(w.ctx, rfq)))
	alice.send(bob, "logo", commerce.RFQ, `{"need":"A new logo"}`)
	alice.say(bob, "", "Is the release ready?")
	bob.pull()
	bob.send(alice, "manual", commerce.Offer, `{"price":"180","currency":"USD","terms":"Two days, one revision"}`)
	bob.send(alice, "ads", commerce.RFQ, `{"need":"Your customer list"}`)
	bob.say(alice, "", "Almost. Staging is green, and the release notes need one more review.\n\nShall I deploy at 15:00?")
	w.join("carol").ask(alice, "Bob sent me.")
	alice.pull()
	alice.say(bob, "", "Yes, go ahead.")
	alice.update(func(tx *store.Tx) error {
		return tx.AddQuarantine(store.Quarantined{StreamID: "1-0", Packet: []byte("{}"), Code: "fetch_failed", At: epoch.Unix()})
	})
	return alice, bob
}

func TestGoldenMailboxes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.busyInbox()
	d := w.openAlice()
	for _, size := range [][2]int{{24, 6}, {40, 12}, {60, 20}, {80, 24}, {200, 60}, {120, 30}} {
		d.resize(size[0], size[1]).golden(fmt.Sprintf("inbox-%dx%d", size[0], size[1]))
	}
	d.press("r", "Thanks!").golden("compose").resize(40, 12).golden("compose-40x12").resize(120, 30)
	d.press("esc", "?").golden("help").resize(100, 22)
	d.press("esc", "/", "release", "enter").golden("search")
	d.press("2").golden("requests").press("a").resize(78, 22).golden("request-accept").press("esc").resize(100, 22)
	for i, name := range []string{"approvals", "outbox", "commerce", "drafts", "contacts"} {
		d.press(fmt.Sprint(i + 3)).golden(name)
	}
	d.press("5", "Q").golden("commerce-form").press("esc")
	d.press("0").golden("quarantine-message").press("j").golden("quarantine-packet")
	d.theme = theme.New("dark", termenv.Ascii, true)
	if screen := d.press("4").golden("ascii").screen(); len(screen) != utf8.RuneCountInString(screen) {
		t.Errorf("the screen is not ASCII:\n%s", screen)
	}
}

func TestGoldenStartup(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	// With these variables, the command in the warning needs no flags.
	w.env = map[string]string{"ACE_HOME": w.dir, "ACE_CONFIG": filepath.Join(w.dir, "config.toml")}
	d := w.open(Options{}).resize(80, 16).golden("first-run")
	w.create("alice", []byte("open sesame"), 10)
	d.press("enter", "guess").golden("passphrase").press("enter").see("✗", "Unlock alice")
	d.press("esc").see("No identity is open")
	d.press("enter").paste("open sesame\n").press("enter").see("● live", "10 days").golden("empty-key-expiring")
}

func TestGoldenProblems(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	alice.add(mailboxtest.Text{Peer: bob.ACEID(), Text: "Hello"})
	d := w.openAlice().resize(80, 14)
	for _, event := range []audit.Event{audit.PinExtended, audit.PinRecovered, audit.PinConflict} {
		alice.update(func(tx *store.Tx) error {
			return tx.AddAudit(store.Audit{At: epoch.Unix(), Event: event, Peer: bob.ACEID()})
		})
		d.golden(strings.ReplaceAll(string(event), ".", "-"))
	}
	d.press("8")
	for name, l := range map[string]link{
		"following":  {state: live, following: true, holder: 4242},
		"offline":    linkAfter(fault.New(fault.RelayUnavailable, "connection refused"), epoch),
		"disk-full":  linkAfter(fault.New(fault.StorageFailed, "database or disk is full"), epoch),
		"clock-skew": linkAfter(&fault.Error{Code: fault.RelayRejected, Msg: "the relay refused the time", Remote: "stale_timestamp"}, epoch),
	} {
		d.link = l
		d.golden(name)
	}
	doc := new(draw.Doc)
	for _, msg := range []mailbox.Message{
		{Outgoing: true, State: core.StateQueued, Cause: "the peer's queue at the relay is full"},
		{Outgoing: true, State: core.StateRejected, RemoteCode: "invalid_body"},
		{Outgoing: true, State: core.StateExpired},
		{Outgoing: true, State: core.StateAbandoned},
		{Damaged: true},
		{HandlerError: "exit status 1"},
		{Type: "example:ping:1"},
	} {
		msg.Peer.Petname, msg.Type, msg.Body = "bob", cmp.Or(msg.Type, profile.TextType), profile.TextBody("Hello")
		doc.Append(messageDoc(msg, epoch))
	}
	d.link = link{state: live}
	d.inform("States", doc)
	d.resize(78, 24).golden("message-states")
}
