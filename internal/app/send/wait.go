package send

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// Wait receives until the message reaches the wanted state, and retries it when due.
func (s *Sender) Wait(ctx context.Context, out core.Outgoing, wanted string) (core.Outgoing, error) {
	w := s.newOutboxWaiter(ctx)
	defer w.Close()
	return w.waitFor(ctx, out, wanted)
}

func (w *outboxWaiter) waitFor(ctx context.Context, out core.Outgoing, wanted string) (core.Outgoing, error) {
	s := w.sender
	if s.BypassedOutbox(out) {
		return out, nil
	}
	if room.IsWhole(out) {
		return w.waitForPost(ctx, out, wanted)
	}
	if wanted == core.StateRelayed && out.State != core.StateQueued && out.State != core.StatePendingApproval && !s.files.HasUnsentParts(ctx, out) {
		return out, s.Outcome(ctx, out)
	}
	if out.Type == file.ID && !w.transferring {
		defer s.transferFiles(ctx)()
	}
	defer s.retryWhenDue(ctx, out.MessageID)()
	err := w.Until(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.Current(ctx, out.MessageID)
		if err != nil {
			return false, err
		}
		out = now
		return s.hasReached(ctx, out, wanted), nil
	})
	switch {
	case err != nil && out.State == core.StatePendingApproval:
		return out, apperr.SetHint(err, "the message %s", view.NeedsApproval(s.IsAutomatic(), out.MessageID))
	case err != nil && out.Type == file.ID:
		return out, apperr.SetHint(err, "%s", s.files.UnfinishedHint(ctx, out.MessageID))
	case err != nil && out.State == core.StateRelayed:
		return out, apperr.SetHint(err, "a relay has the message, but the peer has not confirmed it yet; to keep waiting: ace wait receipt %s", out.MessageID)
	case err != nil:
		return out, s.staysQueued(ctx, err, out)
	}
	return out, s.Outcome(ctx, out)
}

// hasReached reports whether a message is in the wanted state, or has an outcome.
func (s *Sender) hasReached(ctx context.Context, out core.Outgoing, wanted string) bool {
	return out.SettledAt != 0 || wanted == core.StateRelayed && out.State == core.StateRelayed && !s.files.HasUnsentParts(ctx, out)
}

// Current returns the state of a message now. It suits polling.
func (s *Sender) Current(ctx context.Context, messageID string) (core.Outgoing, error) {
	out, err := s.Endpoint().ViewOutgoing(ctx, messageID)
	if err == nil && (out.State == core.StatePendingApproval || out.ExpiresAt != 0 && out.ExpiresAt <= s.Now()) {
		// The stored state does not change at its expiry, but when upkeep runs.
		return s.Endpoint().OutboxEntry(ctx, messageID)
	}
	return out, err
}

// KeepSending retries messages on schedule, and sends the parts of the files among them,
// until stop is called.
func (s *Sender) KeepSending(ctx context.Context, messages []core.Outgoing) (stop func()) {
	var stops []func()
	for _, out := range messages {
		for _, c := range room.Messages(out) {
			stops = append(stops, s.retryWhenDue(ctx, c.MessageID))
		}
	}
	if slices.ContainsFunc(messages, func(out core.Outgoing) bool { return out.Type == file.ID }) {
		stops = append(stops, s.transferFiles(ctx))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// retryWhenDue retries the message on schedule until stop is called. It checks every
// second, because an unknown_prekey receipt can make the message due early.
func (s *Sender) retryWhenDue(ctx context.Context, messageID string) (stop func()) {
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

// outboxWaiter waits for outgoing messages, one at a time.
type outboxWaiter struct {
	*app.Waiter
	sender *Sender
	// transferring says that the caller sends the parts of files.
	transferring bool
}

func (s *Sender) newOutboxWaiter(ctx context.Context) *outboxWaiter {
	return &outboxWaiter{Waiter: s.NewWaiter(ctx), sender: s}
}

// transferFiles sends the parts of queued files until stop is called.
func (s *Sender) transferFiles(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	changes := s.Changes(ctx)
	endpoint := s.Endpoint()
	var running sync.WaitGroup
	running.Go(func() { endpoint.TransferFiles(ctx) })
	running.Go(func() {
		for range changes { // another process may receive the receipts
			endpoint.WakeTransfers()
		}
	})
	return func() { cancel(); running.Wait() }
}
