package room

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
)

// A legacy peer has only the first profile. It exchanges unsigned rosters and leaves, which
// count only if they come from their author.

// legacyRoster is a roster, a removal or a transfer in the first profile.
type legacyRoster struct {
	Room  string `json:"room"`
	Title string `json:"title"`
	Owner string `json:"owner"` // the sender, unless this roster hands the room over
	version
	Members []Member `json:"members"`
	Links   []string `json:"links,omitempty"`
}

// keep tells a legacy peer that the sender has chosen the contact. That peer ends the contact
// with its last room unless both have.
type keep struct {
	Asks bool `json:"asks"` // the sender wants a keep in return
}

// lists reports whether a peer's cached descriptor lists a profile.
func (tx txn) lists(peer string, m *profile.Manifest) (bool, error) {
	raw, err := tx.Store.Descriptor(peer)
	if err != nil || raw == nil {
		return false, err
	}
	agent, err := descriptor.DecodeStored(raw)
	return err == nil && slices.Contains(agent.Profiles, descriptor.Profile{ID: m.ID, Digest: m.Digest}), err
}

// canSync reports whether a peer is known to have the second profile.
func (tx txn) canSync(room, peer string) (bool, error) {
	if p, err := tx.peerState(room, peer); err != nil || p.stated != "" {
		return err == nil, err
	}
	return tx.lists(peer, syncManifest())
}

// statements returns what a legacy roster states. Code: invalid_body.
func (r legacyRoster) statements(from, self string) ([]arrival, error) {
	roster := statement{Kind: kindRoster, Room: r.Room, Signer: r.Owner, version: r.version, Title: r.Title, Members: r.Members}
	if err := roster.check(); err != nil {
		return nil, err
	}
	roster.Signer = from
	if r.Owner != from {
		roster.Term--
	}
	if own, listed := findMember(r.Members, self); listed && own.Gone {
		return []arrival{{statement: Room{ID: r.Room, version: roster.version}.departure(from, own).statement}}, nil
	}
	if r.Owner == from {
		return []arrival{{statement: roster}}, nil
	}
	owner, _ := findMember(r.Members, r.Owner)
	transfer := statement{Kind: kindTransfer, Room: r.Room, Signer: from, version: r.version, Members: []Member{owner}}
	return []arrival{{statement: roster}, {statement: transfer}}, transfer.check()
}

func (tx txn) onRoster(from string, body legacyRoster) error {
	list, err := body.statements(from, tx.self)
	if err != nil {
		return err
	}
	room, _, err := tx.room(body.Room)
	canSync, err2 := tx.canSync(body.Room, from) // such an owner must prove its term
	if err = cmp.Or(err, err2); err == nil && !canSync && room.State == Joined && room.Owner == from && list[0].Term > room.version.Term {
		err = tx.setOwner(&room, from, list[0].Term) // the room has returned to its owner
	}
	if err != nil {
		return err
	}
	room, _, err = tx.receiveBatch(batch{from, body.Room, list, body.Links, body.Owner == from})
	switch {
	case err != nil || list[0].Kind != kindRoster:
		return err
	case room.State != Joined:
		return tx.correctMembership(room, body.Room, from)
	case !room.Has(from):
		return nil
	case !body.after(room.version):
		return tx.confirm(room)
	}
	// The transfer to the sender is missing.
	if err := tx.assumeVersion(room.ID, from, body.version); err != nil {
		return err
	}
	return tx.tellOnce(room, room.Owner)
}

// onLeave declines an invitation, or takes a member's own word that it has left.
func (tx txn) onLeave(from string, body leave) error {
	if err := tx.dropInvitation(body.Room, from, true); err != nil {
		return err
	}
	room, _, err := tx.room(body.Room)
	m, known := room.Member(from)
	if err != nil || !known {
		return err
	}
	m.Joined = body.Joined
	s := room.departure(from, m).statement
	s.Term = body.Term
	_, _, err = tx.receiveBatch(batch{from: from, room: room.ID, list: []arrival{{statement: s}}})
	return err
}

// compareWithLegacy acts on another roster number of a legacy member, which passes nothing on.
func (tx txn) compareWithLegacy(room Room, peer string, ahead bool) error {
	if ahead {
		return tx.tellOnce(room, room.Owner)
	}
	if _, handedOver, err := tx.lastTransfer(room.ID, tx.self); err != nil || !handedOver && room.Owner != tx.self {
		return err
	}
	return tx.tellOnce(room, peer)
}

// confirmByLegacy ends the doubt after a restore on a sign of life of a legacy peer, which cannot
// state what it knows. That is enough only if it is the owner, or if no member can answer a sync.
func (tx txn) confirmByLegacy(room Room, peer string) error {
	if !room.unconfirmed || peer == room.Owner {
		return tx.confirm(room)
	}
	for _, m := range room.Present() {
		if canSync, err := tx.canSync(room.ID, m.ACEID); err != nil || canSync && m.ACEID != tx.self {
			return err
		}
	}
	return tx.confirm(room)
}

// legacyState returns the message that replaces a sync: this identity's roster, or else a report.
// body is nil if there is nothing to send.
func (tx txn) legacyState(room Room, peer string) (messageType string, body any, err error) {
	roster := legacyRoster{Room: room.ID, Title: room.Title, Owner: room.Owner, version: room.version, Members: room.Members}
	m, known := room.Member(peer)
	if !known {
		return "", nil, nil
	}
	if room.State != Joined || room.Owner != tx.self {
		transfer, handedOver, err := tx.lastTransfer(room.ID, tx.self)
		if err != nil {
			return "", nil, err
		}
		p, err := tx.peerState(room.ID, peer)
		switch {
		case err != nil:
			return "", nil, err
		case handedOver && p.Term < transfer.Term:
			roster = handoverRoster(room, transfer)
		case room.State == Joined && !m.Gone:
			return reportType, report{Room: room.ID, Number: room.version.Number}, nil
		default:
			return "", nil, nil
		}
	}
	if m.Gone {
		owner, _ := findMember(roster.Members, roster.Owner)
		if owner.ACEID == peer {
			return "", nil, nil
		}
		roster.Members, roster.Number = []Member{owner, m}, max(roster.Number, m.Joined)
		return rosterType, roster, nil
	}
	roster.Links, err = tx.usedLinks(room.ID, peer)
	return rosterType, roster, err
}

// handoverRoster returns the legacy form of this identity's transfer.
func handoverRoster(room Room, transfer statement) legacyRoster {
	owner := transfer.Members[0]
	members := slices.DeleteFunc(slices.Clone(room.Members), func(m Member) bool { return m.Joined > transfer.Number || m.ACEID == owner.ACEID })
	return legacyRoster{Room: room.ID, Title: room.Title, Owner: owner.ACEID, version: transfer.version, Members: append(members, owner)}
}

// legacyLeave returns this identity's leave in the first profile, or nil if it has not left.
func (tx txn) legacyLeave(room Room) (any, error) {
	s, found, err := tx.statement(room.ID, slotDeparture, tx.self)
	if found && err == nil && s.Kind == kindLeave {
		return leave{room.ID, s.Members[0].Joined, s.Term}, nil
	}
	if own, _ := room.Member(tx.self); room.State == Left { // an earlier release has stored the room
		return leave{room.ID, own.Joined, room.version.Term}, err
	}
	return nil, err
}

// announceChoice tells a legacy member that the user has chosen the contact.
func (tx txn) announceChoice(peer string) error {
	if canSync, err := tx.lists(peer, syncManifest()); err != nil || canSync {
		return err
	}
	_, err := tx.queue().Send(peer, keepType, keep{Asks: true})
	return err
}

// onKeep answers a legacy peer if the contact outlasts the rooms on this side too.
func (tx txn) onKeep(from string, body keep) error {
	switch ends, err := tx.Exists("SELECT 1 FROM room_contact WHERE peer = ? AND NOT chosen", from); {
	case err != nil:
		return err
	case ends && !body.Asks:
		return fault.New(fault.NotPermitted, "the recipient has not chosen the contact")
	case !ends && body.Asks:
		_, err := tx.queue().Send(from, keepType, keep{})
		return err
	}
	return nil
}

// isLegacy reports whether a peer is known to lack the second profile.
func (tx txn) isLegacy(room, peer string) (bool, error) {
	raw, err := tx.Store.Descriptor(peer)
	if err != nil || raw == nil {
		return false, err
	}
	canSync, err := tx.canSync(room, peer)
	return !canSync, err
}
