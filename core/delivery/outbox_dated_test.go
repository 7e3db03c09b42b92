package delivery_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/dated"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// announceTimes publishes a descriptor with or without the dated profile, and shows it to a peer.
func (e *endpoint) announceTimes(to *endpoint, listed bool) {
	e.t.Helper()
	e.listsDated = listed
	e.publish("")
	if _, err := to.node.Lookup(e.t.Context(), e.id.ACEID(), e.world.now); err != nil {
		e.t.Fatal(err)
	}
}

func (e *endpoint) enqueueText(to *endpoint, m delivery.Message) store.OutboxEntry {
	e.t.Helper()
	m.To = to.id.ACEID()
	m.Type = profile.TextType
	if m.Body.Kind() == wire.Null {
		m.Body = textBody("restart")
	}

	entry, err := e.node.Enqueue(e.t.Context(), m, e.world.now)
	if err != nil {
		e.t.Fatal(err)
	}
	return entry
}

// largestText returns a body that fits into a packet only without a wrapper.
func largestText() wire.Value {
	empty := packet.Content{
		Type:         profile.TextType,
		SchemaDigest: strings.Repeat("0", 64),
		Body:         textBody(""),
		Prekey:       make([]byte, wire.PrekeyBytes),
	}
	room := wire.MaxPlaintextBytes - len(empty.Value().Canonical())
	return textBody(strings.Repeat("\x01", room/len(`\u0001`))) // the schema limits characters, not bytes
}

func TestWhenAMessageIsWrapped(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	post := threadid.Post{Room: threadid.NewRoomID(), ID: threadid.NewPostID()}.String()

	for _, c := range []struct {
		name                        string
		message                     delivery.Message
		delay                       int64
		listedAtQueue, listedAtSeal bool
		wrapped                     bool
	}{
		{"prompt", delivery.Message{}, 300, true, true, false},
		{"late", delivery.Message{ThreadID: "t"}, 301, true, true, true},
		{"late for an old peer", delivery.Message{}, 301, false, false, false},
		{"late post", delivery.Message{ThreadID: post}, 301, true, true, false},
		{"late and too large", delivery.Message{Body: largestText()}, 301, true, true, false},
		{"deadline", delivery.Message{ValidFor: 60}, 59, true, true, true},
		{"deadline of a post", delivery.Message{ValidFor: 60, ThreadID: post}, 1, true, true, true},
		{"deadline for an old peer", delivery.Message{ValidFor: 60}, 1, false, false, false},
		{"deadline after an upgrade", delivery.Message{ValidFor: 60}, 1, false, true, true},
		{"deadline after a downgrade", delivery.Message{ValidFor: 60}, 1, true, false, true},
	} {
		alice.announceTimes(bob, c.listedAtQueue)
		entry := bob.enqueueText(alice, c.message)
		if want := c.message.ValidFor != 0 && c.listedAtQueue; entry.Enforced != want {
			t.Errorf("%s: enforced is %t", c.name, entry.Enforced)
		}

		w.now += c.delay
		alice.announceTimes(bob, c.listedAtSeal)
		bob.attempt(entry.MessageID)
		m := alice.pullOne(delivery.Delivered, "").Message
		bob.pull()

		var want dated.Times
		if c.wrapped {
			want = dated.Times{WrittenAt: entry.CreatedAt, ValidUntil: entry.ValidUntil}
		}
		if got := (dated.Times{WrittenAt: m.WrittenAt, ValidUntil: m.ValidUntil}); got != want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, want)
		}
		if m.Type != profile.TextType || m.ThreadID != c.message.ThreadID || m.SentAt != w.now {
			t.Errorf("%s: got a %s in thread %q, signed at %d", c.name, m.Type, m.ThreadID, m.SentAt)
		}
	}
}

func TestDeadlinePassesAtTheRelay(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	alice.announceTimes(bob, true)

	bob.attempt(bob.enqueueText(alice, delivery.Message{ValidFor: 60}).MessageID)
	inTime := w.last()
	alice.pullOne(delivery.Delivered, "")
	late := bob.attempt(bob.enqueueText(alice, delivery.Message{ValidFor: 60}).MessageID)

	w.now += 60
	alice.pullOne(delivery.Rejected, fault.Expired)
	bob.pull()
	if got := bob.entry(late.MessageID); got.State != store.Rejected || got.RemoteCode != "expired" {
		t.Errorf("the late message is %s (%s)", got.State, got.RemoteCode)
	}

	alice.update(func(tx *store.Tx) error { return tx.DeleteSeen(w.now) })
	w.redeliver(inTime)
	alice.pullOne(delivery.Duplicate, "")
	if inbox := alice.inbox(); len(inbox) != 1 {
		t.Errorf("the inbox has %q", inbox)
	}
}

func TestDeadlinePassesInTheOutbox(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	entry := bob.enqueueText(alice, delivery.Message{Lifetime: 10, ValidFor: 60})

	revived, err := bob.node.Revive(t.Context(), entry.MessageID, w.now+10)
	if err != nil || delivery.ExpiresAt(revived) != w.now+60 {
		t.Errorf("a retry in time lasts until %d: %v", delivery.ExpiresAt(revived), err)
	}
	if _, err := bob.node.Revive(t.Context(), entry.MessageID, w.now+60); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("a retry after the deadline: %v", err)
	}
}

func TestApprovalKeepsTheTimes(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	alice.announceTimes(bob, true)
	bob.node.Follow(policy.Policy{Rules: []policy.Rule{{Do: policy.Ask}}}, nil)
	short := bob.enqueueText(alice, delivery.Message{ValidFor: 600})
	long := bob.enqueueText(alice, delivery.Message{ValidFor: 601})

	w.now += 600
	if _, err := bob.node.Approve(t.Context(), short.MessageID, w.now); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("an approval after the deadline: %v", err)
	}
	_, err := bob.node.ApproveEdited(t.Context(), long.MessageID, largestText(), w.now)
	if !errors.Is(err, fault.InvalidBody) {
		t.Errorf("a correction without room for the deadline: %v", err)
	}
	if _, err := bob.node.Approve(t.Context(), long.MessageID, w.now); err != nil {
		t.Fatal(err)
	}

	bob.attempt(long.MessageID)
	if m := alice.pullOne(delivery.Delivered, "").Message; m.WrittenAt != w.now-600 || m.ValidUntil != w.now+1 {
		t.Errorf("got %+v at %d", m, w.now)
	}
}

func TestDeadlinesThatCannotBeQueued(t *testing.T) {
	t.Parallel()
	w, alice, bob := traders(t)
	for name, c := range map[string]struct {
		messageType string
		body        wire.Value
		validFor    int64
		want        fault.Code
	}{
		"negative":     {profile.TextType, textBody("x"), -1, fault.InvalidArgument},
		"too long":     {profile.TextType, textBody("x"), delivery.MaxLifetime + 1, fault.InvalidArgument},
		"too large":    {profile.TextType, largestText(), 60, fault.InvalidBody},
		"profile rule": {commerce.RFQ, members("need", "x"), 60, fault.InvalidArgument},
	} {
		m := delivery.Message{To: alice.id.ACEID(), Type: c.messageType, Body: c.body, ValidFor: c.validFor}
		if m.Type == commerce.RFQ {
			m.ThreadID = "t"
		}
		if _, err := bob.node.Enqueue(t.Context(), m, w.now); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

func TestReceiverChecksTheInnerMessage(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	text, _ := alice.set.Type(profile.TextType)
	receive := func(messageType string, body wire.Value) delivery.Result {
		inner := packet.Content{Type: messageType, SchemaDigest: text.Digest, Body: body, Prekey: newPrekey()}
		wrapper, err := dated.Wrap(inner, dated.Times{WrittenAt: w.now + 1000})
		if err != nil {
			t.Fatal(err)
		}
		return alice.take(sealPlaintext(alice, bob.id, wrapper.Value().Canonical(), w.now))
	}

	for messageType, want := range map[string]fault.Code{
		profile.ReceiptType: fault.InvalidBody,
		profile.ContactType: fault.InvalidBody,
		file.ID:             fault.InvalidBody,
		dated.ID:            fault.InvalidBody,
		profile.TextType:    fault.InvalidBody, // its schema refuses the empty body
		"example:note:1":    fault.UnsupportedSchema,
	} {
		if got := receive(messageType, wire.NewObject()); got.Outcome != delivery.Rejected || got.Code != want {
			t.Errorf("%s: got %s (%s), want a rejection with %s", messageType, got.Outcome, got.Code, want)
		}
	}

	denyTexts := policy.Rule{Do: policy.Deny, Direction: policy.In, Type: profile.TextType}
	alice.node.Follow(policy.Policy{Rules: []policy.Rule{denyTexts}}, nil)
	receive(profile.TextType, textBody("x"))
	alice.view(func(tx *store.Tx) error {
		withheld, err := tx.WithheldMessages()
		if len(withheld) != 1 || withheld[0].WrittenAt != w.now {
			t.Errorf("got %+v, want one quarantined message with the packet's time", withheld)
		}
		return err
	})
}
