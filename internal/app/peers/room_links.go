package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// roomOf returns the room of a link, of one of its places or of a finished join.
func (s *Service) roomOf(ctx context.Context, p core.Pairing) (in room.Room, found bool) {
	rooms := room.Rooms{Endpoint: s.Endpoint()}
	switch { // a pairing is shown without its room if the store fails
	case p.ForRoom && p.Joining:
		in, found, _ = rooms.OfJoin(ctx, p.ID)
	case p.ForRoom:
		in, found, _ = rooms.Find(ctx, p.Room)
	}
	return in, found
}

// PairingResult converts a pairing, with the names that its room gives to it and its peer.
func (s *Service) PairingResult(ctx context.Context, p core.Pairing) view.PairingResult {
	r := view.NewPairingResult(p)
	if in, found := s.roomOf(ctx, p); found {
		r.Room = &in.Name
		if m, ok := in.Member(p.Peer); ok {
			r.PeerName = view.OrNull(in.Name + "/" + m.Name)
		}
	}
	return r
}

// openRoomLink returns the ID of the open link of the room with a name, or "".
func (s *Service) openRoomLink(ctx context.Context, list []core.Pairing, name string) (id string, err error) {
	in, found, err := room.Rooms{Endpoint: s.Endpoint()}.Find(ctx, name)
	for _, p := range list {
		if found && !p.Joining && p.Room == in.ID && p.State == core.PairingWaiting {
			if id != "" {
				return "", apperr.SetHint(apperr.Usagef("%s has several open links", in.Name), "give the ID of one: %s", s.Command("room show "+in.Name))
			}
			id = p.ID
		}
	}
	return id, err
}

// usedRoomLinkError explains why a pairing that has led into a room cannot be cancelled.
func (s *Service) usedRoomLinkError(p core.Pairing, in room.Room) error {
	switch {
	case p.Joining:
		return apperr.SetHint(apperr.Usagef("you have already used this link for %s", in.Name), "to leave the room: %s", s.Command("room leave "+in.Name))
	case p.Link == "":
		return apperr.SetHint(apperr.Usagef("all places of the link are taken"), "to see who has joined: %s", s.Command("room show "+in.Name))
	}
	return apperr.SetHint(apperr.Usagef("%s has already joined with this link", p.Peer), "if that is the wrong person: %s", s.Command("room remove "+in.Name+" "+p.Peer))
}
