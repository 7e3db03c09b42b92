// Package reply has the rule by which the TUI and the web page choose what a reply answers:
// the message that the user has selected, or else the newest open question on the screen.
package reply

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// skippedSeconds is how long a question stays open if the owner writes something else.
const skippedSeconds = 86400

// Screen is what a user sees of one conversation. The lists are in the order of reading.
type Screen struct {
	Selected mailbox.Message // zero if the user has selected none
	Visible  []mailbox.Message
	Below    []mailbox.Message // the messages after Visible, which may have answers
	Reader   Member            // zero outside a room
}

// Member is the user as a member of a room.
type Member struct {
	Room  room.Room
	ACEID string
}

// Target returns the message that a reply answers, or the zero message.
func (s Screen) Target(now int64) mailbox.Message {
	if s.Selected.Outgoing {
		return mailbox.Message{}
	}
	if s.Selected.MessageID != "" {
		return s.Selected
	}

	all := slices.Concat(s.Visible, s.Below)
	for i, m := range slices.Backward(s.Visible) {
		if s.isQuestion(m) && isOpen(m, all[i+1:], now) {
			return m
		}
	}
	return mailbox.Message{}
}

// isQuestion reports whether a peer asks the owner something. A question for a named agent is
// left to that agent.
func (s Screen) isQuestion(m mailbox.Message) bool {
	if m.Outgoing || m.Peer.Own {
		return false
	}

	thread, _ := threadid.Parse(m.ThreadID)
	opensThread := m.InReplyTo == ""
	switch {
	case opensThread && thread.Agent != "":
		return false
	case opensThread && thread.Question:
		return true
	case opensThread && m.IsPost() && s.Reader.Room.MentionsInPerson(s.Reader.ACEID, m.Type, m.Body):
		return true // the wire does not mark a post of ace ask
	}
	return m.Type == profile.TextType && hasQuestionMark(m.Text())
}

// hasQuestionMark reports whether a sentence ends in a question mark. One inside a URL does not.
func hasQuestionMark(text string) bool {
	for word := range strings.FieldsSeq(text) {
		if strings.HasSuffix(strings.TrimRight(word, "!*_)"), "?") {
			return true
		}
	}
	return strings.ContainsAny(text, "？؟")
}

// isOpen reports whether a question still waits after the later messages.
func isOpen(question mailbox.Message, later []mailbox.Message, now int64) bool {
	if question.Expired {
		return false
	}

	isOld := now-question.At > skippedSeconds
	for _, m := range later {
		if m.Outgoing && !reachesPeer(m) {
			continue
		}

		skips := m.Outgoing && !m.Writer.Program && m.InReplyTo == ""
		if answers(m, question) || (isOld && skips) {
			return false
		}
	}
	return true
}

// answers reports whether m answers a question. What the asker adds is no answer.
func answers(m, question mailbox.Message) bool {
	if !m.Outgoing && m.Peer.ID == question.Peer.ID {
		return false
	}
	return m.InReplyTo == question.MessageID || m.ThreadID == threadid.ForReply(question.MessageID, question.ThreadID)
}

// reachesPeer reports whether an outgoing message has arrived or is on its way.
func reachesPeer(m mailbox.Message) bool {
	states := []string{core.StateQueued, core.StateRelayed, core.StateDelivered}
	for _, c := range m.Copies {
		if slices.Contains(states, c.State) {
			return true
		}
	}
	return slices.Contains(states, m.State)
}
