package web

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// questionSeconds is how long after a question a new message answers it by default.
const questionSeconds = 86400

// openQuestion returns the question that a new message answers by default. It is the newest one
// that has arrived since the owner last wrote, and that no agent has answered.
func (r *request) openQuestion(t transcript) (mailbox.Message, bool) {
	answered := map[string]bool{}
	for _, e := range slices.Backward(t.entries) {
		m := e.message
		switch {
		case !e.event.isEmpty(), m.Expired:
		case t.newer, m.Peer.Own, r.now-m.At > questionSeconds, m.Outgoing && !m.Writer.Program:
			return m, false
		case m.Outgoing:
			answered[m.InReplyTo] = true
		case m.IsPost(): // a post has no mark of a question, and only the last one is being discussed
			return m, !answered[m.MessageID] && m.Type == profile.TextType && hasQuestion(m.Text())
		case !answered[m.MessageID] && asksOwner(m):
			return m, true
		}
	}
	return mailbox.Message{}, false
}

// asksOwner reports whether a message is a question of ace ask that names no agent.
func asksOwner(m mailbox.Message) bool {
	thread, _ := threadid.Parse(m.ThreadID)
	return thread.Question && thread.Agent == "" && m.InReplyTo == ""
}

// hasQuestion reports whether a sentence of a text ends in a question mark. One inside a URL does not.
func hasQuestion(text string) bool {
	return strings.ContainsAny(text, "？؟") || slices.ContainsFunc(strings.Fields(text), func(word string) bool { return strings.HasSuffix(word, "?") })
}

// questionChoice returns the box that makes a new message the answer to a question. A form that
// comes back keeps its choice.
func (r *request) questionChoice(k mailbox.Key, t transcript) (b fragment) {
	m, ok := r.openQuestion(t)
	if r.PostForm.Has("text") {
		var err error
		m, err = r.chosenQuestion(k)
		ok = err == nil && m.MessageID != ""
	}
	if ok {
		b.add(`<label class="choice"><input type="checkbox" name="question" value="{}/{}" checked><span>Send as the answer to {}: {}</span></label>`,
			m.MessageID, m.Peer.ID, author(m), preview(m))
	}
	return live("question", b)
}

// chosenQuestion returns the question whose box the form has ticked, or the zero message.
func (r *request) chosenQuestion(k mailbox.Key) (mailbox.Message, error) {
	id, from, _ := strings.Cut(r.PostForm.Get("question"), "/")
	return r.findAnswered(k, id, from)
}
