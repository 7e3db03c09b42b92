package room

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// The slots of room_statement that have no statement.
const (
	slotDeleted   = "deleted"   // the user has deleted the room
	slotSuccessor = "successor" // the key is the room to which the user has moved the members
)

// askBit is [roster.Peer.Ask] in room_member.disputes. The bits below it are the [roster.Dispute].
const askBit = 8

func (tx txn) room(id string) (r Room, found bool, err error) {
	in, err := tx.state().Room(id)
	if err != nil || in.Name == "" {
		return r, false, err
	}
	return Room{ID: id, Name: in.Name, Title: in.Title, State: in.State, Owner: in.Owner, Members: in.Members, number: in.Number}, true, nil
}

// saveName stores the local name of a room. A new room gets a state when its membership is saved.
func (tx txn) saveName(id, name string) error {
	if err := tx.Run("INSERT INTO room VALUES (?, ?, '', '', '', 0, 0, 0, 0) ON CONFLICT (id) DO UPDATE SET name = excluded.name", id, name); err != nil {
		return err
	}
	return tx.saveAliases(id)
}

// insertAliases gives the members of a room the names ROOM/MEMBER.
const insertAliases = `INSERT OR REPLACE INTO alias SELECT r.name || '/' || m.name, peer, gone OR state <> 'member', id
	FROM room r JOIN room_member m ON m.room = r.id WHERE r.id = ?1`

func (tx txn) saveAliases(id string) error {
	if err := tx.Run("DELETE FROM alias WHERE room = ?", id); err != nil {
		return err
	}
	if err := tx.Run("INSERT INTO alias SELECT name, ?, 0, id FROM room WHERE id = ?", Address(id), id); err != nil {
		return err
	}
	return tx.Run(insertAliases, id)
}

// load returns the state of a room. It has no status if this identity has never joined the room, or has
// deleted it.
func (tx txn) load(id string) (roster.State, error) {
	s, err := tx.loadMembers(id)
	if err != nil {
		return s, err
	}
	var slot, key, text string
	var pending, signed bool
	err = tx.Rows("SELECT slot, key, pending, text, length(signature) > 0 FROM room_statement WHERE room = ?", []any{id}, func() error {
		if s.Deleted = s.Deleted || slot == slotDeleted; text == "" {
			return nil
		}
		h := roster.Held{Slot: roster.Slot(slot), Pending: pending}
		if h.Slot == roster.SlotSuccession {
			h.Begins, _ = strconv.ParseInt(key, 10, 64) // keyOf wrote it
		}
		if signed {
			h.Proof = storedProof{slot, key}
		}
		err := json.Unmarshal([]byte(text), &h.Statement)
		s.Statements = append(s.Statements, h)
		return fault.Wrap(fault.StorageFailed, err)
	}, &slot, &key, &pending, &text, &signed)
	return s, err
}

// loadMembers is load without the statements.
func (tx txn) loadMembers(id string) (roster.State, error) {
	s := roster.State{Self: tx.self, Room: id}
	found, err := tx.Row("SELECT title, state, owner, term, number, roster_term, unconfirmed FROM room WHERE id = ? AND state <> 'unknown'", []any{id},
		&s.Title, (*string)(&s.Status), &s.Owner, &s.Term, (*int64)(&s.Number), &s.RosterTerm, &s.Unconfirmed)
	if err != nil || !found {
		return s, err
	}
	var m roster.Member
	var p roster.Peer
	var disputes int64
	err = tx.Rows(`SELECT peer, name, relay, joined, joined_at, gone, peer_term, peer_number, stated, told, disputes
		FROM room_member WHERE room = ? ORDER BY joined, peer`, []any{id}, func() error {
		p.ACEID, p.Dispute, p.Ask = m.ACEID, roster.Dispute(disputes%askBit), disputes >= askBit
		s.Members, s.Peers = append(s.Members, m), append(s.Peers, p)
		return nil
	}, &m.ACEID, &m.Name, &m.Relay, (*int64)(&m.Joined), (*int64)(&m.JoinedAt), &m.Gone, &p.Term, (*int64)(&p.Number), &p.Stated, &p.Told, &disputes)
	return s, err
}

// save stores what an event has changed, and acts on the changes.
func (tx txn) save(before *roster.State, after *roster.Outcome) error {
	if err := tx.noteDepartures(before, after); err != nil {
		return err
	}

	if err := tx.saveHead(before, &after.State); err != nil {
		return err
	}
	if err := tx.saveMembers(after); err != nil {
		return err
	}
	if err := tx.savePeers(before, &after.State); err != nil {
		return err
	}
	if err := tx.saveStatements(before, &after.State); err != nil {
		return err
	}

	return tx.followChanges(before, after)
}

func (tx txn) saveHead(before, after *roster.State) error {
	if after.Title == before.Title && after.Status == before.Status && after.Owner == before.Owner && after.Version == before.Version &&
		after.RosterTerm == before.RosterTerm && after.Unconfirmed == before.Unconfirmed {
		return nil
	}
	err := tx.Run("UPDATE room SET title = ?, state = ?, owner = ?, term = ?, number = ?, roster_term = ?, unconfirmed = ? WHERE id = ?",
		after.Title, string(after.Status), after.Owner, after.Term, int64(after.Number), after.RosterTerm, after.Unconfirmed, after.Room)
	if err != nil || after.Status == before.Status {
		return err
	}
	return tx.saveAliases(after.Room)
}

func (tx txn) saveMembers(after *roster.Outcome) error {
	for _, c := range after.Changes {
		var err error
		if m := c.After; m.ACEID != "" {
			err = tx.Run(`INSERT INTO room_member (room, peer, name, relay, joined, joined_at, gone) VALUES (?, ?, ?, ?, ?, ?, ?)
				ON CONFLICT DO UPDATE SET relay = excluded.relay, joined = excluded.joined, joined_at = excluded.joined_at, gone = excluded.gone`,
				after.Room, m.ACEID, m.Name, m.Relay, int64(m.Joined), int64(m.JoinedAt), m.Gone)
			if err == nil {
				err = tx.Run(insertAliases+" AND peer = ?2", after.Room, m.ACEID)
			}
		} else if c.Before.ACEID != "" {
			err = tx.Run("DELETE FROM room_member WHERE room = ? AND peer = ?", after.Room, c.Before.ACEID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// savePeers relies on the order of the peers, which an event only extends.
func (tx txn) savePeers(before, after *roster.State) error {
	for i, p := range after.Peers {
		old := roster.Peer{ACEID: p.ACEID}
		if i < len(before.Peers) {
			old = before.Peers[i]
		}
		if p == old {
			continue
		}
		disputes := int64(p.Dispute)
		if p.Ask {
			disputes += askBit
		}
		if err := tx.Run("UPDATE room_member SET peer_term = ?, peer_number = ?, stated = ?, told = ?, disputes = ? WHERE room = ? AND peer = ?",
			p.Term, int64(p.Number), p.Stated, p.Told, disputes, after.Room, p.ACEID); err != nil {
			return err
		}
	}
	return nil
}

func keyOf(h *roster.Held) string {
	switch h.Slot {
	case roster.SlotRoster:
		return strconv.FormatInt(int64(h.Number), 10)
	case roster.SlotSuccession:
		return strconv.FormatInt(h.Begins, 10)
	}
	return h.Members[0].ACEID
}

// isUnchanged reports whether two states have the same statement. The rules never modify one, so it
// is enough that both have the same memory.
func isUnchanged(a, b roster.Held) bool {
	return &a.Members[0] == &b.Members[0] && a.Slot == b.Slot && a.Begins == b.Begins && a.Pending == b.Pending
}

func (tx txn) saveStatements(before, after *roster.State) error {
	if slices.EqualFunc(before.Statements, after.Statements, isUnchanged) {
		return nil
	}
	outdated := map[storedProof]roster.Held{}
	for _, h := range before.Statements {
		outdated[storedProof{string(h.Slot), keyOf(&h)}] = h
	}
	var rows [][]any // written last, because a new row may take its proof from an old one
	for _, h := range after.Statements {
		row := storedProof{string(h.Slot), keyOf(&h)}
		old, known := outdated[row]
		if delete(outdated, row); known && isUnchanged(old, h) {
			continue
		}
		text, err := h.Text()
		var proof []byte
		if err == nil {
			proof, err = tx.encodeProof(after.Room, h.Proof)
		}
		if err == nil && h.Slot == roster.SlotDeparture {
			err = tx.explainDeparture(before, &h.Statement)
		}
		if err != nil {
			return err
		}
		rows = append(rows, []any{after.Room, row.slot, row.key, h.Pending, string(text), proof})
	}
	for row := range outdated {
		if err := tx.Run("DELETE FROM room_statement WHERE room = ? AND slot = ? AND key = ?", after.Room, row.slot, row.key); err != nil {
			return err
		}
	}
	for _, row := range rows {
		if err := tx.Run("INSERT OR REPLACE INTO room_statement VALUES (?, ?, ?, ?, ?, coalesce(?, x''))", row...); err != nil {
			return err
		}
	}
	return nil
}
