package app

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

// SendRequest is a message to send.
type SendRequest struct {
	To        string // an ACE ID; see [Session.ResolveOther]
	Type      string // full or short message type; "" selects text
	ThreadID  string // an rfq without one opens a new thread
	RequestID string // idempotency key: the same key never queues a second message
	Body      wire.Value
	// ExactBody sends Body unchanged. Otherwise a commerce message gets the
	// reference to the message that it answers.
	ExactBody bool
	// Connect first asks for contact, if necessary, and waits for the answer.
	Connect bool
	// QueueOnly skips the first attempt.
	QueueOnly bool
	// Expire, if not 0, stops the retries this long after the message is queued.
	Expire time.Duration

	opened bool // Complete generated ThreadID
}

// Complete expands a short type name and checks the type and the thread. It needs
// no keys, so a front end can call it before it asks for a passphrase. The identity
// is nil if it is not known yet.
func (r *SendRequest) Complete(id *Identity, known config.Vocabulary) error {
	r.Type = cmp.Or(r.Type, config.ProfileText)
	r.Type, _ = MessageType("", r.Type, known) // checkType reports an unknown type
	if err := r.checkType(id, known); err != nil {
		return err
	}
	return cmp.Or(r.checkExpire(), r.checkThread())
}

// Send queues a message durably under the owner's policy and tries once to relay
// it. A failed attempt is a warning: the message stays queued.
func (s *Session) Send(ctx context.Context, r SendRequest) (core.Outgoing, error) {
	defer s.hold()()
	known, err := s.Identity().Settings.Vocabulary()
	if err != nil {
		return core.Outgoing{}, err
	}
	if err := r.Complete(s.Identity(), known); err != nil {
		return core.Outgoing{}, err
	}
	out, err := s.enqueue(ctx, r)
	if err != nil {
		return out, s.policyError(ctx, threadError(err, r), s.Policy.Load().Origin)
	}
	if s.Blocks(ctx, r.To) {
		s.app.Warn("you have blocked this peer, so the message stays queued; to undo that: ace contact unblock %s", r.To)
	}
	if r.QueueOnly {
		return out, nil
	}
	defer s.checkKeys(ctx)()
	return s.FirstAttempt(ctx, out), nil
}

// enqueue queues the message. A message that the policy denies causes no contact
// request. A repeated request ID returns the earlier message.
func (s *Session) enqueue(ctx context.Context, r SendRequest) (core.Outgoing, error) {
	if out, again, err := s.enqueueAgain(ctx, r); err != nil || again {
		return out, err
	}
	ready, err := s.readyToSend(ctx, r)
	if err != nil {
		return core.Outgoing{}, err
	}
	out, err := s.Endpoint().Enqueue(ctx, r.message(ready))
	if errors.Is(err, fault.InvalidArgument) { // another process may have been first
		if out, again, err := s.enqueueAgain(ctx, r); again {
			return out, err
		}
	}
	return out, err
}

// enqueueAgain reports whether the request ID was used before. It returns the
// earlier message, or an error if the content differs.
func (s *Session) enqueueAgain(ctx context.Context, r SendRequest) (out core.Outgoing, again bool, err error) {
	if out, again, err = s.Endpoint().Requested(ctx, r.To, r.RequestID); err != nil || !again {
		return out, false, err
	}
	body := r.repeats(out, r.Body)
	out, err = s.Endpoint().Enqueue(ctx, r.message(body))
	return out, true, err
}

func (r *SendRequest) message(body wire.Value) core.OutMessage {
	return core.OutMessage{To: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: body, RequestID: r.RequestID, Lifetime: int64(r.Expire / time.Second)}
}

// readyToSend checks the policy, requests contact if asked to, and returns the final
// body.
func (s *Session) readyToSend(ctx context.Context, r SendRequest) (wire.Value, error) {
	if err := s.Endpoint().CheckPolicy(ctx, s.Policy.Load().rules); err != nil {
		return r.Body, err
	}
	if err := s.Endpoint().MaySend(ctx, r.To, r.Type); err != nil {
		return r.Body, err
	}
	if r.Connect {
		if err := s.connectFirst(ctx, r); err != nil {
			return r.Body, err
		}
	}
	body, err := s.refer(ctx, r)
	if err != nil {
		return r.Body, err
	}
	s.app.warnOfAmounts(r.Type, body)
	return body, s.ConfirmExpired(ctx, core.OutMessage{To: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: body})
}

// connectFirst makes sure that the peer has given a permit.
func (s *Session) connectFirst(ctx context.Context, r SendRequest) error {
	contact, ok, err := s.Permitted(ctx, r.To)
	if err != nil || ok && contact.State != "" { // the receipts of a stranger are dropped
		return err
	}
	known, err := s.Identity().Settings.Vocabulary()
	if err != nil {
		return err
	}
	wanted := r.Type
	if msg, ok := known.MessageType(wanted); ok {
		wanted = msg.Profile
	}
	if _, err := s.Connect(ctx, ConnectRequest{Peer: r.To, Profile: wanted}); err != nil {
		return err
	}
	s.app.Say("contact requested; waiting for the peer to accept")
	_, err = s.AwaitPermit(ctx, r.To, view.StatePending, view.StateAdmitted)
	if errors.Is(err, apperr.ErrDeadline) {
		return apperr.Hintf(err, "nothing was queued, because the peer has not accepted your contact request yet; run the same command again later")
	}
	return err
}
