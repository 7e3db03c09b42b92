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
	carryOn := "move the members to a new room with " + s.Command("room create NAME --members-of "+in.Name)
	repair := "if this warning stays, ask the present owner to invite you and them again, or " + carryOn
	if in.Owner == s.ACEID() {
		repair = fmt.Sprintf("if this warning stays, compare %s with them; then invite them again, remove whoever has left, or %s", s.Command("room show "+in.Name), carryOn)
	}
	var cause string
	switch {
	case len(doubt.Members) > 0:
		cause = fmt.Sprintf("%s reported a change without a proof; %s", memberNames(in, doubt.Members), repair)
	case doubt.Inherited:
		cause = "the former owner's last changes have not arrived, and they count until you change the room; if this warning stays, keep the present members with " +
			s.Command("room rename "+in.Name+" "+in.Name)
	case doubt.Restored:
		cause = "no member has confirmed it since your backup was restored; " + s.Command("pull") +
			" asks the members who can be reached; for any other, see " + s.Command("why "+in.Name+"/MEMBER")
	case in.State == room.Joined && !in.Has(in.Owner):
		cause = "its owner has left, and no successor is known; if this warning stays, " + carryOn
	case len(doubt.Rejecters) > 0:
		cause = fmt.Sprintf("%s rejected one of your posts; the lists are compared when they next run ace; %s", memberNames(in, doubt.Rejecters), repair)
	default:
		return
	}
	warn("the list of members of %s may be out of date, because %s", in.Name, cause)
}

func memberNames(in room.Room, peers []string) string {
	names := make([]string, len(peers))
	for i, peer := range peers {
		m, _ := in.Member(peer)
		names[i] = in.Name + "/" + m.Name
	}
	return strings.Join(names, ", ")
}
