package tui

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
)

func wantReceived(t *testing.T, a agent, parts ...string) {
	t.Helper()
	if got := a.pull(); !slices.EqualFunc(got, parts, strings.Contains) {
		t.Fatalf("received %q, want messages with %q", got, parts)
	}
}

func TestAcceptReadReply(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	d := w.open(Options{Identity: "alice", Bell: true})
	bob.ask(alice, "It is Bob")
	d.see("requests 1!").press("2").see("It is Bob", strings.Join(must(bob.OwnProfile(w.ctx)).SafetyWords[:3], " "))
	d.press("ay").see("Accept this contact request?", "The agent of bob") // typed ahead, so "y" is ignored
	d.press("enter").see("requests 1!").press("a", "y").see("No contact requests")
	bob.pull()
	bob.say(alice, "", "ping")
	d.press("1").see("ping", "@bob@", "inbox 1").press("rdead end", "ctrl+s").see("→ relayed").lacks("1 new")
	wantReceived(t, bob, `"dead end"`)
	d.see("✓ delivered").press("i").see("signed receipt").press("esc", "6").see("No drafts")
	d.press("L").see("ace contact accept", "ace send").lacks("dead end")
	if unhandled := must(alice.Endpoint().Inbox(w.ctx, core.InboxFilter{Unhandled: true})); len(unhandled) != 1 {
		t.Error("reading marked the message as handled")
	}
	if bells := fmt.Sprint(d.options.Out); bells != "\a\a" {
		t.Errorf("wrote %q, want two bells", bells)
	}
}

func TestNewPeer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	d := w.openAlice().press("c", "nobody", "enter").see("Look up @nobody@127.0.0.1").press("y").see("✗")
	d.press("ctrl+u", must(bob.OwnProfile(w.ctx)).Handle, "enter").see("must accept you").press("hello", "enter").see("· pending")
	bob.pull()
	must(peers.Of(bob.Session).AcceptRequest(w.ctx, alice.ACEID(), ""))
	d.see("✓ admitted").press("p", "bobby", "enter", ":", "compose bobby", "enter", "first", "ctrl+s").see("→ relayed")
	wantReceived(t, bob, "first")
	d.press("B", "y", "enter").see("to confirm").press("ctrl+u", "block", "enter").see("You have blocked")
	d.press("B", "y").see("Unblocked").lacks("You have blocked")
}

func TestComposePrefersAPetnameToAHandle(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, robert := w.join("alice"), w.join("bob"), w.join("robert")
	bob.ask(alice, "")
	alice.pull()
	must(peers.Of(alice.Session).AcceptRequest(w.ctx, bob.ACEID(), ""))
	bob.pull()
	if err := alice.Endpoint().SetName(w.ctx, bob.ACEID(), "Robert"); err != nil {
		t.Fatal(err)
	}
	d := w.openAlice().press(":", "compose robert", "enter", "first", "ctrl+s").see("→ relayed")
	wantReceived(t, bob, "first")
	must(peers.Of(alice.Session).Resolve(w.ctx, must(robert.OwnProfile(w.ctx)).Handle))
	d.press(":", "compose robert", "enter").see("could mean two peers")
}

func TestApprovalsAndQuarantine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	_, bob := w.busyInbox()
	bob.pull()
	d := w.openAlice().press("3", "a", "y").see("No message waits")
	wantReceived(t, bob, "A new logo")
	d.press("1", "Q", "A yacht", "ctrl+s").see("needs approval").press("3", "x", "enter").see("No message waits")
	wantReceived(t, bob)
	d.press("2", "x", "y").see("No contact requests")
	d.press("0", "a", "y", "x", "y").see("Nothing is in quarantine").press("1").see("Your customer list")
}

func TestSteeringHeldTexts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.configure(`identities.alice.policy.rules = [{ do = "ask" }]`)
	alice, bob := w.pair()
	bob.say(alice, "", "When do we meet?")
	alice.pull()
	var held []core.Outgoing
	for _, text := range []string{"first", "second", "third", "fourth"} {
		held = append(held, alice.say(bob, "", text))
	}
	d := w.openAlice().press("3").see("When do we meet?").lacks("An earlier message")
	d.press("j").see("An earlier message also waits").press("space", "g", "space", "a").see("Send these 2 messages?").press("y").see("1 of 2")
	d.press("g", "w").see("Edit and send this to bob").press("enter", "line", "ctrl+s").see("1 of 1")
	d.press("x", "too early", "enter").see("No message waits")
	wantReceived(t, bob, "first", "second", `third\nline`)
	if review := must(send.New(alice.Session).Review(w.ctx, held[3])); review.Note != "too early" {
		t.Errorf("the review is %+v", review)
	}
}

func TestReadingAReceivedFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.sendFile(alice, "notes.MD", []byte("# Plan\r\n\r\n**bold** \x1b[2J\r\n\r\n```\n"+strings.Repeat("code ", 40)+"END\n```\n"))
	d := w.openAlice().see("notes.MD").press("enter", "o").see(untrusted, "# Plan", "END").lacks("**")
	checkFrame(t, d.model)
	bob.sendFile(alice, "image.txt", []byte("\x89PNG\x00"))
	d.press("esc", "f").see("image.txt").press("g", "o").see("The file is not text")
}

func TestApprovalShowsTheOffer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.configure(`policy.rules = [{ type = "ace:commerce:accept:1", do = "ask" }]`)
	alice, bob := w.pair()
	alice.send(bob, "manual", commerce.RFQ, `{"need":"A manual"}`)
	bob.pull()
	d := w.openAlice()
	bob.deliver(alice, "manual", commerce.Offer, `{"price":"180","currency":"USD","terms":"Two days, one revision"}`)
	d.press("5").see("your turn").press("m", "accept", "enter", "y").see("needs approval")
	d.press("3").see("in answer to", "Two days, one revision").press("a").see("Send this to bob?")
	if question := d.screen(); !strings.Contains(question[strings.Index(question, "Send this to bob?"):], "Price       180") {
		t.Errorf("the question lacks the price:\n%s", question)
	}
	d.press("esc")
	bob.deliver(alice, "manual", commerce.Offer, `{"price":"500","currency":"USD"}`)
	d.see("The thread has changed").lacks("in answer to").press("a", "y").see("✗")
}

func TestPurchase(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	d := w.openAlice().press("7", "Q", "ctrl+s").see("Need is required").press("A poem", "ctrl+s").see("awaiting receipt")
	wantReceived(t, bob, "A poem")
	id := must(bob.Endpoint().Threads(w.ctx, ""))[0].ThreadID
	bob.deliver(alice, id, commerce.Offer, `{"price":"5","currency":"USD"}`)
	d.see("your turn").press("m", "accept", "enter").see("Accept the offer?")

	// An offer that arrives while the question is open is not accepted.
	bob.deliver(alice, id, commerce.Offer, `{"price":"500","currency":"USD","expiresAt":1}`)
	confirmExpired := func() {
		d.dialogShown = time.Time{}
		d.feed(keyOf("y")).until("the question about expiry", func() bool { return d.dialog() != nil }).press("y")
	}
	confirmExpired()
	d.see("✗")
	wantReceived(t, bob)

	d.press("m", "accept", "enter").see("500")
	confirmExpired()
	wantReceived(t, bob, "offerId")
	bob.deliver(alice, id, commerce.Invoice, `{"amount":"500","currency":"USD","settlement":{"method":"stripe-link","url":"https://pay.example/1"}}`)
	d.see("invoiced").press("m", "stripe", "enter", "tab", "tab", "pi_1", "enter")
	wantReceived(t, bob, `"amount":"500"`)
	bob.deliver(alice, id, commerce.Deliver, `{"type":"inline","content":"Roses are red"}`)
	d.see("Roses are red").press("m", "enter", "enter")
	wantReceived(t, bob, "deliverId")
	d.see("confirmed", "closed")
}

func TestOffline(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.pair()
	d := w.openAlice()
	w.stopRelay()
	d.see("○ offline").press("c", "enter", "later", "ctrl+s").see("· queued")
	d.press("4", "y").see("attempt 2").press("A", "abandon", "enter").see("? abandoned")
}

func TestFollowsAnotherReceiver(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	first := w.openAlice()
	second := w.open(Options{Identity: "alice"}).see(fmt.Sprint("following pid ", os.Getpid()))
	bob.say(alice, "", "for both")
	second.see("for both")
	first.shutdown()
	second.see("● live")
}

func TestSwitchIdentity(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.pair()
	d := w.open(Options{}).see("Identities").press("enter", "c", "enter", "to myself", "ctrl+s")
	d.press(":", "identity nobody", "enter").see("✗", "to myself")
	d.press("I", "bob", "enter").see(" bob  ● live", "to myself", "1 new", "● @alice@")
}

func TestPaymentShowsTheTermsThatItPays(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	alice.send(bob, "poem", commerce.RFQ, `{"need":"A poem"}`)
	bob.pull()
	d := w.openAlice().resize(70, 14)
	bob.deliver(alice, "poem", commerce.Offer, `{"price":"5","currency":"USD","terms":"One\nTwo\nThree\nFour\nSmall print"}`)
	d.press("5").see("your turn").press("m", "accept", "enter", "y")
	wantReceived(t, bob, "offerId")
	// The newest message is now the accept, which states no price.
	d.see("accepted", "your turn").press("m", "stripe", "enter").see("Price       5").lacks("Small print")
	d.press("pgdown", "pgdown", "pgdown").see("Small print").resize(70, 30)
	bob.deliver(alice, "poem", commerce.Invoice, `{"amount":"50","currency":"USD","settlement":{"method":"stripe-link","url":"https://pay.example/1"}}`)
	d.press("tab", "tab", "pi_1", "enter").see("✗").press("esc", "esc")
	wantReceived(t, bob)
	d.press("m", "stripe", "enter").see("replace an earlier offer", "Amount      50", "Price       5")
}

func TestDeleteEmptyTrashAndErase(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	alice.add(notes(0, 4, "long")...)
	d := w.openAlice().press("enter", "J", "D").see("Permanently delete 1 message?").press("n").see("note-001")
	d.press("D", "y").see("Deleted 1 message", "note-002").lacks("note-001")
	d.press("esc", "d", "9", "E").see("Permanently delete 3 messages?")
	alice.add(notes(4, 5, "")...)
	late := must(alice.Mailbox().Messages(w.ctx, mailbox.Query{})).Messages[0].Position
	must(alice.Mailbox().Trash(w.ctx, mailbox.Selection{Messages: []mailbox.Position{late}}))
	d.press("y").see("Deleted 3 messages", "note-004").lacks("note-003").press("z").lacks("note-003")

	bob.say(alice, "", "forget me")
	d.press("1").see("forget me").press("X").see("deletes 1 message").press("erase", "enter").see("No conversations")
	if d.press("7").lacks("admitted"); must(alice.Mailbox().CountWith(w.ctx, bob.ACEID())) != 0 {
		t.Error("messages of the erased contact remain")
	}
}

func TestCustodianIsNotADelivery(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	carol, out := w.join("carol"), alice.say(bob, "", "carry this")
	check(alice.Endpoint().SetName(w.ctx, carol.ACEID(), "carol"))
	d := w.openAlice().see("carry this")
	check(alice.Endpoint().NoteCustodian(w.ctx, out.MessageID, carol.ACEID(), epoch.Unix()+3600))
	d.see("carol accepted a copy until 15:02:00").lacks("✓").press("4").see("timeline", "carol accepted a copy")
}

func TestOutageShowsWhileFollowing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.join("alice")
	w.openAlice()
	second := w.open(Options{Identity: "alice"}).see("● following pid")
	w.stopRelay()
	second.see("○ offline", "following pid", "You can read and write")
}

func TestStatusShowsEachRelay(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.join("alice")
	d := w.openAlice()
	for _, c := range []core.ConnectionEvent{
		{Relay: "https://a.example", State: "connected"},
		{Relay: "https://b.example", State: "reconnecting", InSeconds: 8, Reason: "connection refused"},
	} {
		d.sessionEvent(app.Event{Event: core.Event{Kind: core.EventRelay, Relay: &c}})
	}
	d.see("● live", "The relay b.example is unreachable").press("S").see("https://a.example", "○ offline, retry in 8s", "Connection refused")
}
