// Package ask finds and awaits the answers to an outgoing message. To queue a question, set
// [send.Request.Question]; then pass the result to [Track].
package ask

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Question is an outgoing message whose answers are awaited. It is not safe for
// concurrent use.
type Question struct {
	// Copies has the outbox entry for each recipient, as of the last check. A room is one
	// recipient.
	Copies []core.Outgoing
	// Sees, if not nil, reports whether the asker may read a message. Another one is no answer.
	Sees func(mailbox.Message) bool
	// Meanwhile has the first messages since the question that are no answer, but may be meant as
	// one. They have no body.
	Meanwhile []mailbox.Message
	// OnMeanwhile, if not nil, is called by Wait with each of them while there is no answer.
	OnMeanwhile func(mailbox.Message)

	session   *app.Session
	sender    *send.Sender
	position  mailbox.Position // of the newest message that was considered
	byProgram bool             // a token, an agent or a handler has asked
}

// Track returns the question that consists of one or more copies, one for each recipient.
//
// Code: invalid_argument if a copy is not in the mailbox.
func Track(ctx context.Context, s *app.Session, copies ...core.Outgoing) (*Question, error) {
	q := &Question{Copies: slices.Clone(copies), session: s, sender: send.New(s), position: mailbox.Newest}
	for _, c := range copies {
		own := mailbox.Filter{Peer: c.To, Sent: c.To != s.ACEID()}
		if room.IsWhole(c) {
			own.Peer = ""
		}
		// The question is queued, so a deadline must not hide it.
		m, err := s.Mailbox().Find(context.WithoutCancel(ctx), c.MessageID, own)
		if err != nil {
			return nil, err
		}
		q.position, q.byProgram = min(q.position, m.Position), m.Writer.Program
	}
	return q, nil
}

// isAnswer reports whether a message that arrived after the question answers it.
func (q *Question) isAnswer(m mailbox.Message) bool {
	return slices.ContainsFunc(q.messages(), func(c core.Outgoing) bool {
		// A post is answered in its room, or privately in the thread of a reply.
		// The answer of an own agent to a post arrives in that thread too.
		return (c.To == m.Peer.ID || c.PostID != "" && m.Peer.ID == q.session.ACEID()) && (threadid.Answers(m.ThreadID) == exchange(c) || m.ThreadID == threadid.ForReply(c.MessageID, c.ThreadID))
	})
}

// exchange returns the key that the answers to a message have; see [threadid.Answers].
func exchange(c core.Outgoing) string {
	return threadid.Opens(cmp.Or(c.ThreadID, threadid.Reply(c.MessageID)))
}

// messages returns the outbox entries of the question.
func (q *Question) messages() (list []core.Outgoing) {
	for _, c := range q.Copies {
		list = append(list, room.Messages(c)...)
	}
	return list
}

var errFound = errors.New("an answer was found")

// Check returns the oldest answer that it has not returned before, without waiting. The
// answer may be handled already, because a listener or an earlier command may have been first.
//
// Codes: storage_failed for a damaged answer. Without an answer, those of [send.Outcome]
// if every copy has failed.
func (q *Question) Check(ctx context.Context) (answer mailbox.Message, found bool, err error) {
	defer q.session.Hold()()
	for i, c := range q.Copies {
		if c.To == q.session.ACEID() && c.HeldAt == 0 { // it is for an own agent, and has no outbox entry
			continue
		}
		now, err := q.sender.Refresh(ctx, c)
		if err != nil {
			return answer, false, err
		}
		q.Copies[i] = now
	}
	filter := mailbox.Filter{Folder: mailbox.All, Received: !q.byProgram || !room.IsWhole(q.Copies[0])}
	if len(q.Copies) == 1 && !room.IsWhole(q.Copies[0]) {
		filter.Peer = q.Copies[0].To
	}
	end, err := q.session.Mailbox().After(ctx, q.position, filter, func(m mailbox.Message) error {
		if m.Outgoing || !q.isAnswer(m) || q.Sees != nil && !q.Sees(m) {
			q.noteMeanwhile(m)
			return nil
		}
		answer = m
		return errFound
	})
	switch {
	case err == nil:
		q.position = end
		return answer, false, q.failure(ctx)
	case !errors.Is(err, errFound):
		return answer, false, err
	}
	if q.position = answer.Position; answer.Damaged {
		return answer, false, fault.New(fault.StorageFailed, "the answer %s is damaged and cannot be decrypted", answer.MessageID)
	}
	return answer, true, nil
}

// failure returns an error if no recipient can be expected to answer.
func (q *Question) failure(ctx context.Context) error {
	if q.IsOpen() {
		return nil
	}
	return q.sender.Outcome(ctx, q.Copies[0])
}

// IsOpen reports whether some recipient has the question or may still get it.
func (q *Question) IsOpen() bool {
	return slices.ContainsFunc(q.messages(), func(c core.Outgoing) bool { return send.Outcome(c) == nil })
}

// Wait is [Question.Check] until there is an answer or an error, or ctx is done. Meanwhile
// it receives, unless another process does, and retries the copies that are due.
func (q *Question) Wait(ctx context.Context) (answer mailbox.Message, err error) {
	defer q.sender.KeepSending(ctx, q.Copies)()
	err = q.session.Await(ctx, func(ctx context.Context) (found bool, err error) {
		known := len(q.Meanwhile)
		if answer, found, err = q.Check(ctx); !found && q.OnMeanwhile != nil {
			for _, m := range q.Meanwhile[known:] {
				q.OnMeanwhile(m)
			}
		}
		return found, err
	})
	return answer, err
}

// Accept marks an answer as handled once the caller has passed it on, and reports whether
// it is handled. A file stays as it is, because its content has not been saved yet.
func (q *Question) Accept(ctx context.Context, answer mailbox.Message) (handled bool, err error) {
	if answer.Handled || answer.Type == file.ID {
		return answer.Handled, nil
	}
	err = q.session.Use(func(e *core.Endpoint) error {
		return e.MarkHandled(context.WithoutCancel(ctx), answer.Peer.ID, answer.MessageID)
	})
	return err == nil, err
}
