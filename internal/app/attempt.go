package app

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
)

// FirstAttempt tries to relay a queued message that has had no attempt, and
// returns its state afterwards. A failure is reported as a warning.
func (s *Session) FirstAttempt(ctx context.Context, out core.Outgoing) core.Outgoing {
	defer s.hold()()
	if out.State != core.StateQueued || out.Attempts > 0 {
		return out
	}
	out, err := s.attempt(ctx, out, s.Endpoint().AttemptDue)
	if err != nil {
		s.app.Warn("not relayed yet: %s", s.describeFailure(ctx, out.To, err))
	}
	return out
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

// attempt makes one attempt after earlier messages to the peer have had theirs. It
// returns the updated entry even if the attempt failed.
func (s *Session) attempt(ctx context.Context, out core.Outgoing, try func(context.Context, string) (core.Outgoing, error)) (core.Outgoing, error) {
	_, failed := try(ctx, out.MessageID)
	for until := time.Now().Add(turnTimeout); errors.Is(failed, delivery.ErrNotItsTurn) && ctx.Err() == nil && time.Now().Before(until); {
		time.Sleep(turnInterval)
		_, failed = try(ctx, out.MessageID)
	}
	now, err := s.Endpoint().OutboxEntry(context.WithoutCancel(ctx), out.MessageID)
	if err != nil {
		return out, errors.Join(failed, err)
	}
	return now, failed
}

// turnTimeout limits the wait for another process that is sending an earlier
// message, which usually takes one request. turnInterval is the polling interval.
const (
	turnTimeout  = 10 * time.Second
	turnInterval = 20 * time.Millisecond
)

// Wait receives until the message reaches the wanted state, and retries it when due.
func (s *Session) Wait(ctx context.Context, out core.Outgoing, wanted string) (core.Outgoing, error) {
	defer s.hold()()
	if wanted == core.StateRelayed && out.State != core.StateQueued && out.State != core.StatePendingApproval {
		return out, Outcome(out)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	retry := s.retryWhenDue(ctx, out.MessageID)
	defer func() { stop(nil); <-retry }()
	err := s.Await(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.Endpoint().ViewOutgoing(ctx, out.MessageID)
		if err == nil && (now.State == core.StatePendingApproval || now.ExpiresAt != 0 && now.ExpiresAt <= s.Now()) {
			// The stored state does not change at its expiry, but when upkeep runs.
			now, err = s.Endpoint().OutboxEntry(ctx, out.MessageID)
		}
		if err != nil {
			return false, err
		}
		out = now
		return out.SettledAt != 0 || wanted == core.StateRelayed && out.State == core.StateRelayed, nil
	})
	switch {
	case err != nil && out.State == core.StatePendingApproval:
		return out, apperr.Hintf(err, "the message needs your approval: ace outbox approve %s", out.MessageID)
	case err != nil:
		return out, apperr.Hintf(err, "the message stays queued, and ace pull or ace listen retries it: ace outbox show %s", out.MessageID)
	}
	return out, Outcome(out)
}

// retryWhenDue retries the message on schedule until ctx is cancelled. The channel
// is closed when it has stopped.
func (s *Session) retryWhenDue(ctx context.Context, messageID string) <-chan struct{} {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			entry, err := s.Endpoint().OutboxEntry(ctx, messageID)
			if err != nil || entry.SettledAt != 0 {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second): // an unknown_prekey receipt can make it due early
			}
			if entry.NextAttemptAt <= s.Now() {
				s.Endpoint().AttemptDue(ctx, messageID) // a failure is recorded in the entry
			}
		}
	}()
	return stopped
}

// Outcome is the error of a message that did not arrive.
func Outcome(out core.Outgoing) error {
	switch out.State {
	case core.StatePendingApproval, core.StateQueued, core.StateRelayed, core.StateDelivered:
		return nil
	case core.StateRejected:
		if out.Reason != "" {
			return apperr.Hintf(fault.New(fault.NotPermitted, "the message never left this machine: %s", out.Reason), "send it again to request a new approval")
		}
		e := fault.New(fault.DeliveryRejected, "the peer rejected the message: %q", out.RemoteCode)
		e.Remote = out.RemoteCode
		return e
	}
	return fault.New(fault.Expired, "the message has no receipt and is now %s", out.State)
}
