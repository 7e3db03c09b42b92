package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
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

	opened bool // Complete generated ThreadID
}

// Complete expands a short type name and checks the type and the thread. It needs
// no keys, so a front end can call it before it asks for a passphrase. The identity
// is nil if it is not known yet.
func (r *SendRequest) Complete(id *identity, known vocabulary) error {
	r.Type = cmp.Or(r.Type, profileText)
	if err := r.checkType(id, known); err != nil {
		return err
	}
	if msg, ok := known.messageType(r.Type); ok {
		r.Type = msg.Type
	}
	return r.checkThread()
}

// sendNow queues a message durably under the owner's policy and tries once to relay
// it. A failed attempt is a warning: the message stays queued.
func (s *session) sendNow(ctx context.Context, r SendRequest) (core.Outgoing, error) {
	defer s.hold()()
	known, err := s.Identity().settings.vocabulary()
	if err != nil {
		return core.Outgoing{}, err
	}
	if err := r.Complete(s.Identity(), known); err != nil {
		return core.Outgoing{}, err
	}
	out, err := s.enqueue(ctx, r)
	if err != nil {
		return out, s.policyError(ctx, err, s.policy.Load().origin)
	}
	if s.blocks(ctx, r.To) {
		s.app.warn("you have blocked the peer, so that nothing goes out to it: ace contact unblock lifts that")
	}
	if r.QueueOnly {
		return out, nil
	}
	return s.FirstAttempt(ctx, out), nil
}

// enqueue queues the message. One that the policy denies does not even ask for
// contact, and one that was queued with the same --request-id is completed as it
// was then.
func (s *session) enqueue(ctx context.Context, r SendRequest) (core.Outgoing, error) {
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

// enqueueAgain reports whether a message has the --request-id, and returns it if this
// one says the same.
func (s *session) enqueueAgain(ctx context.Context, r SendRequest) (out core.Outgoing, again bool, err error) {
	if out, again, err = s.Endpoint().Requested(ctx, r.To, r.RequestID); err != nil || !again {
		return out, false, err
	}
	body := r.repeats(out, r.Body)
	out, err = s.Endpoint().Enqueue(ctx, r.message(body))
	return out, true, err
}

func (r *SendRequest) message(body wire.Value) core.OutMessage {
	return core.OutMessage{To: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: body, RequestID: r.RequestID}
}

// readyToSend asks the policy, and for contact, and returns the body of the message.
func (s *session) readyToSend(ctx context.Context, r SendRequest) (wire.Value, error) {
	if err := s.Endpoint().CheckPolicy(ctx, s.policy.Load().rules); err != nil {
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
	return body, s.confirmExpired(ctx, core.OutMessage{To: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: body})
}

// connectFirst makes sure that the peer has given a permit.
func (s *session) connectFirst(ctx context.Context, r SendRequest) error {
	contact, ok, err := s.permitted(ctx, r.To)
	if err != nil || ok && contact.State != "" { // the receipts of a stranger are dropped
		return err
	}
	known, err := s.Identity().settings.vocabulary()
	if err != nil {
		return err
	}
	wanted := r.Type
	if msg, ok := known.messageType(wanted); ok {
		wanted = msg.Profile
	}
	if _, err := s.askForContact(ctx, ConnectRequest{Peer: r.To, Profile: wanted}); err != nil {
		return err
	}
	s.app.say("asked for contact; waiting for the answer")
	_, err = s.awaitPermit(ctx, r.To, statePending, stateAdmitted)
	if errors.Is(err, errDeadline) {
		return hintf(err, "nothing was queued; the request waits at the peer, so run the same command again later")
	}
	return err
}
