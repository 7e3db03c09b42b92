package room

import (
	"cmp"
	"slices"
)

// A leaver tells the members that it knows. After an absence, all of those may be gone themselves.
// A former member therefore passes a leave on to the last owner that it followed. If that owner has
// gone too, it passes the leave on to its successor.

// receiveAsFormerMember stores the new leaves of a batch that have a valid signature, and passes them
// on. The list of members stays as it was when this identity's membership ended.
func (tx txn) receiveAsFormerMember(room Room, b batch) error {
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
	return tx.passOnLeaves(room)
}

// passOnLeaves has a former member's pending leaves sent to the owner. Until a new owner has
// published, its substitutes get them too, because the leaver may be that owner.
func (tx txn) passOnLeaves(room Room) error {
	list, err := tx.statements(room.ID)
	transfer, _, err2 := tx.lastTransfer(room.ID, "")
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	for _, m := range room.Present() {
		mayOwn := m.ACEID == room.Owner || room.rosterTerm < room.version.Term && transfer.has(m.ACEID)
		if !mayOwn || !slices.ContainsFunc(list, func(s stored) bool { return s.isPendingLeave() && s.Signer != m.ACEID }) {
			continue
		}
		canSync, err := tx.canSync(room.ID, m.ACEID)
		if err == nil && canSync {
			err = tx.tellDeparture(room, m.ACEID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s stored) isPendingLeave() bool { return s.pending && s.Kind == kindLeave }
