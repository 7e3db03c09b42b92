package peers

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/room"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// RoomAddress returns the [room.Address] for a room's name or address, or "" if typed names
// something else. It refuses a name that a contact or a list has too.
//
// While a join waits, an unknown name may be that of its room. RoomAddress then fetches once,
// and fails if the name is still unknown, so that a post cannot go to a stranger's handle.
func (s *Service) RoomAddress(ctx context.Context, typed string) (string, error) {
	typed = userinput.Trim(typed)
	if id, ok := room.ParseAddress(typed); ok {
		if _, found, err := s.Rooms().Find(ctx, id); err != nil || found {
			return typed, err
		}
		return "", apperr.Hintf(fault.New(fault.UnknownPeer, "you have no room with the ID %s", id), "list your rooms: %s", s.Command("room list"))
	}
	if typed == "" || wire.IsACEID(typed) || strings.Contains(typed, "@") {
		return "", nil
	}
	name, _, isMember := strings.Cut(typed, "/")
	r, found, err := s.Rooms().Find(ctx, name)
	if err == nil && !found && s.awaitsRoom(ctx, name) && !s.IsNameOrID(ctx, typed) && !s.HasLink(ctx, typed) {
		s.fetchAwaited(ctx)
		if r, found, err = s.Rooms().Find(ctx, name); err == nil && !found && s.awaitsRoom(ctx, name) {
			return "", apperr.Hintf(fault.New(fault.UnknownPeer, "you have no room or contact named %s yet, and the owner of a room has not answered your join", termtext.Line(name)),
				"the owner must run ace pull or ace listen; then try again; if you mean a handle, write @name@host")
		}
	}
	if err != nil || !found || isMember {
		return "", err
	}
	other := ""
	if _, isList := s.app.Config().Lists[typed]; isList {
		other = "a list"
	} else if s.NamesContact(ctx, typed) {
		other = "a contact"
	}
	if other != "" {
		return "", apperr.Hintf(apperr.Usagef("%q is the name of both a room and %s", typed, other),
			"rename the room: %s; until then, its address is %s", s.Command("room rename "+r.Name+" NEW"), room.Address(r.ID))
	}
	return room.Address(r.ID), nil
}

// awaitsRoom reports whether a join waits for a room that may get a name.
func (s *Service) awaitsRoom(ctx context.Context, name string) bool {
	list, _ := s.Endpoint().Pairings(ctx) // the caller's next step reports a broken store
	return slices.ContainsFunc(list, func(p core.Pairing) bool {
		open := p.Unfinished() || p.State == core.PairingPaired && s.Now() < p.ExpiresAt
		if !p.Joining || !p.ForRoom || !open || p.Room != "" && !strings.EqualFold(p.Room, name) {
			return false
		}
		_, arrived, _ := s.Rooms().OfJoin(ctx, p.ID)
		return !arrived
	})
}
