package room

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

const (
	// maxEntries limits the present and former members of a room.
	maxEntries = 1000
	// maxPresent exceeds MaxMembers, because a roster can merge two copies of a restored owner.
	maxPresent = 2 * MaxMembers
	// maxLinks limits the links that accompany a roster.
	maxLinks = 8
)

// version orders the states of a room.
type version struct {
	Term int64 `json:"term"` // how often the room has changed its owner
	// Number rises with each roster, and is at least the time in milliseconds. An owner
	// that was restored from a backup therefore does not repeat a number.
	Number int64 `json:"number"`
}

func (v version) after(w version) bool {
	return cmp.Or(cmp.Compare(v.Term, w.Term), cmp.Compare(v.Number, w.Number)) > 0
}

// replaces reports whether m is newer knowledge about a member than old.
func replaces(m, old Member) bool {
	return m.Joined > old.Joined || m.Joined == old.Joined && m.Gone && !old.Gone
}

// digest identifies the owner, the version and the present members.
func (r Room) digest() string {
	present := r.Present()
	slices.SortFunc(present, func(a, b Member) int { return strings.Compare(a.ACEID, b.ACEID) })
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %d %d\n", r.Owner, r.version.Term, r.version.Number)
	for _, m := range present {
		fmt.Fprintf(hash, "%s %d\n", m.ACEID, m.Joined)
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

// roster returns the statement that the owner makes of a room.
func (r Room) roster() stored {
	s := statement{Kind: kindRoster, Room: r.ID, Signer: r.Owner, version: r.version, Title: r.Title, Members: r.Members}
	return stored{statement: s, slot: slotRoster, key: decimal(s.Number)}
}

// departure returns a signer's statement that a member is gone.
func (r Room) departure(signer string, m Member) stored {
	m.Gone = true
	s := statement{Kind: kindRemoval, Room: r.ID, Signer: signer, version: version{r.version.Term, max(r.version.Number, m.Joined)}, Members: []Member{m}}
	if signer == m.ACEID {
		s.Kind = kindLeave
	}
	return stored{statement: s, slot: slotDeparture, key: m.ACEID}
}

// learnsFrom reports whether a list has something new about a member.
func (r Room) learnsFrom(members []Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		old, known := r.Member(m.ACEID)
		return !known || replaces(m, old)
	})
}

// merge records what is new about each member. Merging is independent of the order, so a roster
// that has lost a removal brings nobody back. Members beyond the limit are skipped, because an
// error would also refuse the transfer or roster that repairs the list.
func (tx txn) merge(room *Room, members []Member) error {
	free := maxPresent - len(room.Present())
	return tx.adopt(room, slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		if old, known := room.Member(m.ACEID); m.Gone || known && (!old.Gone || !replaces(m, old)) {
			return false
		}
		free--
		return free < 0
	}), replaces)
}

// replaceMembers puts the first roster of a new owner in force. It undoes whatever a former
// owner has changed after its transfer.
func (tx txn) replaceMembers(room *Room, members []Member) error {
	for _, m := range slices.Clone(room.Members) {
		if _, listed := findMember(members, m.ACEID); !listed && (m.Joined > 0 || !m.Gone) {
			m.Joined = 0 // any later entry replaces it
			if err := tx.depart(room, m, Removed); err != nil {
				return err
			}
		}
	}
	return tx.adopt(room, members, func(m, old Member) bool { return m.Joined != old.Joined || m.Gone != old.Gone })
}

// adopt records the members who are unknown, or whose entry wins against the known one.
func (tx txn) adopt(room *Room, members []Member, wins func(m, old Member) bool) error {
	var arrived []Member
	for _, m := range members {
		old, known := room.Member(m.ACEID)
		m.Name = room.memberName(m.ACEID, m.Name)
		isNew := !known || wins(m, old)
		var err error
		if isNew && !m.Gone {
			m.Gone, err = tx.upholdDeparture(*room, m)
		}
		fits := true
		if err == nil && !known {
			fits, err = tx.makeSpace(room, members)
		}
		switch {
		case err != nil || !fits:
		case isNew && m.Gone:
			err = tx.depart(room, m, Removed)
		case isNew:
			arrived, err = append(arrived, m), tx.saveMember(room, m)
		case m.Relay != old.Relay:
			old.Relay = m.Relay
			err = tx.saveMember(room, old)
		}
		if err != nil {
			return err
		}
	}
	for _, m := range arrived {
		if err := tx.welcome(room, m); err != nil {
			return err
		}
		if err := tx.posts().NoteJoin(room.ID, m.ACEID); err != nil {
			return err
		}
	}
	return nil
}

// makeSpace reports whether a room can have one more entry. A full room drops an entry that a new
// owner's roster has undone, unless it is one of listed.
func (tx txn) makeSpace(room *Room, listed []Member) (bool, error) {
	if len(room.Members) < maxEntries {
		return true, nil
	}
	i := slices.IndexFunc(room.Members, func(m Member) bool {
		return m.Gone && m.Joined == 0 && !slices.ContainsFunc(listed, func(l Member) bool { return l.ACEID == m.ACEID })
	})
	if i < 0 {
		return false, nil
	}
	if err := tx.Run("DELETE FROM room_member WHERE room = ? AND peer = ?", room.ID, room.Members[i].ACEID); err != nil {
		return false, err
	}
	room.Members = slices.Delete(room.Members, i, i+1)
	return true, nil
}

// upholdDeparture reports whether a stored departure ends an entry that a list shows as present. The
// departure is then pending again, because a new owner may lack the roster that had settled it.
func (tx txn) upholdDeparture(room Room, m Member) (bool, error) {
	s, ends, err := tx.departureOf(room, m)
	if err != nil || !ends {
		return false, err
	}
	return true, tx.Run("UPDATE room_statement SET pending = 1 WHERE room = ? AND slot = ? AND key = ? AND length(signature) > 0", room.ID, s.slot, s.key)
}

// departureOf returns the stored leave, or the present owner's removal, that has ended a membership.
func (tx txn) departureOf(room Room, m Member) (stored, bool, error) {
	s, found, err := tx.statement(room.ID, slotDeparture, m.ACEID)
	switch {
	case err != nil || !found:
		return s, false, err
	case s.Kind == kindLeave:
		return s, s.ends(m), nil
	}
	return s, s.Term == room.version.Term && s.Members[0].Joined >= m.Joined, nil
}

// depart records that a member is gone. If it is this identity, the room gets the state.
func (tx txn) depart(room *Room, m Member, state State) error {
	if err := tx.recordDeparture(*room, m.ACEID); err != nil {
		return err
	}
	wasPresent := room.Has(m.ACEID)
	m.Gone = true
	if err := tx.saveMember(room, m); err != nil || !wasPresent && m.ACEID != tx.self {
		return err
	}
	if err := tx.posts().StopCopies(room.ID, m.ACEID); err != nil {
		return err
	}
	if m.ACEID != tx.self {
		if err := tx.queue().Cancel(room.ID, m.ACEID, syncType); err != nil { // one that removes the member is added afterwards
			return err
		}
		return tx.Run("UPDATE room_contact SET review = 1, ends_at = 0 WHERE peer = ? AND NOT chosen", m.ACEID)
	}
	room.State = state
	if err := tx.saveRoom(room); err != nil {
		return err
	}
	return tx.Run("UPDATE room_contact SET review = 1, ends_at = 0 WHERE NOT chosen AND peer IN (SELECT peer FROM room_member WHERE room = ? AND NOT gone)", room.ID)
}
