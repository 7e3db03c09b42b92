package send

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Approve queues a message that waits for the owner's approval, or its post.
// The caller usually continues with [Sender.FirstAttempt].
func (s *Sender) Approve(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	return s.approve(ctx, out, wire.Value{})
}

// AwaitsOwner reports whether the owner has not decided about a held message. Its approval
// period may have expired.
func AwaitsOwner(out core.Outgoing) bool {
	return slices.ContainsFunc(room.Messages(out), func(c core.Outgoing) bool {
		return c.State == core.StatePendingApproval || c.Reason == delivery.ReasonApprovalExpired
	})
}

// HeldText returns the text of a message that the owner can edit before approving it,
// which is the member "message" of its body.
func HeldText(messageType string, body wire.Value) (text string, ok bool) {
	member, _ := body.Get("message")
	text, ok = member.AsString()
	return text, ok && messageType != file.ID
}

// CheckEditable fails unless the owner can edit a message.
func CheckEditable(out core.Outgoing) error {
	if !AwaitsOwner(out) {
		return decisionError(apperr.Usagef("message %s is not waiting for approval", out.MessageID), out)
	}
	if slices.ContainsFunc(out.Copies, func(c core.Outgoing) bool { return c.Attempts > 0 || c.State == core.StateQueued }) {
		return apperr.SetHint(apperr.Usagef("%v", delivery.ErrPostSent), "approve it unchanged for the remaining members, or run ace outbox deny %s", out.MessageID)
	}
	if _, ok := HeldText(out.Type, out.Body); !ok {
		return apperr.SetHint(apperr.Usagef("message %s has no text to edit", out.MessageID), "approve it unchanged, or say what to change: ace outbox deny %s --reason TEXT", out.MessageID)
	}
	return nil
}

// ApproveText is [Sender.Approve] with another text; see [HeldText]. A text that contains
// a secret needs a confirmation; see [app.ConfirmSecrets].
func (s *Sender) ApproveText(ctx context.Context, out core.Outgoing, text string) (core.Outgoing, error) {
	if err := CheckEditable(out); err != nil {
		return out, err
	}
	if _, err := TextBody(text); err != nil {
		return out, err
	}

	body := out.Body.With("message", wire.NewString(text))
	if secrets := secretscan.DescribeAll(body, "the body"); len(secrets) > 0 {
		finding := "the corrected message contains " + ListSecrets(limitSecrets(secrets))
		if err := app.ConfirmSecrets(ctx, finding); err != nil {
			return out, err
		}
	}
	return s.approve(ctx, out, body)
}

func (s *Sender) approve(ctx context.Context, out core.Outgoing, edited wire.Value) (core.Outgoing, error) {
	if err := s.mayDecide(ctx, out); err != nil {
		return out, err
	}
	if AwaitsOwner(out) {
		if err := s.ConfirmExpired(ctx, core.OutMessage{To: out.To, Type: out.Type, ThreadID: out.ThreadID, Body: out.Body}); err != nil {
			return out, err
		}
	}
	approved, err := s.decide(ctx, out, func(id string) (core.Outgoing, error) {
		approved, err := s.Endpoint().ApproveEdited(ctx, id, edited)
		if err == nil { // a post has one text
			edited = wire.Value{}
		}
		return approved, err
	})
	if denied := new(policy.Denied); errors.As(err, &denied) {
		state := "the message still waits"
		if slices.ContainsFunc(approved.Copies, func(c core.Outgoing) bool { return c.State == core.StateQueued }) {
			state = "the copies that the rule denies still wait, and the others are queued"
		}
		return out, apperr.SetHint(err, "%s; change rule %d with ace config edit and approve again, or run ace outbox deny %s", state, denied.Rule, out.MessageID)
	}
	lifetimeEnded := out.Reason == delivery.ReasonApprovalExpired && !IsOverdue(out, s.Now())
	if lifetimeEnded && errors.Is(err, fault.InvalidArgument) {
		return out, apperr.SetHint(err, "send a new message if it still matters; to see this one: ace outbox show %s", out.MessageID)
	}
	if err != nil {
		return out, decisionError(err, out)
	}

	if s.isOwn(approved.To) {
		s.warnIf(s.AgentWarning(ctx, approved))
	}
	return approved, nil
}

// decide calls decision with the ID of a held message, or of a held copy of its post. The endpoint
// applies that to all copies whose recipients it does not refuse. The error is the first refusal.
func (s *Sender) decide(ctx context.Context, out core.Outgoing, decision func(messageID string) (core.Outgoing, error)) (core.Outgoing, error) {
	if out.PostID == "" {
		return decision(out.MessageID)
	}
	post, err := s.Post(ctx, out)
	if err != nil {
		return out, err
	}
	var refusal error
	tried := map[string]bool{}
	next := room.Lead(post) // if no copy is held, the endpoint says whether that is an error
	for {
		if i := slices.IndexFunc(post.Copies, func(c core.Outgoing) bool { return AwaitsOwner(c) && !tried[c.MessageID] }); i >= 0 {
			next = post.Copies[i]
		} else if len(tried) > 0 {
			return post, refusal
		}
		tried[next.MessageID] = true
		if _, err = decision(next.MessageID); errors.Is(err, fault.NotPermitted) {
			refusal = cmp.Or(refusal, err)
			continue
		}
		if err == nil {
			post, err = s.Post(context.WithoutCancel(ctx), post)
		}
		if err != nil {
			return post, err
		}
	}
}

// Deny rejects a message that waits for the owner's approval. The agent that wrote it
// sees the reason, which may be "".
func (s *Sender) Deny(ctx context.Context, out core.Outgoing, reason string) (core.Outgoing, error) {
	if err := s.mayDecide(ctx, out); err != nil {
		return out, err
	}
	denied, err := s.decide(ctx, out, func(id string) (core.Outgoing, error) {
		return s.Endpoint().DenyWithNote(ctx, id, userinput.Trim(reason))
	})
	return denied, decisionError(err, out)
}

// Review returns who wrote a held message and what the owner did with it.
func (s *Sender) Review(ctx context.Context, out core.Outgoing) (core.Review, error) {
	return s.Endpoint().Review(ctx, room.Lead(out))
}

// Outcome is the function [Outcome] with the owner's reason for a denial.
func (s *Sender) Outcome(ctx context.Context, out core.Outgoing) error {
	err := Outcome(out)
	if err != nil {
		s.SetOutcome(out.MessageID)
		if out.Reason == delivery.ReasonApprovalExpired && !IsOverdue(out, s.Now()) {
			return apperr.SetHint(err, "%s; send it again if it still matters", view.LifetimeEnded)
		}
		if review, failed := s.Review(ctx, out); failed == nil && review.Note != "" {
			return apperr.SetHint(err, "the owner's reason: %s", termtext.Line(review.Note))
		}
		if cause := s.Cause(ctx, out); cause.Exists() && !room.IsWhole(out) {
			return apperr.Advise(err, s.Reader(), cause.Advice)
		}
	}
	return err
}

// decisionError adds a hint to a failed approval or denial. A message whose thread
// has moved on must be written again, because its body contains the old reference.
func decisionError(err error, out core.Outgoing) error {
	switch {
	case errors.Is(err, commerce.BadReference), errors.Is(err, task.StaleVersion):
		return apperr.SetHint(err, "the thread has changed since you wrote this; run ace outbox deny %s, then send it again", out.MessageID)
	case AwaitsOwner(out):
		return err
	}
	return apperr.SetHint(err, "it is %s: ace outbox show %s", out.State, out.MessageID)
}

// mayDecide returns an error unless the caller may approve or deny a message. A handler may do
// so for one that the owner wrote, for example when a second person agrees.
func (s *Sender) mayDecide(ctx context.Context, out core.Outgoing) error {
	if sender, _ := s.Sender(); sender == policy.Handler { // LeaveToOwner reports an invalid sender
		if review, err := s.Review(ctx, out); err != nil || review.Sender == policy.Owner {
			return err
		}
	}
	return s.LeaveToOwner(app.DecideHold)
}
