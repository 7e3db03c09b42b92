package mcp

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

func roomsTool() tool {
	needsRoom, needsPeer := []string{"room"}, []string{"room", "peer"}
	return tool{
		name:  "ace_rooms",
		about: "Rooms are shared conversations.",
		details: []clause{
			say("A room's name works as to in %s and %s, and as from in %s, whose action conversation is the transcript.", aceSend, aceAsk, aceInbox),
			say("A post wakes agents only if it answers them or has @MEMBER or @all."),
		},
		parameters: []parameter{
			text("room", maxName, "Its name or ID."),
			text("peer", maxTarget, "A contact or member."),
			integer("people", 1, room.MaxMembers-1, "For a link. Default 1."),
			text("cursor", maxName, "From the previous page."),
		},
		actions: []action{
			{"list", token.Read, (*call).listRooms, nil, "list rooms and invitations, or the members of room (default)"},
			{"create", token.Admission, (*call).createRoom, needsRoom, "create room"},
			{"invite", token.Admission, (*call).inviteToRoom, needsRoom, "invite peer, or make a link to share privately"},
			{"accept", token.Admission, (*call).acceptRoom, needsRoom, "accept the invitation to room"},
			{"remove", token.Admission, changeMember(rooms.Service.Remove), needsPeer, "remove peer"},
			{"transfer", token.Admission, changeMember(rooms.Service.Transfer), needsPeer, "make peer the owner"},
			{"leave", token.Admission, (*call).leaveRoom, needsRoom, "leave room"},
		},
		defaultAction: "list",
	}
}

func (c *call) rooms() rooms.Service { return rooms.Of(c.session) }

func describeRoom(r view.RoomSummary) object {
	described := object{"roomId": r.ID, "room": r.Name, "state": r.State, "memberCount": r.Members, "owner": r.Owner}
	if r.Request != "" {
		described["request"] = r.Request
	}
	return described
}

func roomResult(r view.RoomSummary) result { return newResult(describeRoom(r)) }

func (c *call) listRooms(ctx context.Context) (result, error) {
	if c.args.has("room") {
		return c.listMembers(ctx)
	}
	all, err := c.rooms().List(ctx)
	if err != nil {
		return result{}, err
	}
	l, cursor, err := page(c, all, maxPage, describeRoom)
	return newResult(object{"rooms": l.entries, "cursor": cursor}), err
}

func (c *call) listMembers(ctx context.Context) (result, error) {
	in, err := c.rooms().Find(ctx, c.args.text("room"))
	if err != nil {
		return result{}, err
	}
	described, err := c.rooms().Describe(ctx, in)
	if err != nil {
		return result{}, err
	}
	l, cursor, err := page(c, described.Members, maxPage, func(m view.RoomMember) object {
		listed, _ := in.Member(m.ACEID)
		return object{"aceId": m.ACEID, "name": m.Name, "mention": "@" + listed.Name, "connection": m.Connection}
	})
	members := describeRoom(c.rooms().Summarize(ctx, in))
	members["members"], members["cursor"] = l.entries, cursor
	return newResult(members, "members[].name", "members[].mention"), err
}

func (c *call) createRoom(ctx context.Context) (result, error) {
	in, err := c.rooms().Create(ctx, c.args.text("room"), "")
	if err != nil {
		return result{}, err
	}
	return roomResult(c.rooms().Summarize(c.lifetime, in)), nil
}

func (c *call) inviteToRoom(ctx context.Context) (result, error) {
	if c.args.has("peer") && c.args.has("people") {
		return result{}, badArgument("omit peer to make a link, or people to invite a contact", "the action invite takes either peer or people")
	}
	in, err := c.rooms().Find(ctx, c.args.text("room"))
	if err != nil {
		return result{}, err
	}
	if !c.args.has("peer") {
		made, err := c.rooms().CreateLink(ctx, in, c.args.integer("people", 1), core.LinkOptions{})
		if err != nil {
			return result{}, err
		}
		return newResult(object{"link": made.Link.Reveal(), "linkId": made.ID, "expiresAt": made.ExpiresAt}), nil
	}
	if c.peer, err = c.peers.Resolve(ctx, c.args.text("peer")); err != nil {
		return result{}, err
	}
	change, err := c.rooms().Invite(ctx, in, c.peer)
	return changeResult(change), err
}

func changeResult(change view.RoomChange) result {
	return newResult(object{"room": change.Room, "aceId": change.ACEID, "state": change.Action, "cancelledLinks": change.CancelledLinks})
}

// changeMember returns the action that applies an owner's operation to the member peer.
func changeMember(do func(rooms.Service, context.Context, room.Room, string) (view.RoomChange, error)) func(*call, context.Context) (result, error) {
	return func(c *call, ctx context.Context) (result, error) {
		in, err := c.rooms().Find(ctx, c.args.text("room"))
		if err != nil {
			return result{}, err
		}
		if c.peer, err = c.rooms().FindMember(ctx, in, c.args.text("peer")); err != nil {
			return result{}, err
		}
		change, err := do(c.rooms(), ctx, in, c.peer)
		return changeResult(change), err
	}
}

func (c *call) acceptRoom(ctx context.Context) (result, error) {
	invitation, err := c.rooms().FindInvitation(ctx, c.args.text("room"))
	if err != nil {
		return result{}, err
	}
	c.peer, invitation.Accepted = invitation.Peer, true
	return roomResult(c.rooms().SummarizeInvitation(ctx, invitation)), c.rooms().Accept(ctx, invitation, "", "")
}

func (c *call) leaveRoom(ctx context.Context) (result, error) {
	in, err := c.rooms().Find(ctx, c.args.text("room"))
	if err != nil {
		return result{}, err
	}
	left, err := c.rooms().Leave(ctx, in)
	return roomResult(left), err
}

// awaitRoom returns the room into which a join leads, or the state joining.
func (c *call) awaitRoom(joinID string) (result, error) {
	return c.await(c.lifetime, func(ctx context.Context) (result, bool, error) {
		if in, entered, err := c.rooms().Entered(ctx, joinID); err != nil || entered {
			return roomResult(c.rooms().Summarize(ctx, in)), true, err
		}
		p, _, err := c.endpoint.Pairing(ctx, joinID)
		if err != nil {
			return result{}, false, err
		}
		return roomResult(c.rooms().SummarizeJoin(ctx, p)), false, c.peers.PairingError(p)
	})
}
