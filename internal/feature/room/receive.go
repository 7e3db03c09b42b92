package room

import (
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
)

// The clock limits the version of a room. A fixed limit would let an owner leave its successor no
// higher number or term.
const (
	// maxNumberLead is how many seconds a roster's number may be ahead of the clock.
	maxNumberLead = 366 * day
	// secondsPerTerm limits the term to the Unix time in minutes.
	secondsPerTerm = 60
)

// arrival is a received statement. signature is nil for a message of the first profile.
type arrival struct {
	statement
	signature *signed
}

// batch is the statements of one message.
type batch struct {
	from, room  string
	list        []arrival
	links       []string // the sender's links that this identity has used
	claimsOwner bool     // the sender says that it owns the room
}

// rosterWith returns the last roster of the batch, if it lists an identity as present.
func (b batch) rosterWith(aceID string) (arrival, bool) {
	for _, a := range slices.Backward(b.list) {
		if a.Kind == kindRoster {
			return a, a.has(aceID)
		}
	}
	return arrival{}, false
}

// receiveBatch applies what counts of a batch, and returns the room afterwards. unproven says
// that a statement would have changed the room, but had no valid signature.
func (tx txn) receiveBatch(b batch) (room Room, unproven bool, err error) {
	for _, a := range b.list {
		if a.Room != b.room || a.Kind != kindLeave && (a.Number > (tx.Now+maxNumberLead)*1000 || a.Term > tx.Now/secondsPerTerm) {
			return room, false, fault.New(fault.InvalidBody, "a statement is for another room, or its term or number is too far ahead of the clock")
		}
	}
	if room, _, err = tx.room(b.room); err != nil {
		return room, false, err
	}
	isNew := room.State != Joined
	roster, listed := b.rosterWith(tx.self)
	if isNew && listed {
		room, err = tx.onFirstRoster(b, roster, room)
	}
	if err != nil {
		return room, false, err
	}
	if room.State != Joined {
		return room, false, tx.receiveAsFormerMember(room, b)
	}
	before, term := room.digest(), room.version.Term
	byOwner := func(a arrival) bool { return a.Kind != kindLeave && room.authorises(a.statement) }
	for i, a := range b.list {
		proven, err := tx.receiveStatement(&room, b.from, a)
		if err == nil {
			err = tx.passOverLeavers(&room, room.Has(b.from) && slices.ContainsFunc(b.list[i+1:], byOwner))
		}
		if err != nil {
			return room, false, err
		}
		unproven = unproven || !proven
	}
	if room.version.Term > term {
		err = tx.returnToTransfer(&room, b, term)
	}
	if owner := room.Owner; err == nil && room.State == Joined && listed && !isNew {
		err = tx.onRosterForMember(b, roster, &room)
		unproven = unproven && room.Owner == owner // a person's confirmation replaces the proof
	}
	if err == nil && (isNew || b.from == room.Owner) {
		err = tx.saveEarlierTransfers(room, b)
	}
	if err == nil && room.State != Joined {
		err = tx.passOnLeaves(room.ID)
	}
	if err != nil || room.State != Joined || !isNew && room.digest() == before {
		return room, unproven, err
	}
	if err := tx.publishIfOwner(&room); err != nil {
		return room, unproven, err
	}
	// The receipts that follow this message may release the content of a file.
	return room, unproven, tx.posts().CatchUp()
}

// publishIfOwner publishes a change that the owner has learnt from others. A new owner first
// needs its predecessor's last roster, because its own replaces that one.
func (tx txn) publishIfOwner(room *Room) error {
	if room.Owner != tx.self {
		return nil
	}
	transfer, _, err := tx.lastTransfer(room.ID, "")
	if err != nil || room.rosterTerm < room.version.Term && room.version.Number < transfer.Number {
		return err
	}
	return tx.publish(room)
}

// authorises reports whether the signer of a statement may make it now. This is the rule that
// keeps a former owner and a removed member from changing a room.
func (r Room) authorises(s statement) bool {
	switch {
	case r.State != Joined:
		return false
	case s.Kind == kindLeave:
		m, known := r.Member(s.Signer)
		return known && s.ends(m)
	case s.Kind == kindTransfer:
		return s.Signer == r.Owner && s.Term == r.version.Term+1
	}
	return s.Signer == r.Owner && s.Term == r.version.Term
}

// awaits reports whether a statement is the last roster of this identity's predecessor, which the
// transfer has overtaken. Otherwise whoever passes on only the transfer could undo a removal.
func (tx txn) awaits(room Room, s statement) (bool, error) {
	if s.Kind != kindRoster || room.State != Joined || room.Owner != tx.self || room.rosterTerm == room.version.Term || !room.isNewest(s) {
		return false, nil
	}
	transfer, _, err := tx.lastTransfer(room.ID, "")
	return s.isHandedOverBy(transfer) && s.has(tx.self), err
}

// isNewest reports whether a roster of the current term follows the one in force.
func (r Room) isNewest(roster statement) bool {
	return r.rosterTerm < roster.Term || roster.Number > r.version.Number
}

// receiveStatement applies a statement that is authorised and new. One that comes from its signer
// counts without a signature. It reports false if a change had no valid signature.
func (tx txn) receiveStatement(room *Room, from string, a arrival) (proven bool, err error) {
	if awaited, err := tx.awaits(*room, a.statement); err != nil || !awaited && !room.authorises(a.statement) {
		return true, err
	}
	changes := a.Kind == kindTransfer || a.Kind == kindRoster && room.isNewest(a.statement) || room.learnsFrom(a.Members)
	if a.Kind == kindLeave {
		changes = room.Has(a.Signer)
	}
	var held stored
	var found bool
	if !changes {
		// A removal or leave is kept even if a roster has shown it, to be passed on.
		held, found, err = tx.statement(room.ID, slotDeparture, a.Members[0].ACEID)
		if err != nil || a.Kind == kindRoster || found && held.Members[0].Joined >= a.Members[0].Joined {
			return true, err
		}
	}
	// A former member must not replace the proof of its departure with a statement that has none.
	signature, err := tx.verify(a.Signer, a.signature)
	if err != nil || signature == nil && (a.Signer != from || held.pending) {
		return !changes, err
	}
	// An invalid signature is passed on too, so that a member who lacks the change doubts its list.
	if s := a.signature; signature == nil && s != nil {
		signature = &signed{SignedAt: s.SignedAt, Seq: s.Seq, Signature: s.Signature}
	}
	switch a.Kind {
	case kindRoster:
		err = tx.applyRoster(room, a.statement, signature)
	case kindTransfer:
		err = tx.applyTransfer(room, a.statement, signature)
	default:
		err = tx.applyDeparture(room, stored{a.statement, slotDeparture, a.Members[0].ACEID, (changes || held.pending) && signature != nil}, signature)
	}
	return true, err
}

// applyRoster puts a roster of the current term in force. An earlier one, which a restored owner
// has lost, is merged and stays pending.
func (tx txn) applyRoster(room *Room, roster statement, signature *signed) error {
	newest, adopt := room.isNewest(roster), tx.merge
	if room.rosterTerm < roster.Term {
		adopt = tx.replaceMembers
	}
	if newest {
		room.Title, room.version.Number, room.rosterTerm = roster.Title, roster.Number, roster.Term
		if err := tx.saveRoom(room); err != nil {
			return err
		}
		if err := tx.settleStatements(roster); err != nil {
			return err
		}
	}
	if err := tx.saveStatement(stored{roster, slotRoster, decimal(roster.Number), !newest}, signature); err != nil {
		return err
	}
	return adopt(room, roster.Members)
}

// settleStatements records which statements the newest roster shows, and deletes the rosters
// that it makes unnecessary. Statements that lacked a proof no longer count.
func (tx txn) settleStatements(newest statement) error {
	list, err := tx.queryStatements("SELECT slot, key, pending, text FROM room_statement WHERE room = ? AND (+pending OR +slot = ?)", newest.Room, slotRoster)
	for i := 0; err == nil && i < len(list); i++ {
		s := list[i]
		settled := s.slot == slotSuccession || s.Kind != kindLeave && s.Term < newest.Term || newest.covers(s.statement)
		if settled && s.slot == slotRoster {
			err = tx.Run("DELETE FROM room_statement WHERE room = ? AND slot = ? AND key = ?", s.Room, s.slot, s.key)
		} else {
			err = tx.Run("UPDATE room_statement SET pending = ? WHERE room = ? AND slot = ? AND key = ?", !settled, s.Room, s.slot, s.key)
		}
	}
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_member SET disputes = 0 WHERE room = ? AND disputes IN (?, ?)", newest.Room, unprovenChange, rejectedPost)
}

func (tx txn) applyDeparture(room *Room, s stored, signature *signed) error {
	if err := tx.saveStatement(s, signature); err != nil {
		return err
	}
	if err := tx.explainDeparture(*room, s.statement); err != nil {
		return err
	}
	if s.Kind == kindRemoval {
		return tx.merge(room, s.Members)
	}
	if m, _ := room.Member(s.Signer); !m.Gone { // the entry stays as the owner wrote it
		return tx.depart(room, m, Left)
	}
	return nil
}
