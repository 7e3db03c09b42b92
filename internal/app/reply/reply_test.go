package reply

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The conversations in .ci/web/replies.mjs test the rule in both front ends.
func TestOpenQuestions(t *testing.T) {
	type message = mailbox.Message
	bob := mailbox.Peer{ID: "bob"}
	asks := func(thread, text string) message {
		return message{MessageID: "q", Peer: bob, ThreadID: thread, Type: profile.TextType, Body: profile.TextBody(text)}
	}
	own := func(state, inReplyTo string) message {
		return message{Outgoing: true, State: state, InReplyTo: inReplyTo}
	}
	question := asks("", "**Ready?**")

	for name, c := range map[string]struct {
		first, next message
		now         int64
		open        bool
	}{
		"ace ask":          {first: asks(threadid.NewQuestion(""), "the port"), open: true},
		"for an agent":     {first: asks(threadid.NewQuestion("ci"), "the port?")},
		"URL":              {first: asks("", "example.com/?a")},
		"queued answer":    {first: question, next: own(core.StateQueued, "q")},
		"held answer":      {first: question, next: own(core.StatePendingApproval, "q"), open: true},
		"abandoned answer": {first: question, next: own(core.StateAbandoned, "q"), open: true},
		"member's answer":  {first: question, next: message{Peer: mailbox.Peer{ID: "cat"}, InReplyTo: "q"}},
		"asker's addition": {first: question, next: message{Peer: bob, InReplyTo: "q"}, open: true},
		"old":              {first: question, now: 2 * skippedSeconds, open: true},
		"skipped":          {first: question, next: own(core.StateDelivered, ""), open: true},
		"old and skipped":  {first: question, next: own(core.StateDelivered, ""), now: 2 * skippedSeconds},
	} {
		target := Screen{Visible: []message{c.first}, Below: []message{c.next}}.Target(c.now)
		if open := target.MessageID == "q"; open != c.open {
			t.Errorf("%s: open is %t", name, open)
		}
	}
}

func TestMentionAsksItsMember(t *testing.T) {
	team := room.Room{ID: "r", Members: []room.Member{{ACEID: "a", Name: "ann"}, {ACEID: "c", Name: "cat"}}}
	for text, want := range map[string]bool{
		"@ann name the port":    true,
		"@all name the port":    true,
		"@ann+ci name the port": false,
		"@cat name the port":    false,
		"name the port":         false,
	} {
		post := mailbox.Message{MessageID: "q", Room: mailbox.Room{ID: "r"}, Type: profile.TextType, Body: profile.TextBody(text)}
		screen := Screen{Visible: []mailbox.Message{post}, Reader: Member{Room: team, ACEID: "a"}}
		if asks := screen.Target(0).MessageID == "q"; asks != want {
			t.Errorf("%s: asks is %t", text, asks)
		}
	}
}
