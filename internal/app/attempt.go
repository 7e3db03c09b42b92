package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
)

// FirstAttempt tries to relay a message that the caller has just queued or approved,
// and returns its state afterwards. A listener may start the attempt first, and
// FirstAttempt then waits for its result. A failure is reported as a warning.
func (s *Session) FirstAttempt(ctx context.Context, out core.Outgoing) core.Outgoing {
	return s.firstAttempt(ctx, out, (*core.Endpoint).SendFiles)
}

// StartSending is [Session.FirstAttempt] for a caller that keeps the session running. Of a
// file it sends only the first parts, so that later messages do not wait behind the rest.
func (s *Session) StartSending(ctx context.Context, out core.Outgoing) core.Outgoing {
	return s.firstAttempt(ctx, out, (*core.Endpoint).StartFiles)
}

func (s *Session) firstAttempt(ctx context.Context, out core.Outgoing, send fileSender) core.Outgoing {
	s.transmit(ctx, []core.Outgoing{out}, send, func(_ int, o core.Outgoing, cause string) {
		out = o
		if cause != "" {
			s.app.Warn("not relayed yet: %s", cause)
		}
	})
	return out
}

// transmit makes the first attempts of messages, and then starts the files among them. It
// calls done once for each, with the reason why it stays queued, or "".
func (s *Session) transmit(ctx context.Context, list []core.Outgoing, send fileSender, done func(i int, o core.Outgoing, cause string)) {
	defer s.hold()()
	var messages []core.Outgoing
	var indexes, files []int
	for i, o := range list {
		switch {
		case o.Type == file.ID:
			files = append(files, i)
		case o.State == core.StateQueued && o.Attempts == 0:
			messages, indexes = append(messages, o), append(indexes, i)
		default:
			done(i, o, "")
		}
	}
	s.Endpoint().Transmit(ctx, messages, func(i int, o core.Outgoing, err error) {
		switch {
		case o.State != core.StateQueued:
			done(indexes[i], o, "")
		case err != nil:
			done(indexes[i], o, s.describeFailure(ctx, o.To, err))
		default: // another process has made the attempt
			done(indexes[i], o, cmp.Or(o.Reason, o.LastError))
		}
	})
	s.startFiles(ctx, list, files, send, done)
}

// describeFailure explains why an attempt to send to a peer failed.
func (s *Session) describeFailure(ctx context.Context, peer string, failed error) string {
	if !errors.Is(failed, context.DeadlineExceeded) || !errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return termtext.Line(failed.Error())
	}
	text := fmt.Sprintf("no relay responded within --timeout %s", s.app.Options.Timeout)
	known, err := s.Endpoint().KnownPeer(context.WithoutCancel(ctx), peer)
	if err != nil || known.Descriptor == nil { // the list of relays is optional
		return text
	}
	return termtext.Line(text + "; the peer's relays: " + strings.Join(known.Descriptor.Relays, " "))
}

// attempt makes one attempt whether or not it is due, and waits for its turn while it fails
// with busy. It returns the updated entry even if the attempt failed.
func (s *Session) attempt(ctx context.Context, out core.Outgoing, try func(context.Context, string) (core.Outgoing, error), busy error) (core.Outgoing, error) {
	var failed error
	_, _ = ownerfile.Wait(ctx, turnTimeout, func() (*ownerfile.Lock, error) { // a claim is a lock in the store
		if _, failed = try(ctx, out.MessageID); errors.Is(failed, busy) {
			return nil, failed
		}
		return nil, nil
	})
	now, err := s.Endpoint().OutboxEntry(context.WithoutCancel(ctx), out.MessageID)
	if err != nil {
		return out, errors.Join(failed, err)
	}
	return now, failed
}

// turnTimeout limits the wait for another process that is sending to the peer, which
// usually takes one request.
const turnTimeout = 10 * time.Second

// OutcomeError is the error of a message that did not arrive.
type OutcomeError struct {
	error
	MessageID string
}

// Unwrap returns the cause.
func (e OutcomeError) Unwrap() error { return e.error }

// Outcome returns an [OutcomeError] if a message did not arrive.
func Outcome(out core.Outgoing) error {
	if err := outcome(out); err != nil {
		return OutcomeError{err, out.MessageID}
	}
	return nil
}

func outcome(out core.Outgoing) error {
	switch out.State {
	case core.StatePendingApproval, core.StateQueued, core.StateRelayed, core.StateDelivered:
		return nil
	case core.StateRejected:
		if out.Reason != "" {
			return apperr.Hintf(fault.New(fault.NotPermitted, "the message never left this machine: %s", out.Reason), "send it again to request a new approval")
		}
		e := fault.New(fault.DeliveryRejected, "the peer rejected the message: %q", out.RemoteCode)
		e.Remote = out.RemoteCode
		if hint := fileRefusalHint(out.RemoteCode); hint != "" {
			return apperr.Hintf(e, "%s", hint)
		}
		return e
	}
	return fault.New(fault.Expired, "the message has no receipt and is now %s", out.State)
}
