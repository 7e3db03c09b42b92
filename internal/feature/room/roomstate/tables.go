package roomstate

import (
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Tx reads the membership within a transaction.
type Tx struct {
	*feature.Tx
	Self string // this identity's ACE ID
}

// Room returns a room. It has only its ID if this identity has never joined it, or has deleted it.
func (tx Tx) Room(id string) (Room, error) {
	r := Room{ID: id}
	var state string
	found, err := tx.Row("SELECT name, title, state, owner, number FROM room WHERE id = ? AND state <> 'unknown'", []any{id},
		&r.Name, &r.Title, &state, &r.Owner, &r.Number)
	if err != nil || !found {
		return r, err
	}
	r.State = State(state)
	r.Members, err = tx.Members(id)
	return r, err
}

// Members returns the present and former members of a room, in the order of joining.
func (tx Tx) Members(room string) (list []Member, err error) {
	var m Member
	err = tx.Rows("SELECT peer, name, relay, joined, joined_at, gone FROM room_member WHERE room = ? ORDER BY joined, peer", []any{room},
		func() error { list = append(list, m); return nil }, &m.ACEID, &m.Name, &m.Relay, &m.Joined, &m.JoinedAt, &m.Gone)
	return list, err
}

// Joined returns a room to which this identity belongs. Code: not_permitted, with [ErrNotMember].
func (tx Tx) Joined(id string) (Room, error) {
	room, err := tx.Room(id)
	if err != nil {
		return room, err
	}
	return room, room.CheckJoined()
}

// BothBelong reports whether this identity and a peer are present members of a room.
func (tx Tx) BothBelong(room, peer string) (bool, error) {
	return tx.Exists("SELECT 1 FROM room_member JOIN room ON id = room WHERE room = ? AND peer = ? AND NOT gone AND state = 'member'", room, peer)
}

// IsRefused reports whether the user has blocked or revoked a peer. No roster lifts that.
func (tx Tx) IsRefused(peer string) (bool, error) {
	contact, _, err := tx.Store.Contact(peer, tx.Now)
	state := admission.State(contact.State)
	if err != nil || state != admission.Stranger {
		return state == admission.Blocked, err
	}
	revocation, revoked, err := tx.Store.Revocation(peer)
	if err != nil || !revoked || revocation.Automatic {
		return false, err
	}
	permit, issued, err := tx.Store.Permit(peer, store.PermitIssued)
	admittedSince := issued && permit.IssuedAt > revocation.IssuedUntil
	return err == nil && !admittedSince, err
}

// IsDeleted reports whether the user has deleted a room.
func (tx Tx) IsDeleted(room string) (bool, error) {
	return tx.Exists("SELECT 1 FROM room_statement WHERE room = ? AND slot = 'deleted'", room)
}
