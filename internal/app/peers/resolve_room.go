package peers

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature/names"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// RoomAddress returns the [room.Address] for a room's name or address, or "" if typed names
// something else. It refuses a name that has a [names.Rival].
//
// While a join or an accepted invitation waits, an unknown name may be that of its room. RoomAddress then fetches once,
// and fails if the name is still unknown, so that a post cannot go to a stranger's handle.
func (s *Service) RoomAddress(ctx context.Context, typed string) (string, error) {
	typed = userinput.Trim(typed)
	if id, ok := room.ParseAddress(typed); ok {
		if _, found, err := s.Rooms().Find(ctx, id); err != nil || found {
			return typed, err
		}
		return "", apperr.SetHint(fault.New(fault.UnknownPeer, "you have no room with the ID %s", id), "list your rooms: %s", s.Command("room list"))
	}
	if typed == "" || wire.IsACEID(typed) || strings.Contains(typed, "@") {
		return "", nil
	}
	name, _, isMember := strings.Cut(typed, "/")
	r, found, err := s.Rooms().Find(ctx, name)
	if err == nil && !found && s.awaitsRoom(ctx, name) && !s.IsNameOrID(ctx, typed) && !s.HasLink(ctx, typed) {
		s.fetchAwaited(ctx)
		join, waits := s.JoinOfRoom(ctx, name)
		if r, found, err = s.Rooms().Find(ctx, name); err == nil && !found && waits {
			progress := s.ProgressOf(ctx, join)
			return "", apperr.SetHint(fault.New(fault.UnknownPeer, "you have no room or contact named %s yet, and %s", termtext.Line(name), progress.State),
				"%s; if you mean a handle, write @name@host", progress.Next)
		}
		if err == nil && !found && s.hasAccepted(ctx, name) {
			return "", apperr.SetHint(fault.New(fault.UnknownPeer, "you have not entered %s yet: its owner has not answered your acceptance", termtext.Line(name)),
				"the owner must run ace pull or ace listen; then try again")
		}
	}
	if err != nil || !found || isMember {
		return "", err
	}
	meanings, err := s.meanings(ctx, typed)
	if err != nil {
		return "", err
	}
	if rival, found := names.Rival(meanings, room.Address(r.ID)); found {
		hint := "rename the room: " + s.Command("room rename "+r.Name+" NEW") + "; until then, its address is " + room.Address(r.ID)
		if rival.Target != "" {
			hint += ", and the other one is " + rival.Target
		}
		return "", apperr.SetHint(apperr.Usagef("%q is the name of both a room and %s", typed, rival.Kind), "%s", hint)
	}
	return room.Address(r.ID), nil
}

// JoinOfRoom returns the newest join that waits for a room that may get a name.
func (s *Service) JoinOfRoom(ctx context.Context, name string) (core.Pairing, bool) {
	list, _ := s.WaitingJoins(ctx) // the caller's next step reports a broken store
	for _, p := range slices.Backward(list) {
		if p.ForRoom && (p.Room == "" || strings.EqualFold(p.Room, name)) {
			return p, true
		}
	}
	return core.Pairing{}, false
}

func (s *Service) awaitsRoom(ctx context.Context, name string) bool {
	_, found := s.JoinOfRoom(ctx, name)
	return found || s.hasAccepted(ctx, name)
}

// hasAccepted reports whether an accepted invitation waits for the room that gets a name.
func (s *Service) hasAccepted(ctx context.Context, name string) bool {
	list, _ := s.Rooms().Invitations(ctx) // the caller's next step reports a broken store
	return slices.ContainsFunc(list, func(i room.Invitation) bool { return i.Accepted && strings.EqualFold(i.Name, name) })
}
