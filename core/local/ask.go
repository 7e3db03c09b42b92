package local

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/ask"
	"github.com/ace-toolkit/ace/internal/app/send"
)

// Ask queues m as a question and calls [Endpoint.AwaitAnswer]. Unless it is part of a
// trade or a task, the question gets a new thread, and m.ThreadID may name that of an earlier
// question that it follows. Repeating m.RequestID waits for the first question's answer.
// question has an ID once it is queued, even if err is not nil.
//
// Codes: those of [core.Endpoint.Enqueue] and [Endpoint.AwaitAnswer].
func (e *Endpoint) Ask(ctx context.Context, m core.OutMessage) (question core.Outgoing, answer core.Message, err error) {
	question, err = send.New(e.session).Send(ctx, send.Request{
		Question: true, ExactBody: true, To: m.To, Type: m.Type, ThreadID: m.ThreadID, Body: m.Body,
		RequestID: m.RequestID, Expire: time.Duration(m.Lifetime) * time.Second, File: m.File,
		ValidFor: time.Duration(m.ValidFor) * time.Second,
	})
	if err == nil {
		answer, err = e.AwaitAnswer(ctx, question)
	}
	return question, answer, err
}

// AwaitAnswer waits for the first reply to an outgoing message, and marks it as handled
// unless it is a file. It retries the message, and receives unless another receiver is
// running. If ctx ends first, it returns the cause, and a later answer stays unhandled.
//
// Codes: delivery_rejected, expired, or not_permitted if the owner denies the message.
func (e *Endpoint) AwaitAnswer(ctx context.Context, question core.Outgoing) (core.Message, error) {
	q, err := ask.Track(ctx, e.session, question)
	if err != nil {
		return core.Message{}, err
	}
	defer q.Reserve(ctx)()
	answer, err := q.Wait(ctx)
	if err != nil {
		return core.Message{}, err
	}
	answer.Handled, err = q.Accept(ctx, answer)
	return answer.Received(), err
}
