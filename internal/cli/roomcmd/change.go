package roomcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// withMember is withRoom for an owner's command whose arguments are a room and a member.
func withMember(ctx context.Context, a *command.Invocation, args []string, f func(s *app.Session, in room.Room, peer, name string) error) error {
	return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
		if err := rooms.Of(s).CheckOwner(ctx, in); err != nil {
			return err
		}
		limited, cancel := a.Deadline(ctx)
		defer cancel()
		peer, err := rooms.Of(s).FindMember(limited, in, args[1])
		if err != nil {
			return err
		}
		if peer == s.ACEID() {
			return apperr.SetHint(apperr.Usagef("that is you, the owner of %s", in.Name), "to leave, hand the room to another member with %s, and then run %s",
				s.Command("room transfer"), s.Command("room leave "+in.Name))
		}
		return f(s, in, peer, termtext.Line(rooms.Of(s).NameOf(ctx, in, peer)))
	})
}

func newRemoveCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "remove ROOM MEMBER",
		ValidArgsFunction: completeMember(a),
		Short:             "Remove a member, or withdraw an invitation",
		Long: `Remove a member from a room that you own. The room's open links are cancelled,
because the member may hold one.

The member keeps the posts that it has, and gets those of authors who have not
heard of the removal yet. It can still write only to those who have given it a
name or paired with it. If the member is away, ace pull or a listener repeats
the notice of its removal.`,
	}
	return a.Leaf(c, 2, 2, []any{view.RoomChange{}}, func(ctx context.Context, args []string) error {
		return withMember(ctx, a, args, func(s *app.Session, in room.Room, peer, name string) error {
			if in.Has(peer) {
				peers.Of(s).WarnOfOldMembers(ctx, in, a.Warn)
				if err := a.Confirm(ctx, "Remove "+name+" from "+in.Name+"?"); err != nil {
					return err
				}
			}
			result, err := rooms.Of(s).Remove(ctx, in, peer)
			if err != nil {
				return err
			}
			err = a.Print(result)
			if n := result.CancelledLinks; n > 0 {
				a.Say("This cancelled %s. To make a new one: %s", view.Count(n, "open link"), s.Command("room invite "+in.Name+" --people N"))
			}
			after, _, _ := s.Rooms().Find(ctx, in.ID) // it only adds a remark
			if m, found := after.Namesake(peer); found {
				a.Say("Names stay fixed, so nobody else becomes %s. If %s is the same person, use that name from now on.", name, termtext.Line(in.Name+"/"+m.Name))
			}
			if result.StaysContact {
				contact := peers.Of(s).PeerArgument(ctx, peer)
				a.Say("%s stays your contact, and can still write to you. To end that: %s", termtext.Line(contact), s.Command("contact revoke "+contact))
			}
			if m, _ := in.Member(peer); m.Relay == s.Relay() {
				sayHowToEndRelayUse(ctx, a, s, peer)
			}
			return err
		})
	})
}

func sayHowToEndRelayUse(ctx context.Context, a *command.Invocation, s *app.Session, peer string) {
	own := a.LinkCodes(s.Endpoint()).IssuesAt(ctx, s.Relay())
	if !own && s.Identity().Settings.RegisteredWith == "" { // the relay is not known to be private
		return
	}
	who := "its operator runs"
	if own {
		who = "run"
	}
	a.Say("They can still use your private relay. To end that, %s:", who)
	a.Say("  ace relay id suspend %s", peer)
	a.Say("  ace relay id purge %s", peer)
}

func newTransferCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "transfer ROOM MEMBER",
		ValidArgsFunction: completeMember(a),
		Short:             "Make another member the owner",
		Long: `Hand a room that you own to another member. You stay a member. Your open links
and invitations stop working, and only the new owner can hand the room back.`,
	}
	return a.Leaf(c, 2, 2, []any{view.RoomChange{}}, func(ctx context.Context, args []string) error {
		return withMember(ctx, a, args, func(s *app.Session, in room.Room, peer, name string) error {
			if in.Has(peer) { // Transfer refuses anybody else
				if risk := rooms.Of(s).TransferRisk(ctx, in, peer); risk != "" {
					a.Warn("%s", risk)
				}
				for _, line := range rooms.Of(s).RelayDependence(ctx, in, name) {
					a.Warn("%s", line)
				}
				if err := a.Confirm(ctx, "Make "+name+" the owner of "+in.Name+"? You cannot undo that."); err != nil {
					return err
				}
			}
			result, err := rooms.Of(s).Transfer(ctx, in, peer)
			if err != nil {
				return err
			}
			return a.Print(result)
		})
	})
}

func newLeaveCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "leave ROOM",
		ValidArgsFunction: a.Complete(1, roomValues),
		Short:             "Leave a room",
		Long: `Leave a room. You keep its posts. Your queued posts are still delivered, except
to members who cannot be reached in time; the command names those. A member can
still write to you only if you have chosen that, for example by pairing or by
giving it a name.

If the owner is away, the other members pass your leave on. To delete the room
and its posts afterwards, run ace room delete.

The owner of a room with other members must first run ace room transfer.`,
	}
	return a.Leaf(c, 1, 1, []any{view.RoomSummary{}}, func(ctx context.Context, args []string) error {
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
			if err := rooms.Of(s).CheckLeave(in); err != nil {
				return err
			}
			if in.State == room.Joined {
				for _, line := range rooms.Of(s).RelayDependence(ctx, in, "") {
					a.Warn("%s", line)
				}
				question := "Leave " + in.Name + "? To return, you need a new invitation."
				if risk := rooms.Of(s).PostsAtRisk(ctx, in); risk != "" {
					question = "Note that " + risk + ". " + question
				}
				if err := a.Confirm(ctx, question); err != nil {
					return err
				}
			}
			result, err := rooms.Of(s).Leave(ctx, in)
			if err != nil {
				return err
			}
			return a.Print(result)
		})
	})
}

func newRenameCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "rename ROOM NAME",
		ValidArgsFunction: a.Complete(1, roomValues),
		Short:             "Change your name for a room",
		Long: `Change your local name for a room. The other members keep theirs. If you own the
room, those who join later get the new name.`,
	}
	return a.Leaf(c, 2, 2, []any{renamedResult{}}, func(ctx context.Context, args []string) error {
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
			result, err := rooms.Of(s).Rename(ctx, in, args[1])
			if err != nil {
				return err
			}
			return a.Print(renamedResult{result, in.Name})
		})
	})
}

// renamedResult is a room after ace room rename.
type renamedResult struct {
	view.RoomSummary
	oldName string
}

func (r renamedResult) Render(p *view.Page) {
	p.Line("renamed %s to %s; other members keep their names for it", r.oldName, view.OrDash(r.Name))
}
