package rooms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Welcome returns the sentences for a room that this identity has just entered. wanted is
// the name that the user chose for it, or "".
func (r Service) Welcome(ctx context.Context, in room.Room, wanted string) []string {
	lines := []string{fmt.Sprintf("You have joined %s as %s. It has %s.", in.Name, r.NameOf(ctx, in, r.s.ACEID()), view.Count(len(in.Present()), "member"))}
	if name := cmp.Or(wanted, in.Title); name != in.Name {
		holder, found, _ := r.s.Rooms().Find(ctx, name)
		rename := r.s.Command("room rename " + in.Name + " NAME")
		switch err := r.s.Rooms().CheckName(ctx, name); {
		case holder.ID == in.ID:
		case errors.Is(err, delivery.ErrChangesPolicy):
			lines = append(lines, fmt.Sprintf("A policy rule uses the name %s, so this room is %s here. A person can rename it: %s", termtext.Line(name), in.Name, rename))
		case found || err != nil:
			lines = append(lines, fmt.Sprintf("You already use the name %s, so this room is %s here. To choose another: %s", termtext.Line(name), in.Name, rename))
		case wanted != "":
			lines = append(lines, fmt.Sprintf("This room keeps its name %s. If a policy rule uses that name, only a person can change it: %s", in.Name, rename))
		}
	}

	if note := r.AfterJoin(ctx, in, r.s.ACEID()); note != "" {
		lines = append(lines, note)
	}
	return append(lines, "Next: "+r.s.Command("send "+in.Name+` "Hello"`))
}

// Watch returns a function that describes what has happened to the user's rooms since the
// call of Watch, followed by the joins that are stuck and the invitations that await a decision.
func (r Service) Watch(ctx context.Context) func() []string {
	changes := r.Follow(ctx)
	return func() (lines []string) {
		_ = changes.Show(ctx, func(entries []Entry) error { // the caller's own work reports a failing store
			lines = r.Announce(ctx, entries)
			return nil
		})
		lines = append(lines, r.TakeFailedJoins(ctx)...)
		joins, _ := r.peers.WaitingJoins(ctx)
		for _, p := range joins {
			if progress := r.peers.ProgressOf(ctx, p); progress.Queued {
				lines = append(lines, progress.Sentences())
			}
		}
		return append(lines, r.InvitationNotices(ctx)...)
	}
}

// TakeFailedJoins returns a notice for each failed join that no earlier call has reported.
func (r Service) TakeFailedJoins(ctx context.Context) (lines []string) {
	failed, _ := r.s.Rooms().TakeFailedJoins(ctx) // the caller's own work reports a failing store
	for _, p := range failed {
		owner, cause := r.peerName(ctx, p.Peer), app.LinkError(p.State, p.ExpiresAt)
		if instead := r.otherWayIn(ctx, p.Peer); instead != "" {
			lines = append(lines, fmt.Sprintf("A link of %s has not worked: %v. %s, so you need a new link only if that one was for another room.", owner, cause, instead))
		} else {
			lines = append(lines, fmt.Sprintf("You have not joined the room of %s: %v. Ask its owner for a new link.", owner, cause))
		}
	}
	accepted, _ := r.s.Rooms().TakeFailedAcceptances(ctx)
	for _, i := range accepted {
		cause := "has expired without an answer"
		if i.IsRefused() {
			cause = "is no longer valid"
		}
		lines = append(lines, fmt.Sprintf("The invitation to %s that you accepted %s. Ask %s for a new one.", i.Title, cause, r.peerName(ctx, i.Peer)))
	}
	return lines
}

// otherWayIn says that the user is in a room of an owner, or waits to enter one. It returns "" otherwise.
func (r Service) otherWayIn(ctx context.Context, owner string) string {
	list, _ := r.s.Rooms().List(ctx) // it only chooses the advice
	if i := slices.IndexFunc(list, func(in room.Room) bool { return in.State == room.Joined && in.Owner == owner }); i >= 0 {
		return "You are a member of " + list[i].Name
	}
	joins, _ := r.peers.WaitingJoins(ctx)
	if slices.ContainsFunc(joins, func(p core.Pairing) bool { return p.ForRoom && p.Peer == owner && r.s.Now() < p.ExpiresAt }) {
		return "Your join with another of their links still waits"
	}
	return ""
}

// peerName returns a peer's petname, or else its short ID.
func (r Service) peerName(ctx context.Context, peer string) string {
	return termtext.Line(cmp.Or(r.petname(ctx, peer), view.ShortID(peer)))
}

// Announce returns the sentences for new entries that are no posts, with the next steps.
func (r Service) Announce(ctx context.Context, entries []Entry) (lines []string) {
	var grown []room.Room
	for _, e := range entries {
		in, _, _ := r.s.Rooms().Find(ctx, e.Room.ID) // the caller's own work reports a failing store
		switch joined := e.Kind == room.EntryJoined; {
		case e.IsAbsence(): // one notice covers all rooms and the private messages
			if hint := r.Hint(ctx, e); hint != "" {
				lines = append(lines, hint)
			}
			continue
		case joined && e.Member.Own && in.State == room.Joined:
			lines = append(lines, r.Welcome(ctx, in, in.Name)...)
			continue
		case joined && !slices.ContainsFunc(grown, func(g room.Room) bool { return g.ID == in.ID }):
			grown = append(grown, in)
		}
		lines = append(lines, e.Sentence())
		if hint := r.Hint(ctx, e); hint != "" {
			lines = append(lines, hint)
		}
	}
	for _, in := range grown {
		if link, open, _ := r.OpenLink(ctx, in, 0); open {
			lines = append(lines, fmt.Sprintf("The link for %s has %s left. Others may have tried it already, because %s. They try again when they run ace pull. %s",
				in.Name, view.Count(link.Places, "place"), peers.NetworkAllowance, r.HowToAdmitAll(in)))
		}
	}
	return lines
}

// HowToAdmitAll returns the sentence for an owner whose link may have more holders than a relay
// keeps requests for.
func (r Service) HowToAdmitAll(in room.Room) string {
	return "To admit everybody as they come, leave " + r.s.Command("room invite "+in.Name) + " or a listener running."
}

// JoinNotices returns the state and the next step of each join whose room has not arrived.
func (r Service) JoinNotices(ctx context.Context) (lines []string) {
	joins, _ := r.peers.WaitingJoins(ctx) // the caller's own work reports a failing store
	for _, p := range joins {
		if p.ForRoom && r.s.Now() < p.ExpiresAt {
			lines = append(lines, fmt.Sprintf("You have used a link of %s. %s", r.peerName(ctx, p.Peer), r.peers.ProgressOf(ctx, p).Sentences()))
		}
	}
	return lines
}

// IsOnlyMember reports whether a contact shares a room with this identity and has no petname.
func (r Service) IsOnlyMember(ctx context.Context, c core.Contact) bool {
	shared, _ := r.s.Rooms().Shared(ctx, c.ACEID) // the caller's own work reports a failing store
	return slices.ContainsFunc(shared, func(in room.Room) bool {
		return in.State == room.Joined && in.Has(c.ACEID) && (c.Name == "" || c.Name == r.NameOf(ctx, in, c.ACEID))
	})
}

// InvitationNotices returns a sentence for each invitation that awaits the user's decision.
func (r Service) InvitationNotices(ctx context.Context) (lines []string) {
	list, _ := r.s.Rooms().Invitations(ctx) // the caller's own work reports a failing store
	for _, i := range list {
		if i.Outgoing || i.Accepted {
			continue
		}
		if change := r.OwnerChange(ctx, i); change != "" {
			lines = append(lines, change+" If you know that the change is right: "+r.s.Command("room accept "+i.Title))
		} else {
			lines = append(lines, fmt.Sprintf("%s invites you to the room %s. To join: %s",
				r.peerName(ctx, i.Peer), i.Title, r.s.Command("room accept "+i.Title)))
		}
	}
	return lines
}
