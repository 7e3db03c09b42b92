package roomcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

func newWithdrawCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "withdraw ID",
		ValidArgsFunction: cobra.NoFileCompletions,
		Short:             "Take a post back from all members",
		Long: `Take back a post of your own, or any post of a room that you own. Members delete
its text or file and keep a mark in its place. Copies that have not left yet are
stopped. You cannot undo this. It also works for a post that you have deleted
here. Repeat the command to ask the members again.

A member may already have read or copied the post, so replace a secret that you
have posted. The result names the members who keep the post because their ace is
too old. An agent can withdraw only the posts that it has written.`,
		Example: `  ace room read team          # shows the IDs
  ace room withdraw 3f9a01c2`,
	}
	return a.Leaf(c, 1, 1, []any{view.Withdrawal{}}, func(ctx context.Context, args []string) error {
		return withSession(ctx, a, func(s *app.Session) error {
			result, err := rooms.Of(s).Withdraw(ctx, args[0])
			if err != nil {
				return err
			}
			return a.Print(result)
		})
	})
}

func newShareCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "share ROOM MEMBER --last N",
		ValidArgsFunction: completeMember(a),
		Short:             "Give a member the earlier posts of a room",
		Long: `Give a member the last texts that you have of a room. That lets a newcomer catch
up, and it fills a new laptop. Files, held posts and the trash are left out.

The member sees the posts in ace room read, marked as shared by you, because
only you vouch for their authors. They are not in its inbox, and they wake no
agent. All members see that you have shared them. If the member refuses them,
the room shows you that. An agent cannot share.`,
		Example: `  ace room share team carol --last 50`,
	}
	last := c.Flags().Int("last", 0, "share the newest `N` texts, at most 1000")
	return a.Leaf(c, 2, 2, []any{view.Share{}}, func(ctx context.Context, args []string) error {
		if a.IsAutomatic() {
			return rooms.RefuseShare()
		}
		if *last < 1 || *last > room.MaxShare {
			return apperr.SetHint(apperr.Usagef("--last must be a number from 1 to %d", room.MaxShare), "say how many posts to share, such as --last 50")
		}
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
			limited, cancel := a.Deadline(ctx)
			defer cancel()
			peer, err := rooms.Of(s).FindMember(limited, in, args[1])
			if err != nil {
				return err
			}
			result, err := rooms.Of(s).Share(ctx, in, peer, *last)
			if err != nil {
				return err
			}
			return a.Print(result)
		})
	})
}
