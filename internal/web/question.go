package web

import (
	"errors"
	"net/http"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/reply"
)

// errGone is the error for an answer to a message that its conversation does not have.
var errGone = errors.New("the message that you answer has been deleted or withdrawn, so this form now writes a new message")

// answerKey identifies a received message in the field "answers" of a URL or a form.
func answerKey(m mailbox.Message) string { return m.MessageID + "/" + m.Peer.ID }

// selected returns the message that the field "answers" names, or the zero message.
func (r *request) selected(k mailbox.Key) (mailbox.Message, error) {
	id, from, _ := strings.Cut(r.Form.Get("answers"), "/")
	if id == "" {
		return mailbox.Message{}, nil
	}

	m, err := r.s.Mailbox().FindReceived(r.Context(), id, from)
	if isUnknown(err) || (err == nil && m.Key() != k) {
		return mailbox.Message{}, errGone
	}
	return m, err
}

// toAnswer returns the message that the composer quotes, or the zero message. A form that comes
// back keeps its choice. The script clears the box of a question that is off screen.
func (r *request) toAnswer(k mailbox.Key, t transcript) (mailbox.Message, error) {
	selected, err := r.selected(k)
	if err != nil {
		return mailbox.Message{}, err
	}
	if r.Method == http.MethodPost || t.newer { // the answer to a question may be on a newer page
		return selected, nil
	}

	screen := reply.Screen{Selected: selected, Reader: t.member}
	for _, e := range t.entries {
		if e.event.isEmpty() {
			screen.Visible = append(screen.Visible, e.message)
		}
	}
	return screen.Target(r.now), nil
}

// answerChoice returns the box that makes a new message the answer to m.
func answerChoice(m mailbox.Message) (b fragment) {
	if m.MessageID != "" {
		b.add(`<label class="choice"><input type="checkbox" name="answers" value="{}" checked><span>Send as the answer to {}: {}</span></label>`,
			answerKey(m), author(m), preview(m))
	}
	return live("question", b)
}
