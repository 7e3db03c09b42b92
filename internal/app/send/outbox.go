package send

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Outgoing is [Sender.Entry], but the ID of any copy of a post stands for the whole post.
func (s *Sender) Outgoing(ctx context.Context, typed string) (core.Outgoing, error) {
	out, err := s.Entry(ctx, typed)
	if err != nil {
		return out, err
	}
	return s.Post(ctx, out)
}

// Entry finds an outbox entry by its message ID, its post's ID or a unique prefix of either.
func (s *Sender) Entry(ctx context.Context, typed string) (core.Outgoing, error) {
	id, err := s.completeOutgoingID(ctx, userinput.MessageID(typed))
	if err != nil {
		return core.Outgoing{}, err
	}
	entry, err := s.Endpoint().OutboxEntry(ctx, id)
	if fault.CodeOf(err) == fault.InvalidArgument {
		return entry, apperr.SetHint(err, "give at least %d characters of an ID from ace outbox list", view.MessageIDShown)
	}
	return entry, err
}

// completeOutgoingID expands a prefix. It returns any other text unchanged.
func (s *Sender) completeOutgoingID(ctx context.Context, prefix string) (string, error) {
	if wire.IsMessageID(prefix) || !shortid.Valid(prefix) {
		return prefix, nil
	}

	var entry store.OutboxEntry
	err := s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		lookup := func(prefix string) ([]store.OutboxEntry, error) { return tx.OutboxWithPrefix(prefix, 2) }
		entry, err = shortid.Resolve(prefix, lookup, nil)
		return err
	})
	switch {
	case errors.Is(err, shortid.ErrUnknown):
		return prefix, nil
	case errors.Is(err, shortid.ErrAmbiguous):
		return "", apperr.SetHint(err, "use a full ID from ace outbox list --json")
	}
	return entry.MessageID, err
}

// Retry attempts a message now and returns its new state. An expired message is queued
// again, and so is a text that its recipient had no key for. One with any other outcome is
// returned unchanged.
func (s *Sender) Retry(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	if out.State == core.StatePendingApproval {
		return out, apperr.SetHint(fault.New(fault.NotPermitted, "message %s is held", out.MessageID), "it %s", view.NeedsApproval(s.IsAutomatic(), out.MessageID))
	}
	if room.IsWhole(out) {
		return s.retryPost(ctx, out)
	}
	if out.State == core.StateExpired || out.RemoteCode == string(fault.UnknownPrekey) {
		revived, err := s.Endpoint().Revive(ctx, out.MessageID)
		switch {
		case errors.As(err, new(*policy.NeedsApproval)):
			return out, apperr.SetHint(err, "the message stays expired; the owner can run ace outbox retry %s", out.MessageID)
		case app.RefusedByPolicy(err), errors.As(err, new(*policy.UnknownPeer)):
			return out, s.ExplainPolicy(ctx, err)
		case errors.Is(err, room.ErrMembershipEnded):
			return out, apperr.SetHint(err, "see your rooms with ace room list; a contact can still get the content as a direct message")
		case errors.Is(err, fault.InvalidArgument):
			return out, apperr.SetHint(err, "send it again as a new message")
		case err != nil:
			return out, s.peers.ExplainRefusal(ctx, err)
		}
		out = revived
	}
	if out.SettledAt != 0 {
		return out, nil
	}
	err := s.attemptNow(ctx, out.MessageID)
	// A file stays queued until its parts are posted, which only its stored entry shows.
	if now, unread := s.Endpoint().OutboxEntry(context.WithoutCancel(ctx), out.MessageID); unread == nil {
		out = now
	}
	switch d := s.decisionBehind(ctx, out.To, err); {
	case d.ByFeature():
		s.app.Warn("not relayed yet: %s: %s", memberName(out), s.peers.Advice(ctx, d))
		return out, nil
	case errors.Is(err, fault.UnknownPeer), out.Reason == delivery.ReasonNoPermit && s.Identity().Settings.Reconnect && errors.Is(err, fault.NotPermitted):
		s.app.Warn("not relayed yet: %s", s.describeFailure(ctx, out, err)) // the contact is away
		return out, nil
	case err == nil, apperr.RemoteIs(err, fault.StaleTimestamp), errors.Is(err, delivery.ErrClockBehind): // keep the hint about the clock
		return out, err
	}
	return out, s.staysQueued(ctx, err, out)
}

// Unsettled returns the messages without an outcome, oldest first.
func (s *Sender) Unsettled(ctx context.Context) (list []core.Outgoing, err error) {
	list, err = s.Endpoint().Unfinished(ctx)
	return slices.DeleteFunc(list, func(o core.Outgoing) bool { return o.State == core.StatePendingApproval }), err
}
