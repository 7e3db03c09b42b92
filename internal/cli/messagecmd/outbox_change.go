package messagecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

func newOutboxRetryCmd(a *command.Invocation) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:               "retry MESSAGE_ID... | --all",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Retry messages now",
		Long: `Retry messages now instead of at their scheduled time. The first 8 characters of
a message ID are enough. Delivered, rejected and abandoned messages are left
unchanged, except for a text that the recipient's machine had no key for.

An expired message is queued again under the same ID, so a recipient who has it
already does not see it twice. The copy of an expired file is kept for 30 days.
An expired message of a deal or task needs a new message.

--all also retries the changes of a room's membership that are still queued.`,
	}
	c.Flags().BoolVar(&all, "all", false, "retry all queued and relayed messages")
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxRetry(ctx, a, args, all)
	})
}

func newOutboxAbandonCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "abandon MESSAGE_ID... [--dry-run]",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Stop retrying messages",
		Long: `Stop retrying messages permanently. A message that a relay has already accepted
may still arrive; if its receipt comes, it is marked as delivered. The message's
thread is no longer busy. A message that is waiting for approval is denied,
even if the approval is overdue. The copy of an expired file is deleted.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, -1, []any{view.OutgoingResult{}, abandonPlan{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxAbandon(ctx, a, args, dry)
	})
}

// abandonPlan is the result of --dry-run.
type abandonPlan struct {
	Action    string `json:"action"` // abandon, deny (if pending approval) or none
	MessageID string `json:"message_id"`
	PostID    string `json:"post_id,omitempty"`
	To        string `json:"to"`
	State     string `json:"state"` // relayed: it may still arrive
}

func newAbandonPlan(out core.Outgoing) abandonPlan {
	plan := abandonPlan{"abandon", out.MessageID, out.PostID, out.To, out.State}
	switch {
	case isFinal(out):
		plan.Action = "none"
	case send.AwaitsOwner(out):
		plan.Action = "deny"
	}
	return plan
}

func newOutboxPruneCmd(a *command.Invocation) *cobra.Command {
	var age time.Duration
	c := &cobra.Command{
		Use:   "prune [--older-than DURATION]",
		Short: "Delete old finished messages from the outbox",
		Long: `Delete outgoing messages that were delivered, rejected, expired or abandoned at
least seven days ago. To delete them automatically, set outbox.keep.
Unfinished messages are never deleted; stop them first with ace outbox abandon.`,
	}
	command.DurationVar(c.Flags(), &age, "older-than", wire.OfflineWindowSeconds*time.Second, "delete messages that finished more than `DURATION` ago, at least 7d")
	return a.Leaf(c, 0, 0, []any{view.PrunedResult{}}, func(ctx context.Context, _ []string) error {
		return runOutboxPrune(ctx, a, age)
	})
}

func runOutboxPrune(ctx context.Context, a *command.Invocation, age time.Duration) error {
	if age < wire.OfflineWindowSeconds*time.Second {
		return apperr.Usagef("--older-than must be at least %dd", wire.OfflineWindowSeconds/86400)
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
		return errIDsOrAll()
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	defer s.UpkeepAroundSend(ctx)()
	if all {
		failed := retryAll(ctx, a, s)
		changesErr := rooms.Of(s).RetryChanges(ctx)
		return explainRetryTimeout(ctx, cmp.Or(failed, changesErr))
	}
	return explainRetryTimeout(ctx, retryIDs(ctx, a, s, ids))
}

// explainRetryTimeout adds a hint if --timeout cancelled the attempts.
func explainRetryTimeout(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.SetHint(apperr.ErrDeadline, "messages that no relay accepted stay queued: ace outbox list")
	}
	return err
}

func errIDsOrAll() error { return apperr.Usagef("give either message IDs or --all") }

// resultKey is the same for all copies of a post, which have one result.
func resultKey(out core.Outgoing) string { return cmp.Or(out.PostID, out.MessageID) }

func retry(ctx context.Context, a *command.Invocation, s *app.Session, out core.Outgoing) error {
	out, err := retryWithParts(ctx, s, out)
	if err != nil {
		return err
	}
	return a.Print(view.NewOutgoingResult(out))
}

// retryWithParts also hands over the unsent parts of a file, because the command exits next.
func retryWithParts(ctx context.Context, s *app.Session, out core.Outgoing) (core.Outgoing, error) {
	out, err := send.New(s).Retry(ctx, out)
	if err == nil && out.Type == file.ID && out.State == core.StateQueued {
		out = send.New(s).FirstAttempt(ctx, out)
	}
	return out, err
}

func runOutboxAbandon(ctx context.Context, a *command.Invocation, ids []string, dry bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	return a.ForEach(ctx, ids, func(id string) error {
		out, err := send.New(s).Outgoing(ctx, id)
		if err != nil {
			return err
		}
		if dry {
			return a.PrintJSON(newAbandonPlan(out))
		}
		if isFinal(out) && out.RemoteCode != string(fault.UnknownPrekey) { // that one may be sent again
			return a.Print(view.NewOutgoingResult(out))
		}
		if err := a.Confirm(ctx, "Stop retrying "+out.MessageID+" ("+abandonRisk(out)+")?"); err != nil {
			return err
		}
		if out, err = send.New(s).Abandon(ctx, out, s.IsAutomatic()); err != nil {
			return err
		}
		return a.Print(view.NewOutgoingResult(out))
	})
}

// isFinal reports whether abandoning a message would change nothing.
func isFinal(out core.Outgoing) bool {
	if room.IsWhole(out) {
		return !slices.ContainsFunc(room.Messages(out), func(c core.Outgoing) bool { return !isFinal(c) })
	}
	if out.State == core.StateExpired {
		return out.Type != file.ID && !out.Restored
	}
	return out.SettledAt != 0 && !send.AwaitsOwner(out)
}

// abandonRisk says whether an abandoned message could still arrive.
func abandonRisk(out core.Outgoing) string {
	if send.AwaitsOwner(out) {
		return "it is waiting for your approval"
	}
	if room.IsWhole(out) {
		return "members who have the post keep it"
	}
	if out.Restored {
		return "it comes from a backup, and may have arrived since"
	}
	if out.State == core.StateExpired {
		return "it has expired, and the copy of its file is deleted"
	}
	if out.State == core.StateRelayed {
		return "a relay has it, so it may still arrive"
	}
	return "no relay has accepted it"
}
