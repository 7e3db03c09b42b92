package mcp

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/ask"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// defaultAskSeconds leaves time for the first attempt within a client's limit of a minute.
const defaultAskSeconds = 45

const askName = "ace_ask"

func askTool() tool {
	return tool{
		name:  askName,
		about: "Ask a contact a question and return its answer, usually acked. Follow next, if present, and do not ask again.",
		parameters: []parameter{
			required(text("to", maxTarget, "").see("As in %s.", aceSend)),
			required(text("text", wire.MaxPlaintextBytes, "The question.")),
			text("threadId", maxName, "Only for a follow-up."),
			text("idempotencyKey", maxName, "").see("As in %s.", aceSend),
			integer("validForSeconds", 1, core.MaxLifetime, "").see("As in %s.", aceSend),
			integer("waitSeconds", 0, 55, "Default 45."),
		},
		actions: []action{{name: "ask", scope: token.Send, run: (*call).ask}},
	}
}

func (c *call) ask(ctx context.Context) (r result, err error) {
	if err := c.prepareSend(ctx, c.args.text("to")); err != nil {
		return r, err
	}
	out, err := c.enqueue(ctx, send.Request{Question: true, Body: profile.TextBody(c.args.text("text"))})
	if err != nil {
		return r, err
	}
	wakesNobody := ask.WakesNobody(ctx, c.session, out)
	c.messageID, c.args = out.MessageID, arguments{c.args.Without("text")}
	q, err := ask.Track(ctx, c.session, c.sender.FirstAttempt(ctx, withoutBody(out)))
	if err != nil {
		return r, err
	}
	q.Sees = func(m mailbox.Message) bool { return c.sees(c.lifetime, m) }
	defer q.Reserve(c.lifetime)()
	if !c.args.has("waitSeconds") {
		c.args = arguments{c.args.With("waitSeconds", wire.NewInt(defaultAskSeconds))}
	}
	var answer mailbox.Message
	var found bool
	r, err = c.await(c.lifetime, func(ctx context.Context) (_ result, done bool, err error) {
		answer, found, err = q.Check(ctx)
		out = withoutBody(q.Copies[0])
		if q.Copies[0] = out; !q.IsOpen() {
			err = nil // the result has the state, as that of ace_send does
		}
		return c.outgoingResult(ctx, out), found || out.State == core.StatePendingApproval || !q.IsOpen(), err
	})
	if err != nil {
		return r, err
	}
	r.untrusted = append(r.untrusted, "answer.threadId", "answer.body", "answer.bodyPart")
	if !found {
		if wakesNobody {
			r.members["mentionWarning"] = ask.MentionAdvice
		}
		r.members["answer"], r.members["next"] = nil, c.withoutAnswer(out, q.IsOpen())
		addMeanwhile(r, q.Meanwhile)
		return r, nil
	}
	if err := c.lifetime.Err(); err != nil { // the caller would not get the answer
		return r, err
	}
	if answer.Handled = answer.Handled || c.acceptAnswer(q, answer); !answer.Handled && !c.options.PublicURL.IsZero() {
		r.members["next"] = "Ack the answer with ace_inbox, or it will be offered again."
	}
	page := c.newList(1)
	page.spend(r.members)
	page.addWithBody(c.describeMessage(c.lifetime, answer))
	r.members["answer"] = page.entries[0]
	return r, nil
}

// addMeanwhile tells the asker of the messages that may be meant as its answer.
func addMeanwhile(r result, messages []mailbox.Message) {
	var ids []string
	for _, m := range messages {
		ids = append(ids, m.MessageID)
	}
	if len(ids) > 0 {
		r.members["meanwhile"] = ids
		r.members["next"] = fmt.Sprint("The other side has written meanwhile without replying to the question, and may have answered it that way. ",
			"Give ace_inbox each ID in meanwhile as messageId. Otherwise: ", r.members["next"])
	}
}

// acceptAnswer marks an answer as handled if the caller will get it, and reports whether it did.
// A proxy can take a response that its client never gets, so only an ack counts there.
func (c *call) acceptAnswer(q *ask.Question, answer mailbox.Message) (handled bool) {
	if !c.options.PublicURL.IsZero() {
		return false
	}
	httpCallerOf(c.lifetime).handOver(func() bool {
		handled, _ = q.Accept(c.lifetime, answer) // the result has the answer and its mark
		return handled
	}, func() {
		if err := q.Return(c.lifetime, answer); err != nil {
			c.app.Warn("the answer %s has not reached its agent; run ace unack %[1]s: %v", answer.MessageID, err)
		}
	})
	return handled
}

// withoutAnswer tells the caller what to do about a question that has no answer.
func (c *call) withoutAnswer(out core.Outgoing, open bool) string {
	if !open && send.IsOverdue(out, c.session.Now()) {
		return "The approval is overdue, but your owner can still approve the question; tell your owner. An answer would arrive in ace_inbox."
	}
	if !open {
		return "The question is " + out.State + ", so do not wait for an answer."
	}
	next := "The answer will arrive in ace_inbox. To wait for it, give ace_inbox this threadId and waitSeconds."
	if room.IsWhole(out) { // each answer has a thread of its own
		next = "Answers will arrive in ace_inbox. To wait for one, give ace_inbox waitSeconds."
	}
	if c.channel != nil {
		next = "You will be woken when the answer arrives. " + next
	}
	if out.State == core.StatePendingApproval {
		return "The question waits for your owner's approval; tell your owner. " + next
	}
	return next
}
