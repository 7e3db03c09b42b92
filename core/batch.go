package core

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/profile"
)

// Enqueued is the result for one message of [Endpoint.EnqueueAll]: its outbox entry,
// or the error that [Endpoint.Enqueue] would have returned.
type Enqueued struct {
	Outgoing Outgoing
	Err      error
}

// EnqueueAll is [Endpoint.Enqueue] for several messages, with one commit. It returns
// one result per message, in order, after the commit. A refused message does not affect
// the others. Other writers wait during the call, so pass a few hundred messages at most.
func (e *Endpoint) EnqueueAll(ctx context.Context, messages []OutMessage) []Enqueued {
	results := make([]Enqueued, len(messages))
	now, err := e.now()
	if err != nil {
		for i := range results {
			results[i].Err = err
		}
		return results
	}
	list := make([]delivery.Message, len(messages))
	for i, m := range messages {
		list[i] = delivery.Message{
			To: m.To, Type: cmp.Or(m.Type, profile.TextType), ThreadID: m.ThreadID, Body: m.Body, RequestID: m.RequestID, Lifetime: m.Lifetime,
		}
		if m.File != nil {
			list[i].File = m.File.staged
		}
	}
	for i, q := range e.node.EnqueueAll(ctx, list, now) {
		if results[i].Err = q.Err; q.Err == nil {
			// The message is stored, so cancellation must not hide it.
			results[i].Outgoing, results[i].Err = e.viewOutgoing(context.WithoutCancel(ctx), q.Entry)
		}
	}
	return results
}
