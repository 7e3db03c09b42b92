package peers

import (
	"context"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/internal/feature/room"
)

// WarnOfOldMembers warns if the user's list of a room's members may be out of date.
func (s *Service) WarnOfOldMembers(ctx context.Context, in room.Room, warn func(string, ...any)) {
	doubt, _ := s.Rooms().Doubt(ctx, in) // the caller's own work reports a failing store
	var cause string
	switch {
	case len(doubt.Members) > 0:
		names := make([]string, len(doubt.Members))
		for i, peer := range doubt.Members {
			m, _ := in.Member(peer)
			names[i] = in.Name + "/" + m.Name
		}
		repair := "ask the present owner to run ace room invite for you"
		if in.Owner == s.ACEID() {
			repair = "compare ace room show with them, and remove whoever has left; if they follow another owner, that owner or you must run ace room invite for the other side"
		}
		cause = fmt.Sprintf("there is an unproven change from %s; if this warning stays, %s, or carry the room on with %s",
			strings.Join(names, ", "), repair, s.Command("room create NAME --members-of "+in.Name))
	case doubt.Inherited:
		cause = fmt.Sprintf("the former owner's last list has not arrived, and can still change it; if this warning stays, check %s; your next change makes that list final, and so does %s",
			s.Command("room show "+in.Name), s.Command("room rename "+in.Name+" "+in.Name))
	case doubt.Restored:
		cause = "no member has confirmed it since your backup was restored; " + s.Command("pull") +
			" asks the members who can be reached; for any other, see " + s.Command("why "+in.Name+"/MEMBER")
	case in.State == room.Joined && !in.Has(in.Owner):
		cause = "its owner has left, and no successor is known; if this warning stays, carry the room on with " + s.Command("room create NAME --members-of "+in.Name)
	default:
		return
	}
	warn("the list of members of %s may be out of date, because %s", in.Name, cause)
}
