package roomcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/links"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const audience = "the members see"

func checkPeople(c *cobra.Command, flag string, people int) error {
	if c.Flags().Changed(flag) && (people < 1 || people >= room.MaxMembers) {
		return apperr.Usagef("--%s must be between 1 and %d", flag, room.MaxMembers-1)
	}
	return nil
}

func newCreateCmd(a *command.Invocation, h links.Host) *cobra.Command {
	var o links.MakeOptions
	var people int
	var membersOf string
	c := &cobra.Command{
		Use:               "create ROOM [--invite N | --members-of OLD] [flags]",
		ValidArgsFunction: cobra.NoFileCompletions,
		Short:             "Create a room, and a link for its first members",
		Long: `Create a room that you own. With --invite N, print a link that admits N people,
and wait until they have joined, as ace room invite does.

With --members-of OLD, invite the present members of another room. That carries
a room on if its owner is gone or has lost its data. Each member joins with ace
room accept.

Without an identity, this command creates one at --relay, or else at the relay
that runs under your account.`,
		Example: `  ace room create team --invite 4
  ace room create team --invite 4 --relay https://relay.example --no-wait
  ace room create crew --members-of team`,
	}
	o.AddTo(c.Flags(), audience)
	c.Flags().IntVar(&people, "invite", 0, "also make a link for `N` people")
	c.Flags().StringVar(&membersOf, "members-of", "", "invite the members of the room `OLD`")
	a.CompleteOption(c, "members-of", roomValues)
	command.NoEnv(c.Flags(), "invite")
	command.NoEnv(c.Flags(), "members-of")
	return a.Leaf(c, 1, 1, []any{view.RoomResult{}, view.PairingResult{}}, func(ctx context.Context, args []string) error {
		if flag := o.LinkFlag(); flag != "" && people == 0 {
			return apperr.Usagef("--%s needs --invite N", flag)
		}
		name := userinput.Trim(args[0])
		if err := checkPeople(c, "invite", people); err != nil {
			return err
		}
		if err := o.Check(); err != nil {
			return err
		}
		if err := app.AsUsage(room.CheckForm(name)); err != nil {
			return err
		}
		if c.Flags().Changed("members-of") {
			if people > 0 {
				return apperr.Usagef("give only one of --invite and --members-of")
			}
			return withRoom(ctx, a, membersOf, func(s *app.Session, old room.Room) error { return carryOn(ctx, a, s, old, name, o.DisplayName) })
		}
		s, err := h.Open(ctx, a, o.Options)
		if err != nil {
			return err
		}
		defer s.Close()
		in, err := createOnce(ctx, a, s, name, o.DisplayName, people)
		if err != nil {
			return err
		}
		if people > 0 {
			return inviteByLink(ctx, a, s, in, people, o)
		}
		defer a.Say("Next: %s", s.Command("room invite "+in.Name+" --people N"))
		return printRoom(ctx, a, s, in)
	})
}

// carryOn creates a room and invites the members of an old one.
func carryOn(ctx context.Context, a *command.Invocation, s *app.Session, old room.Room, name, ownName string) error {
	if old.State != room.Joined {
		return apperr.SetHint(fault.Wrapf(fault.NotPermitted, room.ErrNotMember, "room %s", old.Name), "ask a present member to run this command")
	}
	in, err := createOnce(ctx, a, s, name, cmp.Or(ownName, peers.Of(s).NameIn(old)), 0)
	if err != nil {
		return err
	}
	invited, err := rooms.Of(s).InviteMembersOf(ctx, in, old)
	if err != nil {
		return err
	}
	defer a.Say("Invited %s of %s. Each joins with: ace room accept %s", view.Count(invited, "member"), old.Name, in.Name)
	return printRoom(ctx, a, s, in)
}

// createOnce creates a room, or returns the one that an interrupted run has created.
func createOnce(ctx context.Context, a *command.Invocation, s *app.Session, name, ownName string, people int) (room.Room, error) {
	in, found, err := s.Rooms().Find(ctx, name)
	if err != nil {
		return in, err
	}
	if !found || rooms.Of(s).CheckOwner(ctx, in) != nil {
		return rooms.Of(s).Create(ctx, name, ownName)
	}
	if _, open, err := rooms.Of(s).OpenLink(ctx, in, people); err != nil {
		return in, err
	} else if open || len(in.Members) == 1 {
		a.Say("You already own the room %s, with %s.", in.Name, view.Count(len(in.Present()), "member"))
		return in, nil
	}
	return in, apperr.SetHint(apperr.Usagef("you already own a room %s, with %s", in.Name, view.Count(len(in.Present()), "member")),
		"to invite more people: %s", s.Command("room invite "+in.Name+" --people N"))
}

func newInviteCmd(a *command.Invocation) *cobra.Command {
	var o links.MakeOptions
	var people int
	var list bool
	var cancel string
	c := &cobra.Command{
		Use: "invite ROOM [CONTACT... | --people N] [flags]",
		ValidArgsFunction: func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return a.Complete(1, roomValues)(c, args, typed)
			}
			return a.Complete(-1, command.PeerValues)(c, args, typed)
		},
		Short: "Invite people with a link, or contacts by name",
		Long: `Print a link that admits N people to a room that you own, and wait until they
have used it with ace join. Share the link privately: it admits the first N
identities that use it. You can stop waiting at any time. The link keeps
working, and the same command shows it again.

At a private relay, the link carries a registration code. A relay that runs
under your account issues it automatically. Otherwise its operator runs ace
relay invite --people N, and you pass the code with --registration-code-file.

With CONTACT, no link is needed. The contact gets an invitation, and joins with
ace room accept.

With --json, the link and each new member are one line each.`,
		Example: `  ace room invite team --people 3 --expires 1d --qr
  ace room invite team bob carol
  ace room invite team --list`,
	}
	o.AddTo(c.Flags(), "the holders of the link see")
	c.Flags().IntVar(&people, "people", 0, "the link admits `N` people (default: show the open link, or admit one person)")
	c.Flags().BoolVar(&list, "list", false, "list the room's open links")
	c.Flags().StringVar(&cancel, "cancel", "", "cancel the link with this `ID`")
	command.NoEnv(c.Flags(), "people")
	return a.Leaf(c, 1, -1, []any{view.PairingResult{}, view.PairingList{}, view.RoomChange{}}, func(ctx context.Context, args []string) error {
		modes := 0
		for _, given := range []bool{len(args) > 1, people > 0 || o.LinkFlag() != "", list, cancel != ""} {
			if given {
				modes++
			}
		}
		if modes > 1 {
			return apperr.Usagef("give only one of CONTACT, the flags of a new link, --list and --cancel")
		}
		if err := checkPeople(c, "people", people); err != nil {
			return err
		}
		if err := o.Check(); err != nil {
			return err
		}
		return withRoom(ctx, a, args[0], func(s *app.Session, in room.Room) error {
			switch err := rooms.Of(s).CheckOwner(ctx, in); {
			case err != nil:
				return err
			case list:
				result, err := rooms.Of(s).Describe(ctx, in)
				if err != nil {
					return err
				}
				return a.Print(view.PairingList(result.Links))
			case cancel != "":
				return links.Cancel(ctx, a, s, cancel)
			case len(args) > 1:
				return inviteContacts(ctx, a, s, in, args[1:])
			}
			return inviteByLink(ctx, a, s, in, people, o)
		})
	})
}

func inviteContacts(ctx context.Context, a *command.Invocation, s *app.Session, in room.Room, contacts []string) error {
	return a.ForEach(ctx, contacts, func(typed string) error {
		limited, cancel := a.Deadline(ctx)
		defer cancel()
		peer, err := peers.Of(s).Resolve(limited, typed)
		if m, isMember := in.Named(typed); isMember && errors.Is(err, fault.UnknownPeer) {
			peer, err = m.ACEID, nil
		}
		if err != nil {
			return apperr.SetHint(err, "for people who are not your contacts, make a link: %s", s.Command("room invite "+in.Name+" --people N"))
		}
		result, err := rooms.Of(s).Invite(ctx, in, peer)
		if err != nil {
			return err
		}
		if !in.Has(peer) {
			defer a.Say("They join with ace room accept %s. Your next %s then adds them.", in.Title, s.Command("pull"))
		}
		return a.Print(result)
	})
}

// inviteByLink makes a link for a number of people, or for 0 shows the open one, and waits.
func inviteByLink(ctx context.Context, a *command.Invocation, s *app.Session, in room.Room, people int, o links.MakeOptions) error {
	open, exists, err := rooms.Of(s).OpenLink(ctx, in, people)
	if err != nil {
		return err
	}
	if exists && open.Places < people {
		a.Say("Your link for %d people has %s left. For %d more people, cancel it as shown below, and then run: %s",
			people, view.Count(open.Places, "place"), people, s.Command(fmt.Sprintf("room invite %s --people %d", in.Name, people)))
	}
	people = cmp.Or(open.Places, people, 1)
	who := fmt.Sprintf("%d people", people)
	if people == 1 {
		who = "one person"
	}
	made, err := links.Make(ctx, a, s, o, links.Request{For: who, Places: people, Exists: exists,
		Create: func(ctx context.Context, o core.LinkOptions) (core.CreatedLink, error) {
			return rooms.Of(s).CreateLink(ctx, in, people, o)
		}})
	if err != nil {
		return err
	}
	later := s.Command("pull") + " or a listener admits and introduces those who have used the link"
	if made.NeedsDecision {
		later = "run " + s.Command("pull") + " and " + s.Command("contact requests") + " to decide whether to admit them"
	}
	if o.NoWait {
		a.Say("Later, %s.", later)
		if people > wire.StrangerNetworkAllowance {
			a.Say("One pull may not admit everybody, because %s. %s", peers.NetworkAllowance, rooms.Of(s).HowToAdmitAll(in))
		}
		a.Services().OfferListener(ctx, s.Identity())
		return nil
	}
	a.Say("Waiting for %s. You can press Ctrl-C; later, %s.", who, later)
	waiting, cancel := a.GivenDeadline(ctx)
	defer cancel()
	err = rooms.Of(s).AwaitLink(waiting, in, made.ID, rooms.LinkWatcher{
		Decide: func(p core.Pairing) error { return links.Decide(waiting, a, s, p) },
		Joined: func(p core.Pairing) error { return printJoined(waiting, a, s, in.ID, p) },
	})
	if err != nil && waiting.Err() != nil {
		return apperr.SetHint(context.Cause(waiting), "nothing is lost; later, %s", later)
	}
	if err != nil {
		return err
	}
	a.Services().OfferListener(ctx, s.Identity())
	a.Say("Everyone has joined, and the link is used up. Next: %s", s.Command("send "+in.Name+` "Hello"`))
	return nil
}

func printJoined(ctx context.Context, a *command.Invocation, s *app.Session, roomID string, p core.Pairing) error {
	result, err := peers.Of(s).DescribePairing(ctx, p)
	if err != nil {
		return err
	}
	if a.Flags.JSON {
		return a.PrintJSON(result)
	}
	a.Say("%s has joined (%s).", termtext.Line(view.OrDash(result.PeerName)), view.ShortID(p.Peer))
	in, _, _ := s.Rooms().Find(ctx, roomID) // it is only advice
	if hint := rooms.Of(s).AfterJoin(ctx, in, p.Peer); hint != "" {
		a.Say("%s", hint)
	}
	return nil
}

func newAcceptCmd(a *command.Invocation) *cobra.Command {
	var name string
	var names core.PairingNames
	c := &cobra.Command{
		Use:               "accept ROOM [--name NAME] [flags]",
		ValidArgsFunction: a.Complete(1, invitationValues),
		Short:             "Join a room to which a contact has invited you",
		Long: `Accept an invitation that ace room list shows. Everybody whom the owner adds to
the room can then write to you. The room appears once the owner has answered.

An invitation to a room to which you already belong changes its owner. The
command shows both owners and asks for confirmation.`,
	}
	c.Flags().StringVar(&name, "name", "", "give the room this local `NAME`")
	c.Flags().StringVar(&names.DisplayName, "display-name", "", "the `NAME` that "+audience+" (default: your name in other rooms, or your handle, identity or login name)")
	command.NoEnv(c.Flags(), "name")
	return a.Leaf(c, 1, 1, []any{view.RoomSummary{}}, func(ctx context.Context, args []string) error {
		if err := names.Check(); err != nil {
			return app.AsUsage(err)
		}
		return withSession(ctx, a, func(s *app.Session) error {
			i, err := rooms.Of(s).FindInvitation(ctx, args[0])
			if err != nil {
				if in, missing := rooms.Of(s).Find(ctx, cmp.Or(name, args[0])); missing == nil && in.State == room.Joined && errors.Is(err, fault.UnknownPeer) {
					return a.Print(rooms.Of(s).Summarize(ctx, in)) // the command is a repetition
				}
				return err
			}
			if change := rooms.Of(s).OwnerChange(ctx, i); change == "" {
				err = rooms.Of(s).Accept(ctx, i, name, names.DisplayName)
			} else if err = a.Confirm(ctx, change+" Follow the new owner?"); err == nil {
				err = rooms.Of(s).AcceptOwner(ctx, i)
			}
			if err != nil {
				return err
			}

			former, _, _ := s.Rooms().Find(ctx, i.Room) // it is only advice
			if note := rooms.Of(s).ExplainOwnName(former, names.DisplayName); note != "" {
				a.Say("%s", note)
			}

			i.Accepted = true
			defer a.Say("The room appears once its owner has answered. To check: %s", s.Command("room list"))
			return a.Print(rooms.Of(s).SummarizeInvitation(ctx, i))
		})
	})
}

func newDeclineCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "decline ROOM",
		ValidArgsFunction: a.Complete(1, invitationValues),
		Short:             "Decline an invitation to a room",
		Long:              "Decline an invitation that ace room list shows. Its sender is not blocked.",
	}
	return a.Leaf(c, 1, 1, []any{view.RoomSummary{}}, func(ctx context.Context, args []string) error {
		return withSession(ctx, a, func(s *app.Session) error {
			i, err := rooms.Of(s).FindInvitation(ctx, args[0])
			if err != nil {
				return err
			}
			if err := rooms.Of(s).Decline(ctx, i); err != nil {
				return err
			}
			result := rooms.Of(s).SummarizeInvitation(ctx, i)
			result.State = view.RoomDeclined
			return a.Print(result)
		})
	})
}
