package web

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// maxReason is the length of the longest reason for a denial.
const maxReason = 1000

// correction is the state of the editor for a held text.
type correction struct {
	open    bool
	failure string // why the text in the request could not be approved
}

// isUnknown reports whether a lookup failed because nothing has the given ID.
func isUnknown(err error) bool { return errors.Is(err, fault.InvalidArgument) }

// heldMessage returns the message that the path names, if it still waits for the owner.
func (r *request) heldMessage() (core.Outgoing, error) {
	out, err := send.New(r.s).Outgoing(r.Context(), r.PathValue("id"))
	switch {
	case isUnknown(err):
		return out, errNoPage()
	case err != nil || send.AwaitsOwner(out):
		return out, err
	}
	outcome := "It was approved, and is now " + out.State + "."
	if out.State == core.StateRejected {
		outcome = "It was rejected: " + view.Cause(cmp.Or(out.RemoteCode, out.Reason)) + "."
	}
	return out, &problem{http.StatusConflict, "This message is already decided", outcome + " Open Waiting to see what is left."}
}

// recipients returns the messages that an approval of out would send.
func recipients(out core.Outgoing) (list []core.Outgoing) {
	for _, c := range room.Messages(out) {
		if send.AwaitsOwner(c) {
			list = append(list, c)
		}
	}
	return list
}

// heldID names a held message. That of a post does not change with its recipients.
func heldID(out core.Outgoing) string { return cmp.Or(out.PostID, out.MessageID) }

// heldDigest identifies what an approval sends, to whom, and after which messages. In a room, only
// another answer changes it, because a busy room would otherwise prevent every approval.
func heldDigest(out core.Outgoing, hold send.HoldFacts) string {
	values := []string{out.Type, out.ThreadID, string(out.Body.Canonical())}
	for _, c := range recipients(out) {
		values = append(values, c.To)
	}

	if hold.Answer != nil {
		values = append(values, hold.Answer.MessageID)
	}
	if out.PostID == "" {
		for _, newer := range hold.Newer {
			values = append(values, newer.MessageID)
		}
	}
	return digest(values...)
}

func (r *request) showHeld() error {
	out, err := r.heldMessage()
	if err != nil {
		return err
	}
	return r.renderHeld(out, http.StatusOK, correction{open: r.Form.Has("correct") && send.CheckEditable(out) == nil})
}

func (r *request) renderHeld(out core.Outgoing, status int, c correction) error {
	card, err := r.heldCard(out, &c)
	if err != nil {
		return err
	}
	return r.render(page{status: status, section: waitingPath, title: "Approve this message?", body: build(`<article class="card" data-draft="{}">{}</article>`, r.draftKey(heldID(out)), card)})
}

// heldCard shows all of a held message with the forms that decide it. If c is nil, the card links
// to the editor, so that the button of another card cannot discard a correction.
func (r *request) heldCard(out core.Outgoing, c *correction) (b fragment, err error) {
	m, err := r.s.Mailbox().Find(r.Context(), room.Lead(out).MessageID, mailbox.Filter{Sent: true, Folder: mailbox.All})
	if err != nil {
		return b, err
	}
	hold, err := send.New(r.s).HoldFacts(r.Context(), out)
	if err != nil {
		return b, err
	}
	facts, err := r.heldFacts(out, m, hold)
	if err != nil {
		return b, err
	}
	b.add(`<h2>To {}{}</h2><dl>{}</dl><div class="own">{}</div>`, when(m.IsPost(), "the room "), name(m.RecipientName()), facts, r.heldContent(m))
	for _, warning := range hold.Warnings() {
		b.warn(warning)
	}
	if hold.LifetimeEnded {
		b.add(`{}`, r.unsentText())
		return b, nil
	}

	path, shown := signin.HeldPath+m.MessageID, build(`<input type="hidden" name="shown" value="{}">{}`, heldDigest(out, hold), formID())
	if c == nil || !c.open {
		b.add(`<form method="post" action="{}" class="actions unchanged">{}<button class="primary">Approve</button></form>`, r.url(path+"/approve"), shown)
	}
	switch text, _ := send.HeldText(out.Type, out.Body); {
	case send.CheckEditable(out) != nil && r.Method == http.MethodPost:
		b.warn(c.failure)
		b.add(`{}<p><a href="{}">Show the message again</a></p>`, r.unsentText(), r.url(path))
	case send.CheckEditable(out) != nil:
	case c == nil:
		b.add(`<a class="correct" href="{}#correct"><span class="unchanged">Correct</span><span class="resume">Continue your correction</span></a>`, r.url(path, "correct", "1"))
	default:
		var failure fragment
		if failure.warn(c.failure); r.Method == http.MethodPost {
			text = r.text("text")
		}
		b.add(`<details class="editor" id="correct"{}><summary>Correct</summary>{}<form method="post" action="{}" enctype="multipart/form-data">{}
<label>Text to send <textarea name="text" rows="6" dir="auto" required>
{}</textarea></label><div class="actions"><button class="primary">Approve with this text</button></div></form></details>`,
			when(c.open, " open"), failure, r.url(path+"/correct"), shown, exact(text))
	}
	b.add(`<details><summary>Deny</summary><form method="post" action="{}">{}<label>Reason (optional; only your agent sees it) <input name="reason" maxlength="{}"></label>
<div class="actions"><button class="danger">Deny this message</button></div></form></details>`, r.url(path+"/deny"), formID(), maxReason)
	return b, nil
}

// heldFacts lists the recipients, the author, the reason for the hold, what the message answers
// and what has been written since.
func (r *request) heldFacts(out core.Outgoing, m mailbox.Message, hold send.HoldFacts) (b fragment, err error) {
	ctx, sender := r.Context(), send.New(r.s)
	var to fragment
	held := recipients(out)
	for i, c := range held {
		peer, err := r.s.Mailbox().MemberNames(ctx, m.Room.ID, c.To)
		if err != nil {
			return b, err
		}
		if c.To == r.s.ACEID() {
			peer.Petname = cmp.Or(c.PeerName, m.With().Name())
		}
		to.add(`{}{}`, when(i > 0, ", "), name(peer.Name()))
	}
	b.field("Recipients", to)
	review, err := sender.Review(ctx, out)
	if err != nil {
		return b, err
	}
	b.field("Author", build(`{}, {}`, writer(review.Sender, m), r.time(m.At)))
	b.field("Reason", holdReason(held, hold.Secrets))
	if !m.IsPost() && !m.Peer.Own { // the thread between own agents only repeats the recipient
		b.field("Thread", quote(m.ThreadID))
	}
	if terms, ok, err := sender.AnsweredTerms(ctx, out); ok && err == nil { // the approval reports a thread that has moved on
		b.field("Answers", quote(terms.String()))
	} else if hold.Question != nil {
		b.field("Answers", build(`{}: {}`, author(*hold.Question), preview(*hold.Question)))
	}

	excerpt := func(other mailbox.Message) fragment {
		return build(`{}, {}: {}`, author(other), r.time(other.WrittenAt), preview(other))
	}
	if hold.Answer != nil {
		b.field("Answered by", excerpt(*hold.Answer))
	}
	for _, newer := range hold.Newer {
		b.field("Since then", excerpt(newer))
	}
	b.field("Context", build(`<a href="{}">Read the conversation</a>`, r.transcriptURL(m.Key())))
	return b, nil
}

func writer(sender policy.Sender, m mailbox.Message) fragment {
	switch {
	case m.Writer.Agent != "":
		return build(`your agent {}`, name(m.Writer.String()))
	case m.Writer.Token != "":
		return build(`your token {}`, name(m.Writer.Token))
	case sender == policy.Owner:
		return build(`you`)
	case sender == "":
		return build(`an unknown author`)
	}
	return build(`your {}`, sender)
}

// holdReason returns the most serious reason to review the held copies.
func holdReason(copies []core.Outgoing, secrets []string) string {
	if len(secrets) > 0 {
		return "there is " + send.ListSecrets(secrets)
	}

	reason := "your policy asks for approval"
	for _, c := range copies {
		if c.Reason == delivery.ReasonOverBudget {
			reason = view.Cause(c.Reason)
		}
	}
	return reason
}

func (r *request) approve() error {
	out, err := r.heldMessage()
	if err != nil {
		return err
	}
	hold, err := send.New(r.s).HoldFacts(r.Context(), out)
	if err != nil {
		return err
	}
	if err := r.checkShown(heldDigest(out, hold)); err != nil {
		return err
	}

	if out, err = send.New(r.s).Approve(r.Context(), out); err != nil {
		return err
	}
	r.attempt(out)
	return r.decided("approved")
}

func (r *request) correct() error {
	out, err := r.heldMessage()
	if err != nil {
		return err
	}
	hold, err := send.New(r.s).HoldFacts(r.Context(), out)
	if err != nil {
		return err
	}

	editAgain := func(status int, failure string) error { return r.renderHeld(out, status, correction{true, failure}) }
	switch {
	case r.onlyEdits():
		return editAgain(http.StatusOK, "")
	case r.checkShown(heldDigest(out, hold)) != nil:
		return editAgain(http.StatusConflict,
			"The message or its conversation has changed since the page was loaded. Read it and its recipients again.")
	case strings.TrimSpace(r.text("text")) == "":
		return editAgain(http.StatusUnprocessableEntity, "The text is empty. To drop the message, deny it.")
	}
	held, _ := send.HeldText(out.Type, out.Body)
	var approved core.Outgoing
	if text := applyCorrection(held, r.text("text")); text == held {
		approved, err = send.New(r.s).Approve(r.Context(), out)
	} else {
		approved, err = send.New(r.s).ApproveText(r.Context(), out, text)
	}
	if errors.As(err, new(*question)) {
		return err
	} else if err != nil {
		return editAgain(statusOf(err), explain(err))
	}
	r.attempt(approved)
	return r.decided("approved")
}

func (r *request) deny() error {
	out, err := r.heldMessage()
	if err != nil {
		return err
	}
	if _, err := send.New(r.s).Deny(r.Context(), out, r.text("reason")); err != nil {
		return err
	}
	return r.decided("denied")
}
