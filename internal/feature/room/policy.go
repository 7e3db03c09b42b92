package room

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// covers reports whether a rule of the policy that names a room applies to a message. A post
// belongs to its own room. Another message belongs to the rooms on which the contact rests,
// unless the peer has a petname.
func (tx txn) covers(name string, m feature.Message) (known, covers bool, err error) {
	var id string
	if known, err = tx.Row("SELECT id FROM room WHERE name = ?", []any{roster.Fold(name)}, &id); err != nil || !known {
		return false, false, err
	}
	if p, ok := ParsePost(m.Type, m.ThreadID); ok {
		if isPost, err := tx.state().BothBelong(p.Room, m.Peer); err != nil || isPost {
			return true, p.Room == id, err
		}
	}
	if petname, err := tx.Store.Petname(m.Peer); err != nil || petname != "" {
		return true, false, err
	}
	covers, err = tx.restsOn(id, m.Peer)
	return true, covers, err
}

// restsOn reports whether the contact with a peer rests on a room. That begins when the room's
// link admits the peer, which is before the roster lists it. It ends with the review of the
// contact, which is after the membership has ended.
func (tx txn) restsOn(room, peer string) (bool, error) {
	if member, err := tx.state().BothBelong(room, peer); err != nil || member {
		return member, err
	}
	if departed, err := tx.Exists("SELECT 1 FROM room_departure WHERE peer = ? AND room = ?", peer, room); err != nil || departed {
		return departed, err
	}
	if rows, err := tx.Store.PairingsWith(peer); err != nil || len(rows) == 0 { // saves decoding all pairings
		return false, err
	}
	links, err := tx.Contacts().Pairings()
	for _, l := range links {
		if l.Joining || l.Room != room || l.Peer != peer || l.WasContact || l.State != core.PairingAnswering && l.State != core.PairingPaired {
			continue
		}
		if listed, err := tx.Exists("SELECT 1 FROM room_pairing WHERE pairing = ?", l.ID); err != nil || !listed {
			return err == nil, err
		}
	}
	return false, err
}
