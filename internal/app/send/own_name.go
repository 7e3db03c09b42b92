package send

import (
	"context"
	"slices"
	"strings"
)

// withoutSelf returns the members of a list except this identity, so that a team can share
// one list. It looks up only an address that contains the identity's own handle.
func (s *Sender) withoutSelf(ctx context.Context, members []string) []string {
	handle := s.Identity().Settings.Handle
	others := slices.DeleteFunc(slices.Clone(members), func(member string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(member), "@"), "@")
		if !strings.EqualFold(name, handle) && !strings.HasPrefix(s.Endpoint().ACEID(), name) && !s.peers.IsNameOrID(ctx, member) {
			return false
		}
		limited, cancel := s.app.Deadline(ctx)
		defer cancel()
		id, err := s.peers.Resolve(limited, member)
		return err == nil && s.isOwn(id) // the send reports a member that does not resolve
	})
	if len(others) == 0 {
		return members // the send explains that nobody else is named
	}
	return others
}
