package mcp

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// statusPending is the official server's name for every state without an outcome.
const statusPending = "pending"

func statusOf(state string) string {
	switch state {
	case core.StatePendingApproval, core.StateQueued, core.StateRelayed:
		return statusPending
	}
	return state
}

func (c *call) describeOutgoing(ctx context.Context, o core.Outgoing) object {
	o = c.sender.AsShown(ctx, o)
	entry := c.withNames(ctx, object{
		"messageId": o.MessageID, "to": o.To, "type": o.Type, "threadId": view.OrNull(o.ThreadID), "inReplyTo": view.OrNull(o.InReplyTo),
		"status": statusOf(o.State), "state": o.State, "attempts": o.Attempts, "queuedAt": o.QueuedAt, "nextAttemptAt": view.TimeOrNull(o.NextAttemptAt),
		"reason": view.OrNull(o.Reason), "lastError": view.OrNull(o.LastError), "remoteCode": view.OrNull(o.RemoteCode),
	}, o.To)
	describeCopies(entry, o)
	c.describeCause(ctx, entry, o)
	c.describeHold(entry, o)
	describeMentions(entry, c.sender.Mentions(ctx, o))
	review, _ := c.sender.Review(ctx, o) // the action may have taken effect
	if o.ValidUntil != 0 {
		entry["validUntil"] = o.ValidUntil
	}
	if o.Secret != "" {
		entry["secret"] = o.Secret
	}
	if review.Edited() {
		entry["editedByOwner"] = true
	}
	if review.Note != "" {
		entry["ownerReason"] = review.Note
	}
	return entry
}

// describeHold adds what the state does not say about a message that the owner has not decided.
func (c *call) describeHold(entry object, o core.Outgoing) {
	if secrets := send.HeldSecrets(o); len(secrets) > 0 {
		entry["secrets"] = secrets
	}

	switch {
	case send.IsOverdue(o, c.session.Now()):
		entry["approvalOverdue"] = true
		entry["advice"] = "the approval is overdue, but your owner can still approve this message; " +
			"do not queue it again, and withdraw it with the action abandon if it is out of date"
	case o.Reason == delivery.ReasonApprovalExpired:
		entry["advice"] = view.LifetimeEnded
	}
}

// describeCause adds why a message has not arrived. A confined token gets only the codes, because
// the words may name another room.
func (c *call) describeCause(ctx context.Context, entry object, o core.Outgoing) {
	if o.State == core.StatePendingApproval { // the state says it
		return
	}
	cause := view.NewCauseResult(c.sender.Cause(ctx, o), c.reader())
	if cause == nil {
		return
	}

	entry["causes"] = cause.Reasons
	if c.caller.Only == "" {
		entry["advice"] = cause.String()
	}
}

func (c *call) outgoingResult(ctx context.Context, o core.Outgoing) result {
	c.messageID = o.MessageID
	r := newResult(c.describeOutgoing(ctx, o), "threadId", "remoteCode")
	if room.IsWhole(o) { // members choose their names
		r.untrusted = append(r.untrusted, "members")
	}
	if r.members["advice"] != nil { // it may name a room or a member
		r.untrusted = append(r.untrusted, "advice")
	}
	if r.members["mentions"] != nil {
		r.untrusted = append(r.untrusted, "mentions")
	}
	return r
}

// entry returns the outbox entry that the argument messageId names.
func (c *call) entry(ctx context.Context) (core.Outgoing, error) {
	out, err := c.sender.Outgoing(ctx, c.args.text("messageId"))
	if errors.Is(err, fault.InvalidArgument) {
		err = setHint(err, say("use a messageId from %s or from the action list", aceSend))
	}
	c.peer = out.To
	return out, err
}

func (c *call) outbox(ctx context.Context) (result, error) {
	if !c.args.has("messageId") && c.args.has("waitFor") {
		return result{}, badCall(say("add the messageId that %s returned", aceSend), "waitFor needs the argument messageId")
	}
	if !c.args.has("messageId") {
		return c.await(ctx, c.outboxPage)
	}
	return c.await(ctx, func(ctx context.Context) (result, bool, error) {
		out, err := c.entry(ctx)
		page := c.newList(1)
		if out = c.concealUnapproved(out); err == nil && c.hasStatus(out.State) {
			entry := c.describeOutgoing(ctx, out)
			page.addWithBody(entry, c.describeBody(entry, out.Body))
		}
		if c.args.text("waitFor") == "approval" {
			return outboxResult(page, 0), out.State != core.StatePendingApproval, err
		}
		return outboxResult(page, 0), statusOf(out.State) != statusPending, err
	})
}

// outboxResult marks the bodies as untrusted, because they may quote a peer.
func outboxResult(l *list, next mailbox.Position) result {
	r := newResult(object{"messages": l.entries, "cursor": cursorAt(int64(next))},
		"messages[].threadId", "messages[].remoteCode", "messages[].body", "messages[].bodyPart")
	for _, member := range []string{"members", "mentions", "advice"} {
		if slices.ContainsFunc(l.entries, func(entry object) bool { return entry[member] != nil }) {
			r.untrusted = append(r.untrusted, "messages[]."+member)
		}
	}
	return r
}

func (c *call) hasStatus(state string) bool {
	return !c.args.has("status") || statusOf(state) == c.args.text("status")
}

// outboxPage fills the page with entries first, and then adds the bodies that still fit.
func (c *call) outboxPage(ctx context.Context) (r result, found bool, err error) {
	position, err := c.position()
	if err != nil {
		return r, false, err
	}
	page, last := c.newList(defaultPage), mailbox.Position(0)
	var bodies [][]byte
	q := mailbox.Query{Filter: c.confineFilter(mailbox.Filter{Folder: mailbox.All, Sent: true}), Cursor: mailbox.Position(position)}
	err = c.session.Mailbox().Search(ctx, q, func(m mailbox.Message) error {
		_, isPost := room.ParsePost(m.Type, m.ThreadID)
		if !isPost && !c.hasStatus(m.State) {
			return nil
		}
		out, err := c.endpoint.ViewOutgoing(ctx, m.MessageID)
		if err == nil {
			out, err = c.sender.Post(ctx, out)
		}
		if err != nil || isPost && (out.MessageID != m.MessageID || !c.hasStatus(out.State)) { // a post is listed once
			return err
		}
		out = c.concealUnapproved(out)
		entry := c.describeOutgoing(ctx, out)
		body := c.describeBody(entry, out.Body)
		if !page.add(entry) {
			return errPageFull
		}
		bodies, last = append(bodies, body), m.Position
		return nil
	})
	for i, entry := range page.entries {
		page.attach(entry, bodies[i])
	}
	if errors.Is(err, errPageFull) {
		return outboxResult(page, last), true, nil
	}
	return outboxResult(page, 0), len(page.entries) > 0, err
}

func (c *call) retry(ctx context.Context) (result, error) {
	if !c.args.has("messageId") {
		relayed, err := c.endpoint.RetryDue(ctx)
		return newResult(object{"relayed": relayed}), err
	}
	out, err := c.entry(ctx)
	if err != nil {
		return result{}, err
	}
	if out.State == core.StatePendingApproval {
		return result{}, apperr.SetHint(fault.New(fault.NotPermitted, "message %s waits for the owner's approval", out.MessageID),
			"tell the owner; the message is sent when the owner approves it")
	}
	if slices.ContainsFunc(room.Messages(out), func(m core.Outgoing) bool { return m.State == core.StateExpired }) {
		if err := c.awaitPolicy(ctx); err != nil {
			return result{}, err
		}
	}
	if out, err = c.sender.Retry(ctx, out); err != nil {
		return c.outgoingResult(c.lifetime, c.concealUnapproved(out)), c.sendError(ctx, err)
	}
	return c.outgoingResult(c.lifetime, c.concealUnapproved(out)), nil
}

func (c *call) abandon(ctx context.Context) (result, error) {
	out, err := c.entry(ctx)
	if err != nil {
		return result{}, err
	}
	out, err = c.sender.Abandon(ctx, out, true)
	return c.outgoingResult(c.lifetime, c.concealUnapproved(out)), err
}
