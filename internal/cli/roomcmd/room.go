// Package roomcmd implements ace room, which manages the membership of rooms.
package roomcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/links"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// RoomCmd returns the constructor of ace room.
func RoomCmd(h links.Host) func(*command.Invocation) *cobra.Command {
	return func(a *command.Invocation) *cobra.Command {
		return a.Group(&cobra.Command{
			Use:   "room",
			Short: "Bring a team and its agents into one conversation",
			Long: `A room is a conversation of up to 100 members, who may use different relays. Its
owner decides who is a member. Write to all with ace send ROOM, and to one
member with ace send ROOM/NAME.`,
			Example: `  ace room create team --invite 4   # prints a link; the others run ace join
  ace send team "Friday works"
  ace room show team`,
		}, newCreateCmd(a, h), newInviteCmd(a), newListCmd(a), newShowCmd(a), newReadCmd(a), newAcceptCmd(a), newDeclineCmd(a),
			newRemoveCmd(a), newLeaveCmd(a), newRenameCmd(a), newTransferCmd(a), newDeleteCmd(a), newMuteCmd(a), newUnmuteCmd(a),
			newWithdrawCmd(a), newShareCmd(a))
	}
}

// withSession opens the identity, fetches the newest rosters and calls f.
func withSession(ctx context.Context, a *command.Invocation, f func(*app.Session) error) error {
	s, err := a.OpenSigning(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	rooms.Of(s).Refresh(ctx)
	return f(s)
}

// withRoom is withSession for a command about one room.
func withRoom(ctx context.Context, a *command.Invocation, typed string, f func(*app.Session, room.Room) error) error {
	return withSession(ctx, a, func(s *app.Session) error {
		in, err := rooms.Of(s).Find(ctx, typed)
		if err != nil {
			return err
		}
		return f(s, in)
	})
}

func newListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List your rooms and the invitations to you",
		Long: `List your rooms. The state is member, left or removed. It is invited while an
invitation awaits your decision, and joining until the owner has answered.

A terminal and --json also show how many posts you have not seen, and whether
the room is muted. Reading the room at a terminal clears that count.`,
	}
	return a.Leaf(c, 0, 0, []any{view.RoomList{}}, func(ctx context.Context, _ []string) error {
		return withSession(ctx, a, func(s *app.Session) error {
			list, err := rooms.Of(s).List(ctx)
			if err != nil {
				return err
			}
			if len(list) == 0 {
				a.Say("You have no rooms. To create one: %s", s.Command("room create NAME --invite N"))
			}
			err = a.Print(list)
			var failed []string
			if a.Audience() == news.Person { // ace pull tells scripts, in its JSON
				failed = rooms.Of(s).TakeFailedJoins(ctx)
			}
			for _, line := range slices.Concat(failed, rooms.Of(s).JoinNotices(ctx), rooms.Of(s).InvitationNotices(ctx)) {
				a.Say("%s", line)
			}
			return err
		})
	})
}

func newShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "show ROOM",
		ValidArgsFunction: a.Complete(1, roomValues),
		Short:             "Show the members and open links of a room",
		Long: `Show a room's owner, members, invited contacts and open links.

A new member cannot be reached until that member and another one, usually the
owner, have been online to pass on the introductions. Your posts to it wait in
the outbox.`,
	}
	return a.Leaf(c, 1, 1, []any{view.RoomResult{}}, func(ctx context.Context, args []string) error {
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error { return printRoom(ctx, a, s, in) })
	})
}

func printRoom(ctx context.Context, a *command.Invocation, s *app.Session, in room.Room) error {
	result, err := rooms.Of(s).Describe(ctx, in)
	if err != nil {
		return err
	}
	peers.Of(s).WarnOfOldMembers(ctx, in, a.Warn)
	return a.Print(result)
}

func roomValues(a *command.Invocation) []command.Offered { return offer(a.Known().Rooms) }

func invitationValues(a *command.Invocation) []command.Offered {
	return offer(a.Known().RoomInvitations)
}

func offer(pairs [][2]string) (list []command.Offered) {
	for _, p := range pairs {
		list = append(list, command.Offered{Value: p[0], About: p[1]})
	}
	return list
}

// completeMember completes a room, and then one of its members.
func completeMember(a *command.Invocation) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.Complete(2, func(a *command.Invocation) (list []command.Offered) {
			if len(args) == 0 {
				return roomValues(a)
			}
			for _, m := range a.Known().RoomMembers {
				if name, ok := strings.CutPrefix(m[0], args[0]+"/"); ok {
					list = append(list, command.Offered{Value: name, About: view.ShortID(m[1])})
				}
			}
			return list
		})(c, args, typed)
	}
}
