package tui

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// How many earlier messages of its conversation are shown with a held message.
const (
	contextInReader = 8
	contextInDialog = 2
)

func approvalsBox() *box {
	count := func(t mailbox.Counts) int { return t.Approvals + t.ExpiredHolds }
	return &box{name: "Approvals", empty: "No message waits for your approval.", filters: true, list: listApprovals, count: count, urgent: true}
}

// listApprovals lists all held messages, oldest first, also after their approval period.
// Approving from the top then sends them in the order in which they were written.
func listApprovals(ctx context.Context, s *app.Session, q mailbox.Query) (entries []entry, more bool, err error) {
	holds, err := s.Mailbox().OpenHolds(ctx)
	if err != nil || len(holds) == 0 {
		return nil, false, err
	}
	open := map[string]bool{}
	for _, e := range holds {
		open[e.MessageID] = true
	}
	q.Filter.Sent, q.Filter.Folder = true, mailbox.All
	err = s.Mailbox().Search(ctx, mailbox.Query{Filter: q.Filter}, func(msg mailbox.Message) error {
		if isHeld(msg) || open[msg.MessageID] {
			entries = append(entries, outgoing{msg})
		}
		if len(entries) == len(holds) {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	slices.Reverse(entries)
	return entries, false, err
}

// outgoingDoc shows an outgoing message. One that needs approval is followed by what it
// answers: the terms of its thread, which an accept does not state itself, or else up
// to the given number of earlier messages.
func outgoingDoc(ctx context.Context, s *app.Session, msg mailbox.Message, earlier int, now time.Time) (*draw.Doc, error) {
	doc, err := reviewedDoc(ctx, s, msg, now)
	if err != nil || !awaitsOwner(msg) || msg.Damaged {
		return doc, err
	}
	if !app.NeedsThread(msg.Type) {
		return doc, addEarlier(ctx, s, doc, msg, earlier, now)
	}
	if t, ok, err := send.New(s).CommerceThread(ctx, msg.Key()); !ok || t.Entries == 0 {
		return doc, err
	}
	d, err := send.New(s).Deal(ctx, msg.Key())
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(d.Refer(msg.Type, msg.Body).Canonical(), msg.Body.Canonical()):
		return doc.Text(theme.Warn, "! The thread has changed, so this message can no longer be approved."), nil
	}
	return doc.Gap().Rule("in answer to").Append(answeredDoc(d, msg.Type, now)), nil
}

// reviewedDoc shows a message with who wrote it, and with the owner's edit or reason.
func reviewedDoc(ctx context.Context, s *app.Session, msg mailbox.Message, now time.Time) (*draw.Doc, error) {
	out, err := send.New(s).Outgoing(ctx, msg.MessageID)
	if err != nil {
		return nil, err
	}
	review, err := send.New(s).Review(ctx, out)
	if err != nil {
		return nil, err
	}
	facts, err := send.New(s).HoldFacts(ctx, out)
	if err != nil {
		return nil, err
	}

	doc := messageDoc(msg, now)
	if review.Sender != "" && review.Sender != policy.Owner {
		name, _ := s.Agents().AuthorOf(ctx, msg.MessageID) // the sentence is true without it
		doc.Text(theme.Muted, strings.TrimSpace(fmt.Sprintf("Your %s %s", review.Sender, name))+" wrote this.")
	}
	if out.State == core.StatePendingApproval && out.Reason == delivery.ReasonOverBudget {
		doc.Text(theme.Warn, "! Agents and handlers have used up the policy's budget.")
	}
	addHoldFacts(doc, facts)

	original, _ := send.HeldText(msg.Type, review.Original)
	return doc.Field("Your reason", theme.Content, review.Note).Field("Before edit", theme.Content, original), nil
}

// addHoldFacts adds what the owner should know before deciding.
func addHoldFacts(doc *draw.Doc, facts send.HoldFacts) {
	for _, secret := range facts.Secrets {
		doc.Text(theme.Warn, "! It contains "+secret+".")
	}
	for _, warning := range facts.Warnings() {
		doc.Text(theme.Warn, "! "+sentence(warning))
	}

	if answer := facts.Answer; answer != nil {
		doc.Field("Answered by", theme.Content, answer.AuthorName()+": "+summary(*answer))
	}
	for _, newer := range facts.Newer {
		doc.Field("Since then", theme.Content, newer.AuthorName()+": "+summary(newer))
	}
}

// addEarlier adds the messages before msg in its conversation, newest first, so that
// the one that it answers is next to it.
func addEarlier(ctx context.Context, s *app.Session, doc *draw.Doc, msg mailbox.Message, most int, now time.Time) error {
	if most == 0 {
		return nil
	}
	w, err := s.Mailbox().Window(ctx, mailbox.WindowQuery{Conversation: msg.Key(), From: msg.Position, To: msg.Position, Before: most})
	earlier := slices.DeleteFunc(w.Messages, func(other mailbox.Message) bool { return other.Position == msg.Position })
	if slices.ContainsFunc(earlier, isHeld) {
		doc.Text(theme.Warn, "! An earlier message also waits. If you approve this one first, it arrives first.")
	}
	if len(earlier) > 0 {
		doc.Gap().Rule("before it, newest first")
	}
	for i, other := range slices.Backward(earlier) {
		doc.Append(messageDoc(other, now))
		if i > 0 {
			doc.Gap()
		}
	}
	return err
}

func isHeld(msg mailbox.Message) bool { return msg.State == core.StatePendingApproval }

// awaitsOwner reports whether the owner can approve a message.
func awaitsOwner(msg mailbox.Message) bool {
	return isHeld(msg) || msg.ApprovalOverdue
}

// decisionActions returns what the owner can do with a held message.
func (m *model) decisionActions(msg mailbox.Message) []action {
	actions := []action{
		{keymap.Accept, "approve", func() { m.approve(m.toDecide(msg)) }},
		{keymap.Reject, "deny", func() { m.deny(m.toDecide(msg)) }},
	}
	if _, ok := send.HeldText(msg.Type, msg.Body); ok {
		actions = append(actions, action{keymap.Edit, "edit", func() { m.editHeld(msg) }})
	}
	return actions
}

// toDecide returns the marked held messages, oldest first, or else msg.
func (m *model) toDecide(msg mailbox.Message) (list []mailbox.Message) {
	for _, e := range m.list.entries {
		if o, ok := e.(outgoing); ok && m.list.marked[o.id()] && awaitsOwner(o.Message) {
			list = append(list, o.Message)
		}
	}
	if len(list) == 0 {
		return []mailbox.Message{msg}
	}
	slices.SortFunc(list, func(a, b mailbox.Message) int { return int(a.Position - b.Position) })
	return list
}

// heldDoc shows the messages of a decision. Each of several is shown with its recipient.
func heldDoc(ctx context.Context, s *app.Session, list []mailbox.Message, now time.Time) (*draw.Doc, error) {
	if len(list) == 1 {
		return outgoingDoc(ctx, s, list[0], contextInDialog, now)
	}
	doc := new(draw.Doc)
	for _, msg := range list {
		one, err := outgoingDoc(ctx, s, msg, 0, now)
		if err != nil {
			return nil, err
		}
		doc.Gap().Rule("to " + msg.RecipientName()).Append(one)
	}
	return doc, nil
}

// showHeld calls then with the document and a description of the messages.
func (m *model) showHeld(list []mailbox.Message, then func(doc *draw.Doc, what string)) {
	var doc *draw.Doc
	now, what := m.now(), "these "+plural(len(list), "message")
	if len(list) == 1 {
		what = "this to " + list[0].RecipientName()
	}
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		doc, err = heldDoc(ctx, s, list, now)
		return err
	}, func() { then(doc, what) })
}

// decision changes one held message.
type decision = func(*send.Sender, context.Context, core.Outgoing) (core.Outgoing, error)

// decideAll returns an operation that decides the messages in order. It stops at the
// first failure, so that no later message overtakes that one.
func (m *model) decideAll(list []mailbox.Message, command, success string, decide decision) operation {
	decided, arguments := make([]core.Outgoing, len(list)), []string{command}
	for _, msg := range list {
		arguments = append(arguments, msg.MessageID)
	}
	return operation{
		success: success, cli: arguments,
		run: func(ctx context.Context, s *app.Session) error {
			for i, msg := range list {
				if err := outboxJob(decide, msg.MessageID, &decided[i])(ctx, s); err != nil {
					return err // the session sends what was approved before
				}
			}
			return nil
		},
		then: func() {
			if clear(m.list.marked); len(list) > 1 {
				m.list.cursor = 0 // the oldest that still waits
			}
			m.start(func(ctx context.Context, s *app.Session) error {
				for _, out := range decided {
					if out.State == core.StateQueued {
						send.New(s).FirstAttempt(ctx, out)
					}
				}
				return nil
			}, func(error) { m.refresh() })
		},
	}
}

func (m *model) approve(list []mailbox.Message) {
	m.showHeld(list, func(doc *draw.Doc, what string) {
		m.confirm("Send "+what+"?", "approve", doc, m.decideAll(list, "outbox approve", "Approved.", (*send.Sender).Approve))
	})
}

func (m *model) deny(list []mailbox.Message) {
	m.showHeld(list, func(doc *draw.Doc, what string) {
		f := &widget.Form{Title: "Deny " + strings.Replace(what, "this", "this message", 1) + "?", Verb: "deny", Intro: doc}
		f.Submit = func(values []string) bool {
			op := m.decideAll(list, "outbox deny", "Denied. Nothing left this machine.",
				func(s *send.Sender, ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
					return s.Deny(ctx, out, values[0])
				})
			op.form = f
			m.perform(op)
			return false
		}
		m.openDialog(f.Add("Reason", "", "optional; only your agent sees it"))
	})
}

// editHeld lets the owner change the text of a held message, and approves the result.
func (m *model) editHeld(msg mailbox.Message) {
	before, _ := send.HeldText(msg.Type, msg.Body)
	list := []mailbox.Message{msg}
	m.showHeld(list, func(doc *draw.Doc, what string) {
		f := &widget.Form{Title: "Edit and send " + what, Verb: "approve", Intro: doc, AskToDiscard: true, SendKey: m.keys.Key(keymap.Send)}
		f.Submit = func(values []string) bool {
			if strings.TrimSpace(values[0]) == "" {
				f.Error = "The text is empty. To drop the message, cancel and deny it."
				return false
			}
			op := m.decideAll(list, "outbox approve --text …", "Approved.",
				func(s *send.Sender, ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
					return s.ApproveText(app.WithSecretPrompt(ctx, m.askQuestion), out, values[0])
				})
			op.form = f
			m.perform(op)
			return false
		}
		m.openDialog(f.AddText("Text", before))
	})
}
