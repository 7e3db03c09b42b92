package app

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/backoff"
)

// Wait receives until the message reaches the wanted state, and retries it when due.
func (s *Session) Wait(ctx context.Context, out core.Outgoing, wanted string) (core.Outgoing, error) {
	w := s.newWaiter(ctx)
	defer w.close()
	return w.waitFor(ctx, out, wanted)
}

func (w *waiter) waitFor(ctx context.Context, out core.Outgoing, wanted string) (core.Outgoing, error) {
	s := w.session
	if wanted == core.StateRelayed && out.State != core.StateQueued && out.State != core.StatePendingApproval && !s.HasUnsentParts(ctx, out) {
		return out, s.Outcome(ctx, out)
	}
	if out.Type == file.ID && !w.transferring {
		defer s.transferFiles(ctx)()
	}
	defer s.retryWhenDue(ctx, out.MessageID)()
	err := w.until(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.Endpoint().ViewOutgoing(ctx, out.MessageID)
		if err == nil && (now.State == core.StatePendingApproval || now.ExpiresAt != 0 && now.ExpiresAt <= s.Now()) {
			// The stored state does not change at its expiry, but when upkeep runs.
			now, err = s.Endpoint().OutboxEntry(ctx, out.MessageID)
		}
		if err != nil {
			return false, err
		}
		out = now
		return out.SettledAt != 0 || wanted == core.StateRelayed && out.State == core.StateRelayed && !s.HasUnsentParts(ctx, out), nil
	})
	switch {
	case err != nil && out.State == core.StatePendingApproval:
		return out, apperr.Hintf(err, "the message needs your approval: ace outbox approve %s", out.MessageID)
	case err != nil && out.Type == file.ID:
		return out, apperr.Hintf(err, "%s", s.unfinishedFileHint(ctx, out.MessageID))
	case err != nil:
		return out, apperr.Hintf(err, "the message stays queued, and ace pull or ace listen retries it: ace outbox show %s", out.MessageID)
	}
	return out, s.Outcome(ctx, out)
}

// retryWhenDue retries the message on schedule until stop is called. It checks every
// second, because an unknown_prekey receipt can make the message due early.
func (s *Session) retryWhenDue(ctx context.Context, messageID string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for backoff.Sleep(ctx, time.Second) == nil {
			entry, err := s.Endpoint().OutboxEntry(ctx, messageID)
			if err == nil && entry.SettledAt == 0 && entry.NextAttemptAt <= s.Now() {
				s.Endpoint().AttemptDue(ctx, messageID) // a failure is recorded in the entry
			}
		}
	}()
	return func() { cancel(); <-stopped }
}
