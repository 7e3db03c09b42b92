// Package rooms holds the rules for the membership of rooms that all front ends share: how
// names resolve, what a command waits for, and which next step an error names. Package
// room implements the protocol.
//
// Start with [Of]. A front end that acts for an agent checks its admission scope before it
// calls a method that changes the membership.
package rooms

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// AfterLostData is the advice for a user whose rooms were lost with the identity's data.
const AfterLostData = "if you have lost your data, ask the room's owner for a new link, or if you were the owner, ask a member to run ace room create NAME --members-of ROOM"

// Service works on the rooms of a session. It is safe for concurrent use.
type Service struct {
	s     *app.Session
	peers *peers.Service
}

// Of returns the service for s. It is cheap, because all its state is in the store.
func Of(s *app.Session) Service { return Service{s, peers.Of(s)} }

// Find returns the room with a typed name or ID. Code: unknown_peer.
func (r Service) Find(ctx context.Context, typed string) (room.Room, error) {
	found, ok, err := r.s.Rooms().Find(ctx, userinput.Trim(typed))
	if err != nil || ok {
		return found, err
	}
	missing := fault.New(fault.UnknownPeer, "you have no room %.80q", typed)
	if i, err := r.FindInvitation(ctx, typed); err == nil && !i.Accepted {
		return found, apperr.SetHint(missing, "you are invited to it: %s", r.s.Command("room accept "+i.Title))
	}
	if join, ok := r.peers.JoinOfRoom(ctx, userinput.Trim(typed)); ok {
		if progress := r.peers.ProgressOf(ctx, join); progress.Queued {
			return found, apperr.SetHint(fault.New(fault.UnknownPeer, "you have not entered %.80q yet: %s", typed, progress.State), "%s", progress.Next)
		}
	}
	if join, ok := r.pendingJoin(ctx, userinput.Trim(typed)); ok {
		return found, apperr.SetHint(fault.New(fault.UnknownPeer, "you have not entered %.80q yet: your request to join a room waits for its owner, %s",
			typed, termtext.Line(cmp.Or(r.petname(ctx, join.Owner), view.ShortID(join.Owner)))),
			"the owner must run ace pull or ace listen; then try again, or see %s", r.s.Command("room list"))
	}
	err = apperr.SetHint(missing, "list your rooms: %s; %s", r.s.Command("room list"), AfterLostData)
	return found, r.peers.SuggestRoom(ctx, err, typed)
}

// pendingJoin returns a join whose room may get a typed name or ID. A link does not reveal
// the name of its room.
func (r Service) pendingJoin(ctx context.Context, typed string) (view.RoomSummary, bool) {
	list, _ := r.List(ctx) // it only improves an error
	for _, in := range list {
		if in.State == view.RoomJoining && (in.Name == nil || strings.EqualFold(*in.Name, typed) || in.ID != nil && *in.ID == typed) {
			return in, true
		}
	}
	return view.RoomSummary{}, false
}

// FindMember resolves bob, team/bob, a petname or an ACE ID. A word that is the name of one
// member and the petname of another peer is an error.
func (r Service) FindMember(ctx context.Context, in room.Room, typed string) (string, error) {
	typed = userinput.Trim(typed)
	prefix, name, qualified := strings.Cut(typed, "/")
	if qualified && strings.EqualFold(prefix, in.Name) {
		typed = name
	} else {
		qualified = false
	}
	m, isMember := in.Named(typed)
	if isMember && (qualified || !r.peers.NamesContact(ctx, typed)) {
		return m.ACEID, nil
	}
	var peer string
	err := error(fault.New(fault.UnknownPeer, "%s has no member %.80q", in.Name, typed))
	if !qualified && (r.peers.IsNameOrID(ctx, typed) || strings.ContainsAny(typed, "@/")) {
		peer, err = r.peers.Resolve(ctx, typed)
	}
	if err == nil && isMember && peer != m.ACEID {
		return "", apperr.SetHint(apperr.Usagef("%s is the name of a member, and your name for another peer", typed),
			"give %s/%s for the member, or %s for the other peer", in.Name, m.Name, peer)
	}
	return peer, apperr.DefaultHint(err, "list the members: %s", r.s.Command("room show "+in.Name))
}

// NameOf returns team/bob for a member, and otherwise the peer's petname or ACE ID.
func (r Service) NameOf(ctx context.Context, in room.Room, peer string) string {
	if m, ok := in.Member(peer); ok {
		return in.Name + "/" + m.Name
	}
	return cmp.Or(r.petname(ctx, peer), peer)
}

func (r Service) petname(ctx context.Context, peer string) string {
	names, _ := r.s.Mailbox().PeerNames(ctx, peer) // the ID serves too
	return names.Petname
}

// Summarize returns the entry of a room in a list.
func (r Service) Summarize(ctx context.Context, in room.Room) view.RoomSummary {
	a, _ := r.s.Rooms().Attention(ctx, in.ID) // the caller's own work reports a failing store
	return view.RoomSummary{
		ID: &in.ID, Name: &in.Name, State: string(in.State), Members: len(in.Present()), Unread: int(a.Unseen), Muted: a.Muted,
		Owner: in.Owner, OwnerName: view.OrNull(r.NameOf(ctx, in, in.Owner)),
	}
}

// List returns the rooms, then the invitations from contacts, then the unfinished joins.
// A former room has one entry, even while the user asks to join it again.
func (r Service) List(ctx context.Context) (view.RoomList, error) {
	all, err := r.s.Rooms().List(ctx)
	invitations, err2 := r.s.Rooms().Invitations(ctx)
	joins, err3 := r.peers.WaitingJoins(ctx)
	if err := cmp.Or(err, err2, err3); err != nil {
		return nil, err
	}
	list := view.RoomList{}
	for _, in := range all {
		list = append(list, r.Summarize(ctx, in))
	}
	for _, i := range invitations {
		if i.Outgoing {
			continue
		}
		if former := slices.IndexFunc(all, func(in room.Room) bool { return in.ID == i.Room && in.State != room.Joined }); former >= 0 && i.Accepted {
			list[former].State = view.RoomJoining
		} else {
			list = append(list, r.SummarizeInvitation(ctx, i))
		}
	}
	for _, p := range joins {
		if !p.ForRoom {
			continue
		}
		joining := r.SummarizeJoin(ctx, p)
		if former := slices.IndexFunc(all, func(in room.Room) bool { return in.State != room.Joined && peers.MayLeadInto(p, in) }); former >= 0 {
			list[former].Request = joining.Request
		} else {
			list = append(list, joining)
		}
	}
	return list, nil
}

// SummarizeJoin returns the entry of a join whose room has not arrived.
func (r Service) SummarizeJoin(ctx context.Context, p core.Pairing) view.RoomSummary {
	request := core.StateRelayed
	if r.peers.ProgressOf(ctx, p).Queued {
		request = core.StateQueued
	}
	return view.RoomSummary{Name: view.OrNull(p.Room), State: view.RoomJoining, Owner: p.Peer, OwnerName: view.OrNull(r.petname(ctx, p.Peer)), Request: request}
}

// SummarizeInvitation returns the entry of a contact's invitation in a list.
func (r Service) SummarizeInvitation(ctx context.Context, i room.Invitation) view.RoomSummary {
	state := view.RoomInvited
	if i.Accepted {
		state = view.RoomJoining
	}
	return view.RoomSummary{ID: &i.Room, Name: &i.Title, State: state, Members: i.Members, Owner: i.Peer, OwnerName: view.OrNull(r.petname(ctx, i.Peer))}
}

// Describe returns the members of a room, its invited contacts and its open links.
func (r Service) Describe(ctx context.Context, in room.Room) (view.RoomResult, error) {
	result := view.RoomResult{
		ID: in.ID, Name: in.Name, State: string(in.State), Owner: in.Owner,
		Members: []view.RoomMember{}, Invited: []view.RoomInvitee{}, Links: []view.PairingResult{},
	}
	statuses, err := r.s.Rooms().Statuses(ctx, in)
	invitations, err2 := r.s.Rooms().Invitations(ctx)
	links, err3 := r.linksOf(ctx, in)
	if err := cmp.Or(err, err2, err3); err != nil || in.State != room.Joined { // a former member gets no rosters
		return result, err
	}
	for _, m := range in.Present() {
		result.Members = append(result.Members, view.RoomMember{
			ACEID: m.ACEID, Name: r.NameOf(ctx, in, m.ACEID), Owner: m.ACEID == in.Owner, Relay: m.Relay, JoinedAt: m.JoinedAt,
			Connection: cmp.Or(string(statuses[m.ACEID].Connection), "self"),
		})
	}
	for _, i := range invitations {
		if i.Outgoing && i.Room == in.ID {
			result.Invited = append(result.Invited, view.RoomInvitee{ACEID: i.Peer, PeerName: view.OrNull(r.petname(ctx, i.Peer)), ExpiresAt: i.ExpiresAt})
		}
	}
	for _, p := range links {
		if p.State == core.PairingWaiting || p.State == core.PairingConfirming {
			result.Links = append(result.Links, r.peers.PairingResult(ctx, p))
		}
	}
	return result, nil
}

// linksOf returns the links that this identity has made for a room, and their taken places.
func (r Service) linksOf(ctx context.Context, in room.Room) ([]core.Pairing, error) {
	list, err := r.s.Endpoint().Pairings(ctx)
	return slices.DeleteFunc(list, func(p core.Pairing) bool { return p.Joining || p.Room != in.ID }), err
}

// explain adds the next step to an error of package room.
func (r Service) explain(err error, in room.Room) error {
	switch {
	case errors.Is(err, room.ErrNameTaken):
		return apperr.SetHint(app.AsUsage(err), "choose another name; a room keeps its name even after you leave, until you run %s or %s",
			r.s.Command("room rename ROOM NAME"), r.s.Command("room delete ROOM"))
	case errors.Is(err, room.ErrNotOwner):
		return apperr.SetHint(err, "ask the owner to do it, or to hand the room over with ace room transfer; if the owner is gone or has lost its data, %s",
			peers.Of(r.s).HowToCarryOn(context.Background(), in))
	case errors.Is(err, room.ErrUnconfirmed):
		return apperr.SetHint(err, "the room may have another owner by now; wait until a member has run ace pull, and then try again")
	case errors.Is(err, room.ErrStillMember):
		return apperr.SetHint(err, "first leave it: %s", r.s.Command("room leave "+in.Name))
	case errors.Is(err, room.ErrPostsPending):
		ids, _ := r.s.Rooms().PendingPosts(context.Background(), in.ID) // it only improves an error
		return apperr.SetHint(err, "try again when the members have fetched them; or give them up, so that they may never arrive: %s",
			r.s.Command("outbox abandon "+strings.Join(ids, " ")))
	case errors.Is(err, room.ErrNotMember):
		return apperr.SetHint(err, "%s", r.peers.HowToRejoin(context.Background(), in))
	case errors.Is(err, room.ErrOwnerStays):
		return apperr.SetHint(err, "first hand it over: %s; or, if nobody else uses it, remove the others: %s",
			r.s.Command("room transfer "+in.Name+" MEMBER"), r.s.Command("room remove "+in.Name+" MEMBER"))
	case errors.Is(err, room.ErrPeerLacksRooms):
		return apperr.SetHint(err, "ask them to update ace and to run ace publish, and then invite them again")
	case errors.Is(err, fault.InvalidArgument):
		return app.AsUsage(err)
	}
	return err
}
