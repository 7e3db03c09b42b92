package room

import "slices"

const (
	// maxStatements and maxStatementBytes limit one sync. The recipient's answer gets the rest.
	maxStatements     = 64
	maxStatementBytes = 700000
)

// syncFor returns the sync for a peer. room has only its ID if it was deleted.
func (tx txn) syncFor(room Room, peer string, known signatures) (syncBody, error) {
	body := syncBody{Room: room.ID}
	p, err := tx.peerState(room.ID, peer)
	if err != nil {
		return body, err
	}
	if room.State == Joined && room.Has(peer) {
		body.Owner, body.version, body.Digest = room.Owner, room.version, room.digest()
		body.Asks = room.unconfirmed || p.after(room.version) || p.disputes == rejectedPost
	}
	if room.Has(peer) {
		if body.Links, err = tx.usedLinks(room.ID, peer); err != nil {
			return body, err
		}
	}
	list, err := tx.statementsFor(room, peer, p.version)
	if err == nil {
		body.Statements, err = tx.pack(list, room.Has(peer), known)
	}
	return body, err
}

// pack returns as many of the sorted statements as fit into a sync. A member gets the transfers
// and the newest roster first, because only these advance its version, so that its answer asks
// for the rest. A former member does not answer, and gets the end of the list.
func (tx txn) pack(list []stored, forMember bool, known signatures) ([]*signed, error) {
	order := make([]int, len(list))
	for i := range order {
		order[i] = len(list) - 1 - i
	}
	urgency := func(i int) int {
		switch {
		case list[i].slot == slotSuccession:
			return i - len(list)
		case list[i].slot == slotRoster:
			return 0
		}
		return 1
	}
	if forMember {
		slices.SortStableFunc(order, func(a, b int) int { return urgency(a) - urgency(b) })
	}
	packed, count, space := make([]*signed, len(list)), 0, maxStatementBytes
	for i := 0; i < len(order) && count < maxStatements; i++ {
		s, err := known.of(tx, list[order[i]])
		if err != nil {
			return nil, err
		}
		if s == nil {
			continue
		}
		if size := len(s.Text) + len(s.KEL) + 2*len(s.Signature); size <= space {
			packed[order[i]], count, space = s, count+1, space-size
		}
	}
	return slices.DeleteFunc(packed, func(s *signed) bool { return s == nil }), nil
}

// statementsFor selects the statements for a peer that has a version.
func (tx txn) statementsFor(room Room, peer string, has version) ([]stored, error) {
	list, err := tx.statements(room.ID)
	if err != nil {
		return nil, err
	}
	m, known := room.Member(peer)
	if !known && !slices.ContainsFunc(list, func(s stored) bool { return s.slot == slotRoster && s.has(peer) }) {
		// An unlisted peer must not learn of the members. A deleted room lists them only in its roster.
		list = slices.DeleteFunc(list, func(s stored) bool {
			return s.slot == slotRoster || s.Kind == kindRemoval && s.key != peer && s.key != tx.self
		})
	}
	if m.Gone {
		return tx.proofOfDeparture(room, m, list)
	}
	if known && room.State == Joined && room.Owner == tx.self && room.rosterTerm == room.version.Term {
		list = append(list, room.roster())
		sortStatements(list)
	}
	return slices.DeleteFunc(list, func(s stored) bool {
		switch {
		case s.slot == slotSuccession:
			return s.beginsTerm() <= has.Term
		case s.slot == slotDeparture && s.key == tx.self:
			return room.State == Joined
		case room.State == Removed:
			return !s.isPendingLeave()
		case s.slot == slotRoster:
			return !s.pending && has == room.version && room.State != "" // a deleted room has no versions
		}
		return !s.pending && (s.Kind == kindLeave || s.Number < max(has.Number, m.Joined))
	}), nil
}

// proofOfDeparture selects a former member's own departure and the transfers that prove it. The owner
// adds a removal that ends any membership of the current term. A former owner does so for its last
// term, if a restore has lost the statement.
func (tx txn) proofOfDeparture(room Room, m Member, list []stored) ([]stored, error) {
	// If this identity is gone too, it cannot know whether the peer has joined again and still lists it.
	own := slices.DeleteFunc(slices.Clone(list), func(s stored) bool { return room.State == Joined || s.slot != slotDeparture || s.key != tx.self })
	list = slices.DeleteFunc(list, func(s stored) bool { return s.slot == slotRoster || s.slot == slotDeparture && s.key != m.ACEID })
	held := slices.ContainsFunc(list, func(s stored) bool { return s.slot == slotDeparture && s.Members[0].Joined >= m.Joined })
	transfer, hasOwned, err := tx.lastTransfer(room.ID, tx.self)
	switch {
	case room.State == Joined && room.Owner == tx.self:
		m.Joined = room.version.Number
		list = append(list, room.departure(tx.self, m))
	case hasOwned && !held && (room.rosterTerm >= transfer.Term || room.version.Number == transfer.Number): // an older list may lack a second join
		m.Joined = transfer.Number
		list = append(list, Room{ID: room.ID, version: version{transfer.Term - 1, transfer.Number}}.departure(tx.self, m))
	}
	term := int64(0)
	for _, s := range list {
		if s.slot == slotDeparture {
			term = max(term, s.Term)
		}
	}
	list = slices.DeleteFunc(list, func(s stored) bool { return s.slot == slotSuccession && s.beginsTerm() > term })
	list = append(list, own...)
	sortStatements(list)
	return list, err
}
