package send

import (
	"cmp"
	"context"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// Request is a message to send.
type Request struct {
	To        string // an ACE ID, or a result of [peers.Service.ResolveRecipient]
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
	// Awaited means that the caller will wait for the message to arrive. Question implies it.
	Awaited bool
	// Expire, if not 0, stops the retries this long after the message is queued.
	Expire time.Duration
	// ValidFor, if not 0, sets a deadline that also holds at the recipient.
	ValidFor time.Duration
	// File, if not nil, is sent instead of Type and Body; see [files.Service.Stage].
	File *core.StagedFile
	// Question opens a thread for the answer; see package ask. ThreadID is then that of the
	// question that it follows, or that of its trade or task.
	Question bool
	// Answers is the message that this one replies to. It selects the thread, unless
	// ThreadID is set.
	Answers Answered
	// Private sends a reply to a post only to its author, and not to the room.
	Private bool

	agent  string // the name that To had; see Sender.address
	opened bool   // Complete generated ThreadID
}

// Answered identifies the message that a reply answers. The zero value means none.
type Answered struct{ MessageID, ThreadID string }

// Complete expands a short type name and checks the type and the thread. It needs
// no keys, so a front end can call it before it asks for a passphrase. The identity
// is nil if it is not known yet.
func (r *Request) Complete(id *app.Identity, known config.Vocabulary) error {
	if r.File != nil {
		r.Type, r.Body = file.ID, r.File.Info.Body()
	}
	r.Type = cmp.Or(r.Type, config.ProfileText)
	r.Type, _ = app.MessageType("", r.Type, known) // checkType reports an unknown type
	if err := r.checkType(id, known); err != nil {
		return err
	}
	if err := r.checkExpire(); err != nil {
		return err
	}
	if err := r.checkValidFor(known); err != nil {
		return err
	}
	return r.checkThread()
}

// Send queues a message durably under the owner's policy and tries once to relay
// it. A failed attempt is a warning: the message stays queued. Send also runs the
// upkeep that is due. The result for a room stands for the whole post; see package room.
func (s *Sender) Send(ctx context.Context, r Request) (core.Outgoing, error) {
	g, item := s.groupOfOne((*core.Endpoint).SendFiles), &groupItem{request: r}
	if !r.QueueOnly {
		defer g.maintain(ctx)()
	}
	g.send(ctx, []*groupItem{item})
	g.attempts.Wait()
	if item.Err == nil && item.Outgoing.State == core.StateQueued && r.QueueOnly { // an attempt reports its own failure
		if d, err := s.Endpoint().Access(ctx, item.Outgoing.To, access.Attempt); err == nil && d.Reason == access.Blocked {
			s.app.Warn("the message stays queued; %s", s.peers.Advice(ctx, d))
		}
	}
	return item.Outgoing, item.Err
}
