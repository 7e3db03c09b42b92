package peers

import (
	"context"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/internal/feature/room"
)

// WarnOfOldMembers warns if the user's list of a room's members may be out of date, and names a command
// that repairs it.
func (s *Service) WarnOfOldMembers(ctx context.Context, in room.Room, warn func(string, ...any)) {
	doubt, err := s.Rooms().Doubt(ctx, in)
	if err != nil { // the caller's own work reports a failing store or a timeout
		return
	}

	var cause, repair string
	switch {
	case len(doubt.Members) > 0:
		cause, repair = memberNames(in, doubt.Members)+" reported other members or another owner", s.howToAgree(ctx, in, doubt.Members[0])
	case doubt.Inherited:
		cause, repair = "the former owner's last changes have not arrived", "keep the present members: "+s.Command("room rename "+in.Name+" "+in.Name)
	case doubt.Restored:
		cause, repair = "no member has confirmed it since your backup was restored", "ask a member to run ace pull, and then run "+s.Command("pull")
	case doubt.Ownerless:
		cause, repair = "its owner has left", s.HowToCarryOn(ctx, in)
	case len(doubt.Rejecters) > 0:
		cause, repair = memberNames(in, doubt.Rejecters)+" rejected one of your posts", s.howToAgree(ctx, in, doubt.Rejecters[0])
	default:
		return
	}
	warn("the list of members of %s may be out of date, because %s; if this warning stays, %s", in.Name, cause, repair)
}

// howToAgree returns the step that ends a disagreement with a member. Only an owner can end it within the room.
func (s *Service) howToAgree(ctx context.Context, in room.Room, peer string) string {
	if successor, _ := s.Rooms().Successor(ctx, in.ID); in.Owner != s.ACEID() || successor != "" {
		return s.HowToCarryOn(ctx, in)
	}
	name := memberNames(in, []string{peer})
	return fmt.Sprintf("run %s, or %s if they have left", s.Command("room invite "+in.Name+" "+name), s.Command("room remove "+in.Name+" "+name))
}

// HowToCarryOn returns the step with which a member continues a room without its owner.
func (s *Service) HowToCarryOn(ctx context.Context, in room.Room) string {
	if successor, _ := s.Rooms().Successor(ctx, in.ID); successor != "" { // it only improves the advice
		return "write in the room to which you have moved the members: " + s.Command("send "+successor+" TEXT")
	}
	return "move the members to a new room: " + s.Command("room create NAME --members-of "+in.Name)
}

func memberNames(in room.Room, peers []string) string {
	names := make([]string, len(peers))
	for i, peer := range peers {
		m, _ := in.Member(peer)
		names[i] = in.Name + "/" + m.Name
	}
	return strings.Join(names, ", ")
}
