package mailboxcmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

const deletionHelp = `

This cannot be undone. The messages are erased from the store's files, but not
from backups, and the peer keeps its copy. A deleted outgoing message is no
longer retried. A deleted received message does not return if its sender retries
it. A trade or task keeps its state.`

func newTrashDeleteCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "delete MESSAGE_ID... [flags]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Delete messages now",
		Long:              "Delete received or outgoing messages now, from any folder, or posts that a\nmember has shared with you." + deletionHelp,
		Example: `  ace trash delete 3f2a9c1e
  ace search from:builds --jq '.[].message_id' | xargs ace trash delete --yes`,
	}
	var from string
	addFromFlag(a, c, &from)
	whole := c.Flags().Bool("conversation", false, "also delete the earlier messages with the same peer, thread and folder")
	dry := c.Flags().Bool("dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, -1, []any{deletedResult{}, deletionPlan{}}, func(ctx context.Context, ids []string) error {
		s, sender, err := openWithPeer(ctx, a, from)
		if err != nil {
			return err
		}
		defer s.Close()
		var positions []mailbox.Position
		var extra deletionExtras
		for _, id := range ids {
			if postID := rooms.Of(s).FindShared(ctx, id); postID != "" {
				extra.shared = append(extra.shared, postID)
				continue
			}
			m, err := findMessage(ctx, s, id, sender)
			if err != nil {
				return apperr.SetHint(err, "nothing was deleted; ace search in:all shows the message IDs, and --from PEER selects a sender")
			}
			if m.Outgoing && m.IsPost() && m.State != core.StatePendingApproval {
				extra.withdraw = s.Command("room withdraw " + m.PostID[:view.MessageIDShown])
			}
			selection, err := selectionOf(ctx, s, m, *whole)
			if err != nil {
				return err
			}
			more, err := s.Mailbox().Positions(ctx, selection)
			if err != nil {
				return err
			}
			positions = append(positions, more...)
		}
		slices.Sort(positions)
		slices.Sort(extra.shared)
		extra.shared = slices.Compact(extra.shared)
		return runDelete(ctx, a, s, slices.Compact(positions), extra, *dry)
	})
}

func newTrashEmptyCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:     "empty [--dry-run]",
		Short:   "Delete all messages in the trash now",
		Long:    "Delete all messages in the trash now." + deletionHelp,
		Example: "  ace trash empty --yes",
	}
	dry := c.Flags().Bool("dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 0, 0, []any{deletedResult{}, deletionPlan{}}, func(ctx context.Context, _ []string) error {
		s, err := a.OpenLocal(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		trash, err := s.TrashContents(ctx)
		if err == nil {
			trash, err = ownPart(ctx, s, trash, mailbox.Query{Filter: mailbox.Filter{Folder: mailbox.Trash}})
		}
		if err != nil {
			return err
		}
		return runDelete(ctx, a, s, trash.Messages, deletionExtras{}, *dry)
	})
}

// deletionPlan is the result of --dry-run.
type deletionPlan struct {
	Action   string `json:"action"` // delete, or none
	Messages int    `json:"messages"`
}

// deletedResult counts the messages that were deleted and those that had to be kept.
type deletedResult struct {
	Deleted int `json:"deleted"`
	Kept    int `json:"kept"`
}

func (r deletedResult) Render(p *view.Page) {
	p.Line("deleted %s", view.Count(r.Deleted, "message"))
	if r.Kept > 0 {
		p.Line("kept %s: %s", view.Count(r.Kept, "message"), app.WhyKept)
	}
}

// deletionExtras is what a deletion has to do with rooms.
type deletionExtras struct {
	shared   []string // the IDs of the shared posts to delete, which are no messages
	withdraw string   // the command that withdraws a deleted own post, or ""
}

func runDelete(ctx context.Context, a *command.Invocation, s *app.Session, positions []mailbox.Position, extra deletionExtras, dry bool) error {
	switch n := len(positions) + len(extra.shared); {
	case dry && n == 0:
		return a.PrintJSON(deletionPlan{Action: "none"})
	case dry:
		return a.PrintJSON(deletionPlan{"delete", n})
	case n > 0:
		if err := a.Confirm(ctx, "Permanently delete "+view.Count(n, "message")+"?"); err != nil {
			return err
		}
	}
	d, err := s.DeleteMessages(ctx, mailbox.Selection{Messages: positions})
	var shared int
	if err == nil && len(extra.shared) > 0 {
		shared, err = s.Rooms().DeleteShared(ctx, extra.shared)
	}
	if err != nil {
		return err
	}
	if extra.withdraw != "" {
		a.Say("Members keep their copies of your post. To take it back: %s", extra.withdraw)
	}
	return a.Print(deletedResult{d.Deleted + shared, d.Kept})
}
