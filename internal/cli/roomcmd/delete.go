package roomcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

const deleteRoom app.OwnerAction = "delete a room"

func newDeleteCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "delete ROOM",
		ValidArgsFunction: a.Complete(1, roomValues),
		Short:             "Delete a room that you no longer belong to",
		Long: `Delete a room that you have left, or from which you were removed. This deletes
its posts and the names of its members on this machine, and frees the room's
name. Your private messages with its members stay. The command refuses while one
of your posts has no receipt.`,
	}
	return a.Leaf(c, 1, 1, []any{deletedResult{}}, func(ctx context.Context, args []string) error {
		if err := a.LeaveToOwner(deleteRoom); err != nil {
			return err
		}
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
			if in.State != room.Joined { // Delete refuses any other room
				if err := a.Confirm(ctx, "Delete "+in.Name+" and all of its posts? You cannot undo that."); err != nil {
					return err
				}
			}
			posts, err := rooms.Of(s).Delete(ctx, in)
			if err != nil {
				return err
			}
			return a.Print(deletedResult{in.ID, in.Name, posts})
		})
	})
}

// deletedResult is the result of ace room delete.
type deletedResult struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Posts int    `json:"deleted_posts"`
}

func (r deletedResult) Render(p *view.Page) {
	p.Line("deleted %s, with %s", r.Name, view.Count(r.Posts, "post"))
}
