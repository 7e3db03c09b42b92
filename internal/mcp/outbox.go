package mcp

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/mailbox"
	"github.com/ace-toolkit/ace/internal/view"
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

func describeOutgoing(o core.Outgoing) object {
	return object{
		"messageId": o.MessageID, "to": o.To, "name": view.OrNull(o.PeerName), "type": o.Type, "threadId": view.OrNull(o.ThreadID),
		"status": statusOf(o.State), "state": o.State, "attempts": o.Attempts, "queuedAt": o.QueuedAt, "nextAttemptAt": view.TimeOrNull(o.NextAttemptAt),
		"reason": view.OrNull(o.Reason), "lastError": view.OrNull(o.LastError), "remoteCode": view.OrNull(o.RemoteCode),
	}
}

func (c *call) outgoingResult(o core.Outgoing, err error) (result, error) {
	c.messageID = o.MessageID
	return newResult(describeOutgoing(o), "threadId", "remoteCode"), err
}

func (c *call) send(ctx context.Context) (r result, err error) {
	if c.peer, err = c.session.ResolveOther(ctx, c.args.text("to")); err != nil {
		return r, err
	}
	if err := c.session.AwaitPolicy(ctx); err != nil {
		return r, c.sendError(ctx, err)
	}
	out, err := c.session.Send(ctx, app.SendRequest{
		To: c.peer, Type: c.args.text("type"), ThreadID: c.args.text("threadId"), RequestID: c.args.text("idempotencyKey"), Body: c.args.value("body"),
		// Send's own attempt also asks the home relay about the keys. The server is
		// already connected to that relay, and should not add a request to each message.
		QueueOnly: true,
	})
	if err != nil {
		return c.outgoingResult(out, c.sendError(ctx, err))
	}
	return c.outgoingResult(c.session.FirstAttempt(ctx, out), nil)
}

// sendError gives a failed send a next step that the agent can take. The hints of
// package app address the owner, and would tell the agent how to change the policy.
func (c *call) sendError(ctx context.Context, err error) error {
	_, denied := errors.AsType[*policy.Denied](err)
	switch {
	case errors.Is(err, app.ErrPolicyNotApplied): // the cause quotes the owner's files
		return apperr.Hintf(fault.New(fault.NotPermitted, "sending is paused because the owner's configuration is invalid"),
			"nothing was queued; ask the owner to run ace config check")
	case denied:
		return apperr.Hintf(err, "tell the owner; do not look for another way to deliver the message")
	case errors.Is(err, fault.InvalidBody):
		return apperr.WithHint(err, "call ace_identity with this type to get the schema of its body")
	case errors.Is(err, fault.UnsupportedSchema):
		return apperr.Hintf(err, "use a type that both sides have: ace_identity lists yours, and the action lookup of ace_network lists the peer's profiles")
	case errors.Is(err, task.StaleVersion), errors.Is(err, task.BadReference), errors.Is(err, task.WrongRole), errors.Is(err, task.TransitionNotAllowed): // trades have the same codes
		return apperr.Hintf(err, "call ace_threads with the threadId to see what can come next, and read the thread's newest message with ace_inbox")
	case errors.Is(err, fault.ThreadBusy):
		return apperr.Hintf(err, "wait until ace_threads shows no pendingMessageId for this thread")
	case errors.Is(err, fault.NotPermitted), errors.Is(err, fault.UnknownPeer):
		switch contact, permitted, failed := c.session.Permitted(ctx, c.peer); {
		case failed != nil || permitted:
		case contact.State == "":
			return apperr.Hintf(err, "ask for contact with the action connect of ace_network, and wait until the action peers shows admitted")
		case contact.State == view.StatePending:
			return apperr.Hintf(err, "the peer has not answered yet; wait until the action peers of ace_network shows admitted")
		}
	}
	return err
}

// entry returns the outbox entry that the argument messageId names.
func (c *call) entry(ctx context.Context) (core.Outgoing, error) {
	out, err := c.session.Outgoing(ctx, c.args.text("messageId"))
	if errors.Is(err, fault.InvalidArgument) {
		err = apperr.Hintf(err, "use a messageId from ace_send or from the action list")
	}
	c.peer = out.To
	return out, err
}

func (c *call) outbox(ctx context.Context) (result, error) {
	entries, next, err := c.outboxPage(ctx)
	messages := []object{}
	for _, out := range entries {
		messages = append(messages, describeOutgoing(out))
	}
	return newResult(object{"messages": messages, "cursor": cursorAt(int64(next))}, "messages[].threadId", "messages[].remoteCode"), err
}

func (c *call) hasStatus(state string) bool {
	return !c.args.has("status") || statusOf(state) == c.args.text("status")
}

var errPageFull = errors.New("the page is full")

func (c *call) outboxPage(ctx context.Context) (entries []core.Outgoing, next mailbox.Position, err error) {
	if c.args.has("messageId") {
		out, err := c.entry(ctx)
		if err != nil || !c.hasStatus(out.State) {
			return nil, 0, err
		}
		return []core.Outgoing{out}, 0, nil
	}
	position, err := c.position()
	if err != nil {
		return nil, 0, err
	}
	q := mailbox.Query{Filter: mailbox.Filter{Folder: mailbox.All, Sent: true}, Cursor: mailbox.Position(position)}
	err = c.session.Search(ctx, q, func(m mailbox.Message) error {
		switch {
		case !c.hasStatus(m.State):
			return nil
		case len(entries) == c.args.integer("limit", defaultPage):
			return errPageFull
		}
		out, err := c.endpoint.ViewOutgoing(ctx, m.MessageID)
		entries, next = append(entries, out), m.Position
		return err
	})
	if errors.Is(err, errPageFull) {
		return entries, next, nil
	}
	return entries, 0, err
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
		return result{}, apperr.Hintf(fault.New(fault.NotPermitted, "message %s waits for the owner's approval", out.MessageID),
			"tell the owner; the message is sent when the owner approves it")
	}
	return c.outgoingResult(c.session.Retry(ctx, out))
}

func (c *call) abandon(ctx context.Context) (result, error) {
	out, err := c.entry(ctx)
	if err != nil {
		return result{}, err
	}
	return c.outgoingResult(c.endpoint.AbandonAsAgent(ctx, out.MessageID))
}
