package room

import (
	"cmp"
	"slices"
)

// A leaver tells the members that it knows. After an absence, all of those may be gone themselves.
// A former member therefore passes a leave on to the last owner that it followed. If that owner has
// gone too, it passes the leave on to its successor. That works until their contacts end.

// receiveAsFormerMember stores the new leaves of a batch that have a valid signature, and passes them
// on. The list of members stays as it was when this identity's membership ended. A deleted room has
// no list, so it takes only the sender's own leave.
func (tx txn) receiveAsFormerMember(room Room, b batch) error {
	deleted, err := tx.state().IsDeleted(b.room)
	if err != nil {
		return err
	}
	if deleted {
		room = Room{ID: b.room, Members: []Member{{ACEID: b.from}}}
	}
	var added bool
	for _, a := range b.list {
		m, _ := room.Member(a.Signer)
		if a.Kind != kindLeave || !room.Has(a.Signer) || !a.ends(m) {
			continue
		}
		_, known, err := tx.departureOf(room, m)
		var signature *signed
		if err == nil && !known {
			signature, err = tx.verify(a.Signer, a.signature)
		}
		if err == nil && signature != nil {
			added, err = true, tx.saveStatement(stored{a.statement, slotDeparture, a.Signer, true}, signature)
		}
		if err != nil {
			return err
		}
	}
	if !added {
		return nil
	}
	return tx.passOnLeaves(b.room)
}

// passOnLeaves has a former member's pending leaves sent to those who may own the room.
func (tx txn) passOnLeaves(roomID string) error {
	list, err := tx.statements(roomID)
	owners, err2 := tx.possibleOwners(roomID)
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	for _, peer := range owners {
		if slices.ContainsFunc(list, func(s stored) bool { return s.isPendingLeave() && s.Signer != peer }) {
			if err := tx.renewTask(tx.newTask(roomID, peer, passOnKind)); err != nil {
				return err
			}
		}
	}
	return nil
}

// possibleOwners returns the last owner that this identity has followed. Unless that owner is known
// to have published, it adds the substitutes, because the leaver may be that owner.
func (tx txn) possibleOwners(roomID string) (peers []string, err error) {
	room, found, err := tx.room(roomID)
	if err != nil || found && room.rosterTerm == room.version.Term {
		return []string{room.Owner}, err
	}
	transfer, _, err := tx.lastTransfer(roomID, "")
	for _, m := range transfer.Members {
		peers = append(peers, m.ACEID)
	}
	return peers, err
}

func (s stored) isPendingLeave() bool { return s.pending && s.Kind == kindLeave }
