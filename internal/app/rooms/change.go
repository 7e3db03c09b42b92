package rooms

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Create makes a room that this identity owns. ownName is the name that the members see, or
// "" for the name from other rooms.
func (r Service) Create(ctx context.Context, name, ownName string) (room.Room, error) {
	if r.s.Relay() == "" {
		return room.Room{}, r.s.App().ErrNoRelay(r.s.Identity())
	}
	made, err := r.s.Rooms().Create(ctx, userinput.Trim(name), cmp.Or(ownName, r.peers.NameForRoom(ctx)), r.s.Relay())
	return made, r.explain(err, made)
}

// CheckOwner returns an error unless this identity owns a room. Call it before asking the
// user to confirm a change. Code: not_permitted.
func (r Service) CheckOwner(ctx context.Context, in room.Room) error {
	return r.explain(r.s.Rooms().CheckOwner(ctx, in.ID), in)
}

// change runs an owner's operation that concerns a peer, within the timeout.
func (r Service) change(ctx context.Context, in room.Room, peer, action string, do func(ctx context.Context, roomID, peer string) error) (view.RoomChange, error) {
	result := view.RoomChange{Room: in.Name, Action: action, ACEID: peer, PeerName: r.NameOf(ctx, in, peer)}
	if err := r.peers.LeaveLinkToOwner(ctx, peer); err != nil {
		return result, err
	}
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	return result, r.explain(do(ctx, in.ID, peer), in)
}

// Invite offers a contact a place in a room. A member gets the roster again.
func (r Service) Invite(ctx context.Context, in room.Room, peer string) (view.RoomChange, error) {
	action := "invited"
	if in.Has(peer) {
		action = "member"
	}
	result, err := r.change(ctx, in, peer, action, r.s.Rooms().Invite)
	if errors.Is(err, fault.NotPermitted) {
		err = apperr.DefaultHint(err, "give them a link instead: %s", r.s.Command("room invite "+in.Name))
	}
	return result, err
}

// Remove removes a member and cancels the room's unused links, or withdraws an invitation.
func (r Service) Remove(ctx context.Context, in room.Room, peer string) (view.RoomChange, error) {
	action, cancelled := "removed", 0
	if _, known := in.Member(peer); !known {
		action = "uninvited"
	}
	result, err := r.change(ctx, in, peer, action, func(ctx context.Context, roomID, peer string) (err error) {
		cancelled, err = r.s.Rooms().Remove(ctx, roomID, peer)
		return err
	})
	result.CancelledLinks = cancelled
	if err == nil && action == "removed" {
		result.StaysContact, _ = r.staysContact(ctx, peer) // the removal has succeeded in any case
		r.warnOfUntold(ctx, in.ID)
	}
	return result, err
}

// Transfer makes a member the owner.
func (r Service) Transfer(ctx context.Context, in room.Room, peer string) (view.RoomChange, error) {
	result, err := r.change(ctx, in, peer, "owner", r.s.Rooms().Transfer)
	if err == nil {
		r.warnOfUntold(ctx, in.ID)
	}
	return result, err
}

// TransferRisk returns a sentence about a new owner that this identity cannot reach, or "".
func (r Service) TransferRisk(ctx context.Context, in room.Room, peer string) string {
	statuses, _ := r.s.Rooms().Statuses(ctx, in) // a transfer does not depend on it
	if s, listed := statuses[peer]; !listed || s.Connection == room.Connected {
		return ""
	}
	return r.listNames(ctx, in, []string{peer}) + " cannot be reached, and if it has left or has lost its data, nobody can invite or remove members"
}

// CheckLeave returns the error with which [Service.Leave] refuses an owner.
func (r Service) CheckLeave(in room.Room) error {
	if in.State == room.Joined && in.Owner == r.s.ACEID() && len(in.Present()) > 1 {
		return r.explain(fault.Wrap(fault.NotPermitted, room.ErrOwnerStays), in)
	}
	return nil
}

// PostsAtRisk returns a sentence about the members who may miss a post after a leave, or "".
func (r Service) PostsAtRisk(ctx context.Context, in room.Room) string {
	peers, _ := r.s.Rooms().UnrelayedPosts(ctx, in) // a leave does not depend on it
	if len(peers) == 0 {
		return ""
	}
	return "your last posts are still queued for " + r.listNames(ctx, in, peers) + ", and a leave that arrives first cancels them"
}

// Leave ends this identity's membership. Call [Service.Refresh] first, so that the members
// who have joined since the last fetch still get this identity's posts.
func (r Service) Leave(ctx context.Context, in room.Room) (view.RoomSummary, error) {
	limited, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	missed, err := r.s.Rooms().WouldMissPosts(ctx, in)
	if err == nil {
		err = r.s.Rooms().Leave(limited, in.ID)
	}
	if err == nil {
		if len(missed) > 0 {
			r.s.App().Warn("your queued posts will not be delivered to %s, because you left before you were introduced", r.listNames(ctx, in, missed))
		}
		if risk := r.PostsAtRisk(ctx, in); risk != "" {
			r.s.App().Warn("%s", risk)
		}
		r.warnOfUntold(ctx, in.ID)
	}
	return r.summaryAfter(ctx, in, err)
}

// RetryChanges attempts the changes of a membership that no relay has accepted, and warns of
// those that stay queued. Retry the queued posts first, so that a leave does not overtake them.
func (r Service) RetryChanges(ctx context.Context) error {
	before, err := r.s.Rooms().Untold(ctx)
	if err != nil {
		return err
	}
	if err := r.s.Rooms().RetryTasks(ctx); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		r.warnOfUntold(ctx, id)
	}
	return nil
}

// warnOfUntold names those for whom no relay has accepted the latest change of a room.
func (r Service) warnOfUntold(ctx context.Context, roomID string) {
	untold, _ := r.s.Rooms().Untold(ctx) // the change is stored in any case
	in, _, _ := r.s.Rooms().Find(ctx, roomID)
	if len(untold[roomID]) == 0 {
		return
	}
	change := "the change of members"
	if in.State == room.Left {
		change = "your leave"
	}
	var queued, lapsed []string
	for _, peer := range untold[roomID] {
		switch d, err := r.s.Endpoint().Access(ctx, peer, access.Attempt); {
		case err == nil && d.Reason == access.Blocked:
			r.s.App().Warn("%s cannot reach %s, whom you have blocked; another member can pass it on, or run %s and then %s",
				change, r.listNames(ctx, in, []string{peer}), r.s.Command("contact unblock "+peer), r.s.Command("outbox retry --all"))
		case err == nil && d.Reason == access.Revoked:
			r.s.App().Warn("%s cannot reach %s, whose contact you have revoked; another member can pass it on, or it arrives when you are contacts again",
				change, r.listNames(ctx, in, []string{peer}))
		case err == nil && d.Held != access.PermitValid:
			lapsed = append(lapsed, peer)
		default:
			queued = append(queued, peer)
		}
	}
	if len(lapsed) > 0 {
		r.s.App().Warn("%s has not reached %s, with whom you have no working contact; if they are only away, it arrives when you have both used ace for some days",
			change, r.listNames(ctx, in, lapsed))
	}
	if len(queued) > 0 {
		r.s.App().Warn("not relayed yet: %s has not reached %s; ace pull or a listener retries it, and %s does so at once",
			change, r.listNames(ctx, in, queued), r.s.Command("outbox retry --all"))
	}
}

func (r Service) listNames(ctx context.Context, in room.Room, peers []string) string {
	var names []string
	for _, peer := range peers {
		names = append(names, r.NameOf(ctx, in, peer))
	}
	slices.Sort(names)
	return termtext.Line(strings.Join(names, ", "))
}

// Rename changes a room's local name, also in the settings that use it.
func (r Service) Rename(ctx context.Context, in room.Room, name string) (view.RoomSummary, error) {
	limited, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	err := r.s.Rooms().Rename(limited, in.ID, userinput.Trim(name))
	if err == nil {
		r.s.FollowRoomName(ctx, in.Name, config.RoomNamed(name))
	}
	return r.summaryAfter(ctx, in, err)
}

func (r Service) summaryAfter(ctx context.Context, in room.Room, err error) (view.RoomSummary, error) {
	if err != nil {
		return view.RoomSummary{}, r.explain(err, in)
	}
	in, err = r.Find(ctx, in.ID)
	return r.Summarize(ctx, in), err
}

// FindInvitation returns the invitation from a contact with a typed title or room ID.
func (r Service) FindInvitation(ctx context.Context, typed string) (room.Invitation, error) {
	typed = userinput.Trim(typed)
	list, err := r.s.Rooms().Invitations(ctx)
	list = slices.DeleteFunc(list, func(i room.Invitation) bool {
		fromSender := strings.EqualFold(typed, i.Title+"@"+r.petname(ctx, i.Peer)) || typed == i.Title+"@"+i.Peer
		return i.Outgoing || i.Room != typed && !strings.EqualFold(i.Title, typed) && !fromSender
	})
	switch {
	case err != nil:
		return room.Invitation{}, err
	case len(list) == 0:
		return room.Invitation{}, apperr.SetHint(fault.New(fault.UnknownPeer, "you have no invitation to %.80q", typed), "list the invitations: %s", r.s.Command("room list"))
	case len(list) == 1:
		return list[0], nil
	}
	var choices []string
	for _, i := range list {
		if list[0].Peer == list[1].Peer {
			choices = append(choices, i.Room)
		} else {
			choices = append(choices, view.ShellQuote(i.Title+"@"+cmp.Or(r.petname(ctx, i.Peer), i.Peer)))
		}
	}
	return room.Invitation{}, apperr.SetHint(apperr.Usagef("%d invitations match %s", len(list), typed), "give one of: %s", strings.Join(choices, ", "))
}

// Accept accepts an invitation. The room appears once the owner has answered. name is the
// room's local name and ownName the name that the members see; both may be "".
func (r Service) Accept(ctx context.Context, i room.Invitation, name, ownName string) error {
	if err := r.peers.LeaveLinkToOwner(ctx, i.Peer); err != nil {
		return err
	}
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	err := r.s.Rooms().Accept(ctx, i, userinput.Trim(name), cmp.Or(ownName, r.peers.NameForRoom(ctx)))
	if errors.Is(err, room.ErrNameTaken) {
		return apperr.SetHint(app.AsUsage(err), "choose another name: %s", r.s.Command("room accept "+i.Title+" --name NAME"))
	}
	if errors.Is(err, room.ErrChangesOwner) {
		return apperr.SetHint(err, "a person can confirm that in a terminal: %s", r.s.Command("room accept "+i.Title))
	}
	return r.explain(err, room.Room{})
}

// Decline removes an invitation, and tells its sender.
func (r Service) Decline(ctx context.Context, i room.Invitation) error {
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	return r.s.Rooms().Decline(ctx, i)
}

// staysContact reports whether a former member can still write to this identity.
func (r Service) staysContact(ctx context.Context, peer string) (bool, error) {
	contact, _, err := r.peers.Permitted(ctx, peer)
	former, err2 := r.s.Rooms().IsFormerMember(ctx, peer)
	return contact.State == view.StateAdmitted && !former, cmp.Or(err, err2)
}
