package mailboxcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

func newInboxPruneCmd(a *command.Invocation) *cobra.Command {
	var age time.Duration
	var dry bool
	c := &cobra.Command{
		Use:   "prune --older-than D [--dry-run]",
		Short: "Remove messages that were handled and came long ago",
		Long: `Remove for good the messages that are marked as read and came at least so long ago
as --older-than says, 14 days at least: that long a sender may send one again. A
message that is not marked is never removed, and one that ace thread show lists not
before its thread is. A text that only names the thread of a trade goes as any
other. To have this done without asking, say in the configuration how long to keep
them: ace help config.`,
		Example: "  ace inbox prune --older-than 365d --dry-run",
	}
	command.DurationVar(c.Flags(), &age, "older-than", 0, "how `LONG` ago they came, at least 14d")
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 0, 0, []any{view.PrunedResult{}, inboxPrunePlan{}}, func(ctx context.Context, _ []string) error {
		return runInboxPrune(ctx, a, age, dry)
	})
}

// inboxPrunePlan is --dry-run.
type inboxPrunePlan struct {
	Action   string `json:"action"` // prune, or none
	Messages int64  `json:"messages"`
}

func runInboxPrune(ctx context.Context, a *command.Invocation, age time.Duration, dry bool) error {
	if age < config.MinInboxAge {
		return apperr.Usagef("--older-than is needed, and at least %dd", core.MinInboxAge/86400)
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	seconds := int64(age / time.Second)
	if dry {
		n, err := s.Endpoint().CountPrunable(ctx, seconds)
		if err != nil {
			return err
		}
		return a.PrintJSON(newInboxPrunePlan(n))
	}
	removed, err := s.Endpoint().PruneInbox(ctx, seconds)
	if err != nil {
		return err
	}
	return a.Print(view.PrunedResult{Removed: removed})
}

func newInboxPrunePlan(messages int64) inboxPrunePlan {
	if messages == 0 {
		return inboxPrunePlan{Action: "none"}
	}
	return inboxPrunePlan{"prune", messages}
}
