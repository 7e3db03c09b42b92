package send

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// address moves the name of an agent from r.To to the thread ID, which carries it to the peer.
func (s *Sender) address(r *Request) error {
	id, agent := peers.SplitRecipient(r.To)
	if agent == "" {
		return nil
	}
	r.To, r.agent = id, agent
	switch thread, _ := threadid.Parse(r.ThreadID); {
	case r.Answers.MessageID != "": // the peer routes a reply by the thread that it answers
	case r.ThreadID != "" && !r.opened:
		if thread.Agent != agent && !s.isOwn(id) {
			return apperr.SetHint(apperr.Usagef("+%s opens a thread of its own, so it cannot be combined with another thread", agent), "omit the thread, or omit +%s", agent)
		}
	case r.Question:
		r.ThreadID, r.opened = threadid.NewQuestion(agent), true
	default:
		r.ThreadID, r.opened = threadid.NewAddressed(agent), true
	}
	return nil
}

// isOwn reports whether a message to an ACE ID is for one of this identity's agents.
func (s *Sender) isOwn(to string) bool { return to == s.Endpoint().ACEID() }

// BypassedOutbox reports whether a message was stored directly for an own agent. It needs no
// attempt, and no receipt will come.
func (s *Sender) BypassedOutbox(out core.Outgoing) bool { return s.isOwn(out.To) && out.HeldAt == 0 }

// deliverOwn gives a message to an agent of this identity. It enters the outbox only if it
// needs approval.
func (s *Sender) deliverOwn(ctx context.Context, r Request, known config.Vocabulary) (core.Outgoing, error) {
	switch message, ok := known.MessageType(r.Type); {
	case r.File != nil:
		return core.Outgoing{}, apperr.SetHint(apperr.Usagef("a file cannot go to one of your own agents"), "write its path in a message instead")
	case !ok || isCoreType(r.Type) || app.NeedsThread(r.Type):
		return core.Outgoing{}, apperr.Usagef("a message of type %s needs another identity as its recipient", config.ShortType(r.Type))
	case len(r.Body.Canonical()) > wire.MaxPlaintextBytes:
		return core.Outgoing{}, fault.New(fault.InvalidBody, "the body has more than %d bytes", wire.MaxPlaintextBytes)
	default:
		if err := message.Schema.Match(r.Body); err != nil {
			return core.Outgoing{}, err
		}
	}
	from := s.Agent(ctx)
	m := feature.Message{ID: from.OwnMessageID(r.RequestID), Peer: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: r.Body}
	sender, _ := s.Sender() // the session does not open with an invalid one
	m.Sender = string(sender)
	if r.ValidFor != 0 {
		m.ValidUntil = s.Now() + int64(r.ValidFor/time.Second)
	}

	var held bool
	err := s.Endpoint().FeatureHost().Update(ctx, func(tx *feature.Tx) (err error) {
		if _, held, err = tx.Store.Outbox(m.ID); err != nil || held {
			return err
		}
		if repeated, err := tx.Store.HasMessage(m.Peer, m.ID); err != nil || repeated {
			return err
		}
		held, err = s.Agents().Deliver(tx, from, r.agent, m)
		return err
	})
	if errors.Is(err, fault.UnknownPeer) {
		err = apperr.SetHint(err, "address an agent as +NAME; ace agent list shows the names")
	}
	if err != nil {
		return core.Outgoing{}, err
	}
	describe := s.ownMessage
	if held {
		describe = s.Current
	}
	out, err := describe(context.WithoutCancel(ctx), m.ID)
	review, _ := s.Review(context.WithoutCancel(ctx), out) // the sender repeats what it wrote, which the owner may have edited
	if err == nil && (out.Type != r.Type || !out.Body.Equal(r.Body) && !review.Original.Equal(r.Body)) {
		return core.Outgoing{}, fault.Wrap(fault.InvalidArgument,
			fmt.Errorf("the request ID %.80q was already used for message %s, which has %w", r.RequestID, m.ID, delivery.ErrOtherContent))
	}
	out.RequestID = r.RequestID
	return out, err
}

// ownMessage describes a message between own agents as if it were in the outbox.
func (s *Sender) ownMessage(ctx context.Context, messageID string) (core.Outgoing, error) {
	m, err := s.Mailbox().ReadReceived(ctx, messageID, s.Endpoint().ACEID())
	if err != nil {
		return core.Outgoing{}, err
	}

	out := core.Outgoing{
		MessageID:  m.MessageID,
		To:         m.Peer.ID,
		Type:       m.Type,
		ThreadID:   m.ThreadID,
		InReplyTo:  m.InReplyTo,
		Body:       m.Body,
		State:      core.StateDelivered,
		QueuedAt:   m.SentAt,
		SettledAt:  m.At,
		WrittenAt:  m.WrittenAt,
		ValidUntil: m.ValidUntil,
		Enforced:   m.ValidUntil != 0,
	}
	return s.AsShown(ctx, out), nil
}

// AsShown returns a message with the state that its sender is told. A stored message for an own
// agent counts as queued while that agent has no way to read it.
func (s *Sender) AsShown(ctx context.Context, out core.Outgoing) core.Outgoing {
	if out.State != core.StateDelivered || !s.isOwn(out.To) {
		return out
	}

	mail := agents.Mail{Peer: out.To, MessageID: out.MessageID}
	if _, state := s.Agents().StateOf(context.WithoutCancel(ctx), mail); state == agents.Confined {
		out.State = core.StateQueued
		out.SettledAt = 0
	}
	return out
}
