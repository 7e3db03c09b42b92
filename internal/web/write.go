package web

import (
	"errors"
	"net/http"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
)

// composer returns the form for a new message or an answer.
func (r *request) composer(k mailbox.Key, t transcript) (b fragment, err error) {
	m, err := r.toAnswer(k, t)
	gone := errors.Is(err, errGone)
	if err != nil && !gone {
		return b, err
	}
	b.add(`<form method="post" action="{}" enctype="multipart/form-data" class="card" id="write" data-draft="{}">{}`,
		r.transcriptURL(k), r.draftKey(k.Peer, k.ThreadID), formID())
	b.warn(t.obstacle)
	if gone && r.Method != http.MethodPost { // after a form, the page starts with that cause
		b.warn(errGone.Error())
	}
	b.add(`{}`, answerChoice(m))
	if r.needsAgent(k, "") { // the style sheet hides the field while the box is ticked
		choice, err := r.agentChoice()
		if err != nil {
			return b, err
		}
		b.add(`{}`, choice)
		t.audience = build(`that agent`)
	}
	b.add(`<label>To {} <textarea name="text" rows="3" dir="auto" required>
{}</textarea></label><div class="actions"><button class="primary">Send</button></div></form>`, t.audience, exact(r.text("text")))
	return b, nil
}

// needsAgent reports whether a message goes to an own agent that neither a thread nor an answer names.
func (r *request) needsAgent(k mailbox.Key, answers string) bool {
	return k.Peer == r.s.ACEID() && k.ThreadID == "" && answers == ""
}

// agentChoice returns the field that selects one of the own agents. It keeps the previous choice.
func (r *request) agentChoice() (fragment, error) {
	known, err := r.s.Agents().List(r.Context())
	var options fragment
	for _, a := range known {
		if a.Name == r.Form.Get("agent") {
			options.add(`<option value="{}" selected>+{}</option>`, a.Name, a.Name)
		} else {
			options.add(`<option value="{}">+{}</option>`, a.Name, a.Name)
		}
	}
	return build(`<label class="agent">Agent <select name="agent">{}</select></label>`, options), err
}

func (r *request) write() error {
	k, err := r.conversation()
	if err != nil {
		return err
	}
	if r.onlyEdits() {
		return r.renderTranscript(k, nil)
	}
	m, err := r.selected(k)
	if errors.Is(err, errGone) {
		return r.renderTranscript(k, apperr.Usagef("%v", err))
	} else if err != nil {
		return err
	}
	out, err := r.queue(k, send.Answered{MessageID: m.MessageID, ThreadID: m.ThreadID})
	if errors.As(err, new(*question)) {
		return err
	} else if err != nil {
		return r.renderTranscript(k, err)
	}
	r.attempt(out)
	return r.redirect(r.transcriptURL(k, "agent", r.text("agent"), "form", r.PostForm.Get("form")) + "#new")
}

// queue stores the form's text. The same form with the same text never queues a second message.
func (r *request) queue(k mailbox.Key, answers send.Answered) (core.Outgoing, error) {
	text, form := r.text("text"), r.PostForm.Get("form")
	if strings.TrimSpace(text) == "" || form == "" {
		return core.Outgoing{}, apperr.Usagef("write a text, then press Send")
	}
	body, err := send.TextBody(text)
	if err != nil {
		return core.Outgoing{}, err
	}
	to := k.Peer
	if r.needsAgent(k, answers.MessageID) {
		if to, err = peers.Of(r.s).ResolveRecipient(r.Context(), "+"+r.text("agent")); err != nil {
			return core.Outgoing{}, err
		}
	}
	return send.New(r.s).Send(r.Context(), send.Request{
		To: to, ThreadID: k.ThreadID, Answers: answers, Body: body, QueueOnly: true, RequestID: "web-" + digest(form, text),
	})
}
