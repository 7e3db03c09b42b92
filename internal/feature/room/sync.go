package room

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Members whose states differ compare them, and each passes on the statements that the other
// may lack. A comparison starts when the owner publishes, when a post or a report names another
// roster number, when a member rejects a post, when the owner lacks a statement, and after a
// restore.

// syncBody has the sender's state of a room, and the statements that the recipient may lack.
type syncBody struct {
	Room  string `json:"room"`
	Owner string `json:"owner,omitempty"`
	version
	// Digest is absent unless the sender takes both itself and the recipient for members.
	Digest     string    `json:"digest,omitempty"`
	Asks       bool      `json:"asks,omitempty"` // the sender wants an answer even if the states are equal
	Links      []string  `json:"links,omitempty"`
	Statements []*signed `json:"statements,omitempty"`
}

// peerState is what this identity knows of a member's state of the room.
type peerState struct {
	version
	stated   string // the digest in the member's last sync
	told     string // the digest in the last sync to the member
	disputes int64  // 0, or one of the values in doubt.go
}

func (tx txn) peerState(room, peer string) (p peerState, err error) {
	_, err = tx.Row("SELECT peer_term, peer_number, stated, told, disputes FROM room_member WHERE room = ? AND peer = ?", []any{room, peer},
		&p.Term, &p.Number, &p.stated, &p.told, &p.disputes)
	return p, err
}

// assumeVersion records the version that a member has, without a sync that states it.
func (tx txn) assumeVersion(room, peer string, v version) error {
	return tx.Run("UPDATE room_member SET peer_term = ?, peer_number = ?, stated = '' WHERE room = ? AND peer = ?", v.Term, v.Number, room, peer)
}

// tell has the current state sent to a present or former member, in place of an earlier one.
func (tx txn) tell(room Room, peer string) error {
	return tx.renewTask(queue.Task{Room: room.ID, Peer: peer, Kind: syncType, ExpiresAt: tx.expiryFor(room, peer)})
}

// tellOnce is tell, unless the current state is already on its way.
func (tx txn) tellOnce(room Room, peer string) error {
	p, err := tx.peerState(room.ID, peer)
	if err != nil {
		return err
	}
	if p.told != room.digest() {
		return tx.tell(room, peer)
	}
	return tx.ensureTask(queue.Task{Room: room.ID, Peer: peer, Kind: syncType, ExpiresAt: tx.expiryFor(room, peer)})
}

// tellDeparture has a peer told that this identity is no longer a member.
func (tx txn) tellDeparture(room Room, peer string) error {
	return tx.renewTask(queue.Task{Room: room.ID, Peer: peer, Kind: leaveType, ExpiresAt: tx.expiryFor(room, peer)})
}

func (tx txn) onSync(from string, body syncBody) error {
	if !threadid.IsRoomID(body.Room) {
		return fault.New(fault.InvalidBody, "the room's ID is malformed")
	}
	b := batch{from: from, room: body.Room, links: body.Links, claimsOwner: body.Owner == from}
	for _, s := range body.Statements {
		decoded, err := decodeStatement([]byte(s.Text))
		if err != nil {
			return err
		}
		b.list = append(b.list, arrival{decoded, s})
	}
	room, unproven, err := tx.receiveBatch(b)
	_, known := room.Member(from)
	switch {
	case err == nil && body.Digest == "" && unproven: // the sender may lack the proof of this identity's departure
		return tx.Run("UPDATE room_member SET disputes = ? WHERE room = ? AND peer = ? AND NOT gone AND disputes <> ?", unprovenChange, room.ID, from, otherOwner)
	case err != nil || body.Digest == "":
		return err
	case room.State != Joined:
		// After a restore, the sender lacks transfers that it was known to have.
		err := tx.Run("UPDATE room_member SET peer_term = ?, peer_number = ? WHERE room = ? AND peer = ?", body.Term, body.Number, body.Room, from)
		if err == nil && body.Owner == tx.self {
			err = tx.declineTransfer(b, body.Term)
		}
		if err == nil && !known {
			err = tx.removeForgotten(room, b)
		}
		if err != nil {
			return err
		}
		return tx.correctMembership(room, body.Room, from)
	case !known:
		return tx.removeForgotten(room, b)
	case !room.Has(from):
		return tx.tell(room, from)
	}
	before, err := tx.peerState(room.ID, from)
	if err != nil {
		return err
	}
	// A member of an earlier term is only behind, unless it still claims the room after an answer.
	insists := body.Owner == from && before.told == room.digest() && before.stated == body.Digest
	var disputes int64
	switch {
	case body.Owner != room.Owner && (body.Term == room.version.Term || before.disputes == otherOwner):
		disputes = otherOwner
	case unproven || body.Owner != room.Owner && insists:
		disputes = unprovenChange
	}
	if err := tx.Run("UPDATE room_member SET peer_term = ?, peer_number = ?, stated = ?, disputes = ? WHERE room = ? AND peer = ?",
		body.Term, body.Number, body.Digest, disputes, room.ID, from); err != nil {
		return err
	}
	if err := tx.confirm(room); err != nil {
		return err
	}
	// The same two states are compared only once, so the exchange ends even without agreement.
	if own := room.digest(); body.Asks || body.Digest != own && (body.Digest != before.stated || own != before.told) {
		return tx.tell(room, from)
	}
	return nil
}

// removeForgotten tells the sender of a batch that it is no member, if this identity has admitted it,
// has lost that in a restore, and has then handed the room over without it.
func (tx txn) removeForgotten(room Room, b batch) error {
	roster, listed := b.rosterWith(b.from)
	if !listed || roster.Signer != tx.self || roster.Term >= room.rosterTerm {
		return nil
	}
	if signature, err := tx.verify(tx.self, roster.signature); err != nil || signature == nil {
		return err
	}
	m, _ := findMember(roster.Members, b.from)
	if err := tx.saveStatement(Room{ID: room.ID, version: roster.version}.departure(tx.self, m), nil); err != nil {
		return err
	}
	m.Joined, m.Gone = 0, true // any later entry replaces it
	if err := tx.merge(&room, []Member{m}); err != nil {
		return err
	}
	return tx.tell(room, b.from)
}

// correctMembership answers a peer that still takes this identity for a member, unless the
// identity has been invited again.
func (tx txn) correctMembership(room Room, roomID, peer string) error {
	_, departed, err := tx.statement(roomID, slotDeparture, tx.self)
	_, invited, err2 := tx.invitation(roomID, peer, false)
	if err := cmp.Or(err, err2); err != nil || invited || !departed && room.State != Left {
		return err
	}
	room.ID = roomID // the room may be deleted
	return tx.tellDeparture(room, peer)
}

// compare acts on the roster number in a present member's post or report.
func (tx txn) compare(room Room, peer string, number int64) error {
	canSync, err := tx.canSync(room.ID, peer)
	if err != nil {
		return err
	}
	if number == room.version.Number {
		if room.unconfirmed && canSync { // the post may be as old as the backup
			return tx.tellOnce(room, peer)
		}
		if err := tx.confirmByLegacy(room, peer); err != nil {
			return err
		}
		return tx.offerPending(room, peer)
	}
	ahead, assumed := number > room.version.Number, version{Number: number}
	if ahead {
		assumed.Term = room.version.Term
	}
	if err := tx.assumeVersion(room.ID, peer, assumed); err != nil {
		return err
	}
	if !canSync {
		return tx.compareWithLegacy(room, peer, ahead)
	}
	return tx.tellOnce(room, peer)
}

// offerPending passes on the statements that no roster shows yet, once for each state.
func (tx txn) offerPending(room Room, peer string) error {
	pending, err := tx.Exists("SELECT 1 FROM room_statement WHERE room = ? AND pending", room.ID)
	if err != nil || !pending {
		return err
	}
	if p, err := tx.peerState(room.ID, peer); err != nil || p.told == room.digest() {
		return err
	}
	return tx.tell(room, peer)
}

// startComparisons begins the comparisons that no received message has started.
func (tx txn) startComparisons() error {
	if err := tx.noteRestore(); err != nil {
		return err
	}
	ids, err := tx.Texts("SELECT DISTINCT room FROM room_statement WHERE pending /* scans: only pending statements */")
	for i := 0; err == nil && i < len(ids); i++ {
		var room Room
		if room, _, err = tx.room(ids[i]); err == nil && room.State == Joined && room.Has(room.Owner) {
			err = tx.offerPending(room, room.Owner)
		}
	}
	if err != nil {
		return err
	}
	if err := tx.askMembersAhead(); err != nil {
		return err
	}
	return tx.askRejecters()
}

// askMembersAhead asks each member that has stated a newer version, once for each own state. A
// legacy roster states one without a proof, although its sender may have the proof.
func (tx txn) askMembersAhead() error {
	list, err := tx.memberships(`SELECT m.room, m.peer FROM room r CROSS JOIN room_member m ON m.room = r.id
		WHERE r.state = 'member' AND NOT m.gone AND (m.peer_term, m.peer_number) > (r.term, r.number) AND m.stated = ''
		/* scans: the members of the joined rooms */`)
	if err != nil {
		return err
	}
	for _, m := range list {
		room, _, err := tx.room(m.room)
		p, err2 := tx.peerState(m.room, m.peer)
		canSync, err3 := tx.canSync(m.room, m.peer)
		if err = cmp.Or(err, err2, err3); err == nil && canSync && p.told != room.digest() {
			err = tx.tell(room, m.peer)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteRestore marks the rooms of a restored store as unconfirmed. A member asks the owner for
// the current state, and an owner asks the members. The invitations in the backup end, like its
// links, because their holders may have joined and been removed since.
func (tx txn) noteRestore() error {
	if restored, err := tx.Store.TakeRestored(); err != nil || !restored {
		return err
	}
	if err := tx.Run("DELETE FROM room_invitation WHERE outgoing /* scans: once after a restore */"); err != nil {
		return err
	}
	ids, err := tx.Texts("SELECT id FROM room WHERE state = 'member' /* scans: once after a restore */")
	for _, id := range ids {
		var room Room
		if err == nil {
			room, _, err = tx.room(id)
		}
		present := room.Present()
		if err == nil {
			err = tx.Run("UPDATE room SET unconfirmed = ? WHERE id = ?", len(present) > 1, id)
		}
		for _, m := range present {
			if err == nil && (room.Owner == tx.self || room.Owner == m.ACEID) {
				err = tx.tell(room, m.ACEID)
			}
		}
	}
	return err
}

// confirm records that another member has stated its state since the last restore.
func (tx txn) confirm(room Room) error {
	if !room.unconfirmed {
		return nil
	}
	return tx.Run("UPDATE room SET unconfirmed = 0 WHERE id = ?", room.ID)
}
