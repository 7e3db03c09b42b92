package messagecmd

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func newOutboxRetryCmd(a *command.Invocation) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:               "retry MESSAGE_ID... | --all",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Attempt messages now that wait for their next attempt",
		Long: `Attempt messages now, whenever their next attempt would be due. The start of a
message ID is enough, at least 8 characters. A message that has its outcome
stays as it is.`,
	}
	c.Flags().BoolVar(&all, "all", false, "every message without an outcome")
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxRetry(ctx, a, args, all)
	})
}

func newOutboxAbandonCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "abandon MESSAGE_ID... [--dry-run]",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Stop attempting messages",
		Long: `Stop attempting messages for good. A relay may have taken one already: whether
it arrives is then unknown, unless its receipt comes. A thread that it kept busy
is free again. One that waits for your approval is denied.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, -1, []any{view.OutgoingResult{}, abandonPlan{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxAbandon(ctx, a, args, dry)
	})
}

// abandonPlan is --dry-run.
type abandonPlan struct {
	Action    string `json:"action"` // abandon, deny for a message that waits for its owner, or none
	MessageID string `json:"message_id"`
	To        string `json:"to"`
	State     string `json:"state"` // relayed: it may still arrive
}

func newAbandonPlan(out core.Outgoing) abandonPlan {
	plan := abandonPlan{"abandon", out.MessageID, out.To, out.State}
	switch {
	case out.SettledAt != 0:
		plan.Action = "none"
	case out.State == core.StatePendingApproval:
		plan.Action = "deny"
	}
	return plan
}

func newOutboxPruneCmd(a *command.Invocation) *cobra.Command {
	var age time.Duration
	c := &cobra.Command{
		Use:   "prune [--older-than D]",
		Short: "Remove messages that ended long ago",
		Long: `Remove messages whose outcome is at least seven days old, or as old as
--older-than says. Upkeep removes them after 30 days by itself. A message without
an outcome is never removed: ace outbox abandon gives it one.`,
	}
	command.DurationVar(c.Flags(), &age, "older-than", wire.OfflineWindowSeconds*time.Second, "how `LONG` ago the outcome was, at least 7d")
	return a.Leaf(c, 0, 0, []any{view.PrunedResult{}}, func(ctx context.Context, _ []string) error {
		return runOutboxPrune(ctx, a, age)
	})
}

func runOutboxPrune(ctx context.Context, a *command.Invocation, age time.Duration) error {
	if age < wire.OfflineWindowSeconds*time.Second {
		return apperr.Usagef("--older-than is at least %dd", wire.OfflineWindowSeconds/86400)
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	removed, err := s.Endpoint().PruneOutbox(ctx, int64(age/time.Second))
	if err != nil {
		return err
	}
	return a.Print(view.PrunedResult{Removed: removed})
}

func runOutboxRetry(ctx context.Context, a *command.Invocation, ids []string, all bool) error {
	if all == (len(ids) > 0) {
		return apperr.Usagef("name messages, or all of them with --all")
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if all {
		return retryEnded(ctx, retryAll(ctx, a, s))
	}
	return retryEnded(ctx, a.ForEach(ctx, ids, func(id string) error {
		out, err := s.Outgoing(ctx, id)
		if err != nil {
			return err
		}
		return retry(ctx, a, s, out)
	}))
}

// retryEnded says what became of attempts that --timeout ended.
func retryEnded(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.Hintf(apperr.ErrDeadline, "what no relay has taken stays queued: ace outbox list")
	}
	return err
}

// retryAll attempts the messages without an outcome, and tells of each when its attempt
// is over.
func retryAll(ctx context.Context, a *command.Invocation, s *app.Session) error {
	list, err := s.Unsettled(ctx)
	if err != nil {
		return err
	}
	if len(list) == 1 {
		return retry(ctx, a, s, list[0])
	}
	var telling sync.Mutex
	t, left := &command.Batch{Invocation: a, Worst: apperr.ExitOK}, len(list)
	err = s.Endpoint().SideBySide(ctx, list, func(ctx context.Context, out core.Outgoing) error {
		out, failed := s.Retry(ctx, out)
		telling.Lock()
		defer telling.Unlock()
		switch {
		case ctx.Err() != nil && failed != nil:
			return ctx.Err()
		case failed == nil:
			failed = a.Print(view.NewOutgoingResult(out))
		}
		left--
		return t.Record(out.MessageID, failed)
	})
	if err != nil && errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.Hintf(apperr.ErrDeadline, "%s: no relay has answered, or it was not their turn. They stay queued", view.Count(left, "attempt"))
	}
	if err != nil {
		return err
	}
	return t.End()
}

func retry(ctx context.Context, a *command.Invocation, s *app.Session, out core.Outgoing) error {
	out, err := s.Retry(ctx, out)
	if err != nil {
		return err
	}
	return a.Print(view.NewOutgoingResult(out))
}

func runOutboxAbandon(ctx context.Context, a *command.Invocation, ids []string, dry bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	return a.ForEach(ctx, ids, func(id string) error {
		out, err := s.Outgoing(ctx, id)
		if err != nil {
			return err
		}
		if dry {
			return a.PrintJSON(newAbandonPlan(out))
		}
		if out.SettledAt != 0 {
			return a.Print(view.NewOutgoingResult(out))
		}
		if err := a.Confirm(ctx, "Stop attempting "+out.MessageID+" ("+abandonRisk(out)+")?"); err != nil {
			return err
		}
		if out, err = s.Endpoint().Abandon(ctx, out.MessageID); err != nil {
			return err
		}
		return a.Print(view.NewOutgoingResult(out))
	})
}

// abandonRisk says what is known of a message that is about to be abandoned.
func abandonRisk(out core.Outgoing) string {
	if out.State == core.StatePendingApproval {
		return "it waits for your approval"
	}
	if out.State == core.StateRelayed {
		return "a relay has it: it may still arrive"
	}
	return "no relay has taken it"
}
