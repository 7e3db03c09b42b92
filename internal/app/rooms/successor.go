package rooms

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const changeOwner app.OwnerAction = "accept another owner of a room"

// InviteMembersOf invites the present members of an old room to a new one, and returns how many
// it has invited. It warns of each member that needs a link instead.
func (r Service) InviteMembersOf(ctx context.Context, in, old room.Room) (invited int, err error) {
	for _, m := range old.Present() {
		if m.ACEID == r.s.ACEID() || in.Has(m.ACEID) {
			continue
		}
		if _, err := r.Invite(ctx, in, m.ACEID); ctx.Err() != nil {
			return invited, context.Cause(ctx)
		} else if err != nil {
			r.s.App().Warn("%s is not invited: %v; give them a link: %s", r.NameOf(ctx, old, m.ACEID), err, r.s.Command("room invite "+in.Name))
		} else {
			invited++
		}
	}
	return invited, r.s.Rooms().SetSuccessor(ctx, old.ID, in.ID)
}

// OwnerChange returns a description of the change if an invitation would replace the owner of a
// room to which this identity belongs. It returns "" for any other invitation.
func (r Service) OwnerChange(ctx context.Context, i room.Invitation) string {
	in, _, _ := r.s.Rooms().Find(ctx, i.Room) // accepting reports a failing store
	if in.State != room.Joined {
		return ""
	}
	return termtext.Line(fmt.Sprintf("%s (%s) says that it owns %s, but has not proved it. You know %s (%s) as the owner.",
		r.NameOf(ctx, in, i.Peer), view.ShortID(i.Peer), in.Name, r.NameOf(ctx, in, in.Owner), view.ShortID(in.Owner)))
}

// AcceptOwner makes the sender of an invitation the owner of its room. The user must have
// confirmed [Service.OwnerChange]. An agent cannot do that.
func (r Service) AcceptOwner(ctx context.Context, i room.Invitation) error {
	if err := r.s.LeaveToOwner(changeOwner); err != nil {
		return err
	}
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	return r.explain(r.s.Rooms().AcceptOwner(ctx, i), room.Room{})
}

// Delete deletes a room that this identity has left, and returns the number of its posts.
func (r Service) Delete(ctx context.Context, in room.Room) (posts int, err error) {
	if posts, err = r.s.Rooms().Delete(ctx, in.ID); err == nil {
		r.s.WarnOfPolicy(ctx)
	}
	return posts, r.explain(err, in)
}
