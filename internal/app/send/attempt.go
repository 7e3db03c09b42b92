package send

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// FirstAttempt tries to relay a message that the caller has just queued or approved,
// and returns its state afterwards. A listener may start the attempt first, and
// FirstAttempt then waits for its result. A failure is reported as a warning.
func (s *Sender) FirstAttempt(ctx context.Context, out core.Outgoing) core.Outgoing {
	return s.firstAttempt(ctx, out, (*core.Endpoint).SendFiles)
}

// StartSending is [Sender.FirstAttempt] for a caller that keeps the session running. Of a
// file it sends only the first parts, so that later messages do not wait behind the rest.
func (s *Sender) StartSending(ctx context.Context, out core.Outgoing) core.Outgoing {
	return s.firstAttempt(ctx, out, (*core.Endpoint).StartFiles)
}

// FirstAttempts is [Sender.FirstAttempt] for several messages. An unresponsive relay does not
// block the messages to other peers.
func (s *Sender) FirstAttempts(ctx context.Context, list []core.Outgoing) (after []core.Outgoing) {
	var all, messages, files []*groupItem
	for _, out := range list {
		item := &groupItem{request: Request{To: out.To}, Enqueued: core.Enqueued{Outgoing: out}}
		if all = append(all, item); out.Type == file.ID {
			files = append(files, item)
		} else {
			messages = append(messages, item)
		}
	}
	g := s.groupOfOne((*core.Endpoint).SendFiles)
	g.attempt(ctx, messages)
	g.attempt(ctx, files) // in one call, they would wait for all messages
	g.attempts.Wait()
	for _, item := range all {
		after = append(after, item.Outgoing)
	}
	return after
}

func (s *Sender) firstAttempt(ctx context.Context, out core.Outgoing, files fileSender) core.Outgoing {
	item := &groupItem{request: Request{To: out.To}, Enqueued: core.Enqueued{Outgoing: out}}
	g := s.groupOfOne(files)
	g.attempt(ctx, []*groupItem{item})
	g.attempts.Wait()
	return item.Outgoing
}

// transmit makes the first attempts of the queued items, and then starts the files among them.
// It updates each item and calls done once for it, with the reason why it stays queued, or "".
func (s *Sender) transmit(ctx context.Context, items []*groupItem, send fileSender, done func(item *groupItem, cause string)) {
	var messages, files []*groupItem
	var list []core.Outgoing
	for _, item := range items {
		switch o := item.Outgoing; {
		case item.Err != nil, item.request.QueueOnly, o.SettledAt != 0, o.State == core.StatePendingApproval, o.Attempts > 0 && o.Type != file.ID:
			done(item, "")
		case s.BypassedOutbox(o):
			done(item, "")
		case o.Type == file.ID:
			files = append(files, item)
		default:
			messages, list = append(messages, item), append(list, o)
		}
	}

	finish := func(i int, o core.Outgoing, err error) {
		var cause string
		if o.State == core.StateQueued && !s.awaitsAbsentMember(ctx, o) { // the post's result names absent members
			cause = s.describeFailure(ctx, o, err)
		}
		messages[i].Outgoing = o
		done(messages[i], cause)
	}

	// A caller that waits fetches the new permit anyway, so only a failure after that is reported.
	needsPermit := make([]bool, len(messages))
	s.Endpoint().Transmit(ctx, list, func(i int, o core.Outgoing, err error) {
		item := messages[i]
		item.Outgoing = o
		needsPermit[i] = item.request.isAwaited() && s.wasRefusedForOldPermit(ctx, o)
		if !needsPermit[i] {
			finish(i, o, err)
		}
	})
	for i, item := range messages {
		if needsPermit[i] {
			finish(i, s.retryWithNewPermit(ctx, item.Outgoing), nil)
		}
	}

	forEachRecipient(files, func(peer string, own []*groupItem) {
		failed := send(s.Endpoint(), ctx, peer)
		for _, item := range own {
			if now, err := s.Endpoint().OutboxEntry(context.WithoutCancel(ctx), item.Outgoing.MessageID); err == nil {
				item.Outgoing = now
			}

			cause := ""
			if failed != nil {
				cause = s.describeFailure(ctx, item.Outgoing, failed)
			}
			done(item, cause)
		}
	})
}

func (r *Request) isAwaited() bool { return r.Awaited || r.Question }

// wasRefusedForOldPermit reports whether a message is known to wait for its peer's new permit.
func (s *Sender) wasRefusedForOldPermit(ctx context.Context, o core.Outgoing) bool {
	return o.State == core.StateQueued && slices.Equal(s.Cause(ctx, o).Reasons, []access.Reason{access.RenewalDue})
}

// retryWithNewPermit fetches the peer's permit, sends what that makes due, and returns the
// message's state afterwards.
func (s *Sender) retryWithNewPermit(ctx context.Context, o core.Outgoing) core.Outgoing {
	if permitted := s.FetchPermit(ctx, o.To); !permitted {
		return o
	}
	s.SendWoken(ctx)

	after, err := s.Endpoint().OutboxEntry(context.WithoutCancel(ctx), o.MessageID)
	if err != nil { // the caller's wait reports a broken store
		return o
	}
	return after
}

// awaitsAbsentMember reports whether o is the copy of a post for a member who has been reached
// before, and whom no relay has found now.
func (s *Sender) awaitsAbsentMember(ctx context.Context, o core.Outgoing) bool {
	if o.PostID == "" || o.LastError != string(fault.UnknownPeer) {
		return false
	}
	d, err := s.peers.Decide(ctx, o.To, access.Attempt)
	return err == nil && d.Held != access.PermitMissing
}

// attemptNow makes one attempt whether or not it is due.
func (s *Sender) attemptNow(ctx context.Context, messageID string) error {
	for turn := backoff.NewTurn(); ; {
		_, err := s.Endpoint().Attempt(ctx, messageID)
		if !errors.Is(err, delivery.ErrNotItsTurn) || turn.Expired() || turn.Sleep(ctx) != nil {
			return err
		}
	}
}

// fileSender is [core.Endpoint.SendFiles], or [core.Endpoint.StartFiles] for a caller that
// keeps running.
type fileSender func(*core.Endpoint, context.Context, ...string) error

// decisionBehind returns the decision that explains a failed attempt. It has no reason if the
// attempt failed for another cause.
func (s *Sender) decisionBehind(ctx context.Context, peer string, failed error) (d access.Decision) {
	if refusal, ok := errors.AsType[*access.Refusal](failed); ok {
		return refusal.Decision
	}
	if errors.Is(failed, fault.UnknownPeer) { // a feature may be waiting for the descriptor too
		if waiting, err := s.peers.Decide(ctx, peer, access.Attempt); err == nil && waiting.ByFeature() {
			return waiting
		}
	}
	return d
}
