package room

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/names"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// holderOf says what already has a local name, or returns "" if the room may take it. A name
// that the user has typed may hide names that others chose, except another room's. A title
// may hide nothing.
func (tx txn) holderOf(name, room string, isTitle bool) (string, error) {
	meanings, err := names.Scope{Self: tx.self, IsList: tx.isList}.Meanings(tx.Tx, name)
	if slices.ContainsFunc(meanings, func(m names.Meaning) bool { return m.Kind == names.Room && m.Target == Address(room) }) {
		return "", err // the room keeps its name
	}
	for _, m := range meanings {
		switch {
		case m.Target == Address(room):
		case m.Kind == names.Room || m.Kind == names.RoomID:
			return "another room", nil
		case m.Own || isTitle:
			return string(m.Kind), nil
		}
	}
	return "", err
}

// isTitle reports whether a name is the title in an invitation to a room.
func (tx txn) isTitle(name, room string) (bool, error) {
	list, err := tx.invitations()
	return slices.ContainsFunc(list, func(i Invitation) bool { return i.Room == room && !i.Outgoing && roster.Fold(i.Title) == name }), err
}

// chosenName checks a local name that the user has typed. room is "" if it is not known yet.
//
// Codes: invalid_argument, not_permitted if an agent would change to whom a rule applies.
func (tx txn) chosenName(typed, room string) (string, error) {
	if err := CheckForm(typed); err != nil {
		return "", err
	}
	name := roster.Fold(typed)
	isTitle, err := tx.isTitle(name, room)
	if err != nil {
		return name, err
	}
	holder, err := tx.holderOf(name, room, isTitle)
	if err != nil {
		return name, err
	}
	if holder != "" {
		return name, fault.Wrapf(fault.InvalidArgument, ErrNameTaken, "%s is the name of %s", name, holder)
	}
	return name, tx.Contacts().CheckNaming(func() error { return tx.saveName(room, name) })
}

// nameOnEntry returns the local name of a room that this identity enters: the wished one, with
// a number if it is taken. A link does not say to which room it leads, so an agent's join is
// checked here. If the name would change to whom a rule applies, the room keeps its former
// name, or gets a number if it has none. join is the zero Pairing for an invitation.
func (tx txn) nameOnEntry(room, wish, former string, join feature.Pairing) (string, error) {
	wish = roster.NameFrom(wish, "room")
	invitations, err := tx.invitations()
	if err != nil {
		return "", err
	}
	for n := 1; ; n++ {
		name := roster.Numbered(wish, n)
		typed := name == roster.Fold(join.Room) || slices.ContainsFunc(invitations, func(i Invitation) bool { return i.Room == room && i.Name == name })
		if holder, err := tx.holderOf(name, room, !typed); err != nil {
			return "", err
		} else if holder != "" {
			continue
		}
		err := tx.Contacts().CheckNamingFor(join, func() error { return tx.saveName(room, name) })
		if !errors.Is(err, delivery.ErrChangesPolicy) {
			return name, err
		}
		if former != "" {
			return former, nil
		}
	}
}

// distinctName returns the name that an owner gives a member. It numbers a new name that looks like
// another one. Members take the names of a roster as they are, so that all have the same ones.
func distinctName(members roster.Members, aceID, wish string) string {
	name := members.NameFor(aceID, wish)
	if _, known := members.Find(aceID); known {
		return name
	}
	taken := map[string]bool{roomstate.Skeleton(roster.Everybody): true}
	for _, m := range members {
		taken[roomstate.Skeleton(m.Name)] = true
	}
	for n := 2; taken[roomstate.Skeleton(name)]; n++ {
		name = roster.Numbered(roster.NameFrom(wish, "member"), n)
	}
	return name
}

// AskedName returns the display name of the newest join that has led into a room, or "".
func (r Rooms) AskedName(ctx context.Context, roomID string) (name string, err error) {
	err = r.view(ctx, func(tx txn) error {
		pairings, err := tx.Contacts().Pairings()
		if err != nil {
			return err
		}

		for _, p := range pairings {
			ledHere, err := tx.Exists("SELECT 1 FROM room_pairing WHERE pairing = ? AND room = ?", p.ID, roomID)
			if err != nil {
				return err
			}
			if ledHere && p.Joining {
				name = p.OwnName
			}
		}
		return nil
	})
	return name, err
}
