package app

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
)

// Outgoing finds an entry by its message ID or, as lists on a terminal show it,
// by the start of it.
func (s *Session) Outgoing(ctx context.Context, typed string) (core.Outgoing, error) {
	defer s.hold()()
	entries, err := s.Endpoint().Outbox(ctx)
	if err != nil {
		return core.Outgoing{}, err
	}
	entries = slices.DeleteFunc(entries, func(e core.Outgoing) bool { return !strings.HasPrefix(e.MessageID, typed) })
	if len(typed) >= view.MessageIDShown && len(entries) == 1 {
		return entries[0], nil
	}
	entry, err := s.Endpoint().OutboxEntry(ctx, typed)
	if fault.CodeOf(err) == fault.InvalidArgument {
		return entry, apperr.Hintf(err, "ace outbox list shows the messages")
	}
	return entry, err
}

// Retry is a message behind an attempt, if it had no outcome.
func (s *Session) Retry(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	defer s.hold()()
	if out.State == core.StatePendingApproval {
		return out, apperr.Hintf(fault.New(fault.NotPermitted, "message %s waits for your approval", out.MessageID), "ace outbox approve %s lets it go", out.MessageID)
	}
	if out.SettledAt != 0 && out.State != core.StateExpired { // by the clock, which may be wrong
		return out, nil
	}
	out, err := s.attempt(ctx, out, s.Endpoint().Attempt)
	switch {
	case err == nil, apperr.RemoteIs(err, fault.StaleTimestamp), errors.Is(err, delivery.ErrClockBehind): // the hint for that helps
		return out, err
	}
	return out, apperr.Hintf(err, "the message stays queued: ace outbox show %s", out.MessageID)
}

// Unsettled returns the messages without an outcome, oldest first.
func (s *Session) Unsettled(ctx context.Context) (list []core.Outgoing, err error) {
	defer s.hold()()
	list, err = s.Endpoint().Outbox(ctx)
	return slices.DeleteFunc(list, func(o core.Outgoing) bool { return o.SettledAt != 0 || o.State == core.StatePendingApproval }), err
}

// Approve queues a message that waits for the owner's approval. The caller
// usually continues with [Session.FirstAttempt].
func (s *Session) Approve(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	defer s.hold()()
	if out.State == core.StatePendingApproval {
		if err := s.ConfirmExpired(ctx, core.OutMessage{To: out.To, Type: out.Type, ThreadID: out.ThreadID, Body: out.Body}); err != nil {
			return out, err
		}
	}
	approved, err := s.Endpoint().Approve(ctx, out.MessageID)
	if err != nil {
		return out, undecided(err, out)
	}
	return approved, nil
}

// Deny rejects a message that waits for the owner's approval.
func (s *Session) Deny(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	defer s.hold()()
	denied, err := s.Endpoint().Deny(ctx, out.MessageID)
	return denied, undecided(err, out)
}

// undecided says of a message about which there is nothing to decide what has
// become of it, and of one that its thread has overtaken how to begin again: its
// reference was written with it.
func undecided(err error, out core.Outgoing) error {
	switch {
	case errors.Is(err, commerce.BadReference):
		return apperr.Hintf(err, "the thread has gone on since it was written: ace outbox deny %s, then send it anew", out.MessageID)
	case out.State == core.StatePendingApproval:
		return err
	}
	return apperr.Hintf(err, "it is %s: ace outbox show %s", out.State, out.MessageID)
}
