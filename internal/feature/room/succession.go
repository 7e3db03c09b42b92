package room

import (
	"cmp"
	"slices"
)

// applyTransfer follows a new owner. A transfer of this identity arrives only after a restore.
// Whoever it has admitted since is not in the room, and is told so.
func (tx txn) applyTransfer(room *Room, transfer statement, signature *signed) error {
	if transfer.Signer == tx.self {
		for _, m := range room.Present() {
			if m.JoinedAt > transfer.Number/1000 {
				if err := tx.expel(room, m); err != nil {
					return err
				}
			}
		}
	}
	return tx.handOver(room, transfer, signature)
}

// handOver begins the term of a transfer.
func (tx txn) handOver(room *Room, transfer statement, signature *signed) error {
	if err := tx.saveStatement(stored{transfer, slotSuccession, decimal(transfer.Term), true}, signature); err != nil {
		return err
	}
	if err := tx.setOwner(room, transfer.Members[0].ACEID, transfer.Term); err != nil {
		return err
	}
	return tx.merge(room, transfer.Members)
}

func (tx txn) setOwner(room *Room, owner string, term int64) error {
	if room.Owner == tx.self {
		if err := tx.withdrawOffers(*room); err != nil {
			return err
		}
	}
	room.Owner, room.version.Term = owner, term
	if err := tx.dropInvitation(room.ID, owner, false); err != nil {
		return err
	}
	return tx.saveRoom(room)
}

// passOverLeavers gives a room to the transfer's next substitute if the new owner had left before
// its term began. The leave then proves the next term. An owner that has published a roster is
// never passed over.
//
// ownerFollows says that the rest of a member's message has statements of the new owner. They go first
// if the leave is dated after the transfer, because an owner that restores a backup can leave in an
// earlier term.
func (tx txn) passOverLeavers(room *Room, ownerFollows bool) error {
	for room.State == Joined && room.rosterTerm < room.version.Term && !room.Has(room.Owner) {
		owner, _ := room.Member(room.Owner)
		left, hasLeft, err := tx.departureOf(*room, owner)
		if err != nil || !hasLeft || left.Kind != kindLeave || left.Term >= room.version.Term {
			return err
		}
		transfer, _, err := tx.lastTransfer(room.ID, "")
		next := room.version.Term - transfer.Term + 1
		if err != nil || next < 1 || next >= int64(len(transfer.Members)) {
			return err
		}
		if entry := left.Members[0]; ownerFollows && entry.Joined == owner.Joined && entry.JoinedAt > transfer.Number/1000 {
			return nil
		}
		ownerFollows = false // it does not concern the substitute
		if err := tx.Run(`INSERT OR REPLACE INTO room_statement SELECT room, ?, ?, 1, text, signature FROM room_statement
			WHERE room = ? AND slot = ? AND key = ?`, slotSuccession, decimal(room.version.Term+1), room.ID, left.slot, left.key); err != nil {
			return err
		}
		if err := tx.setOwner(room, transfer.Members[next].ACEID, room.version.Term+1); err != nil {
			return err
		}
	}
	return nil
}

// saveEarlierTransfers keeps the transfers from before this identity joined, which a trusted
// sender has passed on. They change nothing here, but another member may need them.
func (tx txn) saveEarlierTransfers(room Room, b batch) error {
	for _, a := range b.list {
		if a.Kind != kindTransfer || a.Term > room.rosterTerm {
			continue
		}
		_, found, err := tx.statement(room.ID, slotSuccession, decimal(a.Term))
		var signature *signed
		if err == nil && !found {
			signature, err = tx.verify(a.Signer, a.signature)
		}
		if err == nil && signature != nil {
			err = tx.saveStatement(stored{statement: a.statement, slot: slotSuccession, key: decimal(a.Term)}, signature)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// returnToTransfer undoes what a restored owner has changed after its transfer, because the new owner
// may never publish. It needs the transfer's roster from the batch that has ended the given term, so a
// former owner cannot use it later.
func (tx txn) returnToTransfer(room *Room, b batch, term int64) error {
	transfer, _, err := tx.lastTransfer(room.ID, "")
	i := slices.IndexFunc(b.list, func(a arrival) bool { return a.isHandedOverBy(transfer) && a.Term == term && a.has(tx.self) })
	if err != nil || i < 0 || room.State != Joined || room.Owner == tx.self || room.rosterTerm != term || room.version.Number <= transfer.Number {
		return err
	}
	signature, err := tx.verify(transfer.Signer, b.list[i].signature)
	if err != nil || signature == nil {
		return err
	}
	if err := tx.Run("DELETE FROM room_statement WHERE room = ? AND slot = ?", room.ID, slotRoster); err != nil {
		return err
	}
	if err := tx.saveStatement(stored{b.list[i].statement, slotRoster, decimal(transfer.Number), false}, signature); err != nil {
		return err
	}
	room.version.Number = transfer.Number
	if err := tx.saveRoom(room); err != nil {
		return err
	}
	return tx.replaceMembers(room, b.list[i].Members)
}

// isHandedOverBy reports whether a statement is the roster that was in force when a transfer was signed.
func (s statement) isHandedOverBy(transfer statement) bool {
	return s.Kind == kindRoster && s.Signer == transfer.Signer && s.version == version{transfer.Term - 1, transfer.Number}
}

// declineTransfer stores a leave if a transfer names this identity after its membership has ended. That
// happens if the owner has lost the removal in a restore, or if this identity has lost its second join in
// one. The leave gives the room to the next substitute.
func (tx txn) declineTransfer(b batch, term int64) error {
	s, found, err := tx.statement(b.room, slotDeparture, tx.self)
	entering, err2 := tx.mayEnter(b.room)
	if err := cmp.Or(err, err2); err != nil || !found || s.Term >= term {
		return err
	}
	// The roster is not verified, so the leave must not end a membership that can still begin.
	roster, listed := b.rosterWith(tx.self)
	if own, _ := findMember(roster.Members, tx.self); listed && !entering && own.Joined > s.Members[0].Joined && own.Joined < tx.Now*1000 {
		s.Members[0].Joined, s.Number = own.Joined, max(s.Number, own.Joined)
	} else if s.Kind == kindLeave {
		return nil
	}
	s.Kind, s.Signer, s.Members[0].JoinedAt = kindLeave, tx.self, tx.Now
	if entering { // the leave then ends only the entry that it names
		s.Members[0].JoinedAt = 0
	}
	return tx.saveStatement(s, nil)
}
