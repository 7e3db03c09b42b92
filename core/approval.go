package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// CheckPolicy checks that every peer named in p is known locally. A rule that
// names an unknown peer cannot be applied.
//
// Codes: invalid_argument with a [*policy.UnknownPeer], storage_failed.
func (e *Endpoint) CheckPolicy(ctx context.Context, p policy.Policy) error {
	return e.node.CheckPolicy(ctx, p)
}

// MaySend returns the error that [Endpoint.Enqueue] would return if the policy
// denies sending messageType to the peer. An empty messageType means ace:text:1.
//
// Codes: not_permitted with a [*policy.Denied], invalid_argument.
func (e *Endpoint) MaySend(ctx context.Context, to, messageType string) error {
	if messageType == "" {
		messageType = profile.TextType
	}
	now, err := e.now()
	if err != nil {
		return err
	}
	return e.node.MaySend(ctx, to, messageType, now)
}

// Requested returns the outbox entry that was enqueued for the peer with the
// idempotency key requestID, and reports whether it exists.
func (e *Endpoint) Requested(ctx context.Context, to, requestID string) (out Outgoing, ok bool, err error) {
	var entry store.OutboxEntry
	err = e.store.View(ctx, func(tx *store.Tx) error {
		entry, ok, err = tx.OutboxByRequest(to, requestID)
		return err
	})
	if err != nil || !ok {
		return Outgoing{}, false, err
	}
	out, err = e.viewOutgoing(ctx, entry)
	return out, err == nil, err
}

// Approve queues a message that is awaiting approval, after the messages already
// queued for its peer. It applies the checks of [Endpoint.Enqueue] at the
// current time. If they fail, the message keeps waiting.
//
// Codes: invalid_argument if the message is not awaiting approval;
// identity_unavailable or a transient code if it appears expired but the home
// relay has not confirmed the local clock; and those of Enqueue.
func (e *Endpoint) Approve(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	if err := e.expireIfOverdue(ctx, messageID, now); err != nil {
		return Outgoing{}, err
	}
	return e.decide(ctx, messageID, e.node.Approve)
}

// Deny rejects a message that is awaiting approval. The message is never sent.
//
// Code: invalid_argument if the message is not awaiting approval.
func (e *Endpoint) Deny(ctx context.Context, messageID string) (Outgoing, error) {
	return e.decide(ctx, messageID, e.node.Deny)
}

func (e *Endpoint) decide(ctx context.Context, messageID string, decide func(context.Context, string, int64) (store.OutboxEntry, error)) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	entry, err := decide(ctx, messageID, now)
	if err != nil {
		return Outgoing{}, err
	}
	return e.viewOutgoing(ctx, entry)
}

// AbandonAsAgent is [Endpoint.Abandon] for a caller that may not decide for the owner.
// A message awaiting approval is rejected with the reason withdrawn_by_agent.
//
// Code: invalid_argument for an unknown message.
func (e *Endpoint) AbandonAsAgent(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	entry, err := e.node.AbandonAsAgent(ctx, messageID, now)
	if err != nil {
		return Outgoing{}, err
	}
	return e.viewOutgoing(ctx, entry)
}
