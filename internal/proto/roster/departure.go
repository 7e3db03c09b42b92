package roster

// Departure is what a leave or a removal says.
type Departure struct {
	Left bool       // the member has signed it; otherwise an owner has
	Of   Membership // the membership that it names
	At   Time       // of a leave, by the member's clock; the wire has it as joinedAt
	Term int64
}

// Departure returns what a leave or a removal says.
func (s *Statement) Departure() Departure {
	return Departure{
		Left: s.Kind == KindLeave,
		Of:   s.Members[0].Joined,
		At:   s.Members[0].JoinedAt,
		Term: s.Term,
	}
}

// Ends reports whether a departure ends the membership of an entry in a list of some term. No other
// code decides that.
//
// A removal ends the membership that it names and any earlier one, but binds no later term. A leave
// ends the membership that it names. An owner chooses the numbers, so a leave ends one with a lower
// number only if that began before the time of leaving.
func (d Departure) Ends(m Member, term int64) bool {
	if d.Left {
		beganEarlier := m.Joined < d.Of && m.JoinedAt <= d.At
		return m.Joined == d.Of || beganEarlier
	}
	return m.Joined <= d.Of && term <= d.Term
}

// endedBy returns the held departure that ends an entry in the current term, or nil.
func (s *State) endedBy(m Member) *Held {
	if h := s.DepartureOf(m.ACEID); h != nil && h.Departure().Ends(m, s.Term) {
		return h
	}
	return nil
}

// removal returns an owner's statement that a member is gone.
func (s *State) removal(owner string, v Version, m Member) Held {
	m.Gone = true
	v.Number = max(v.Number, Number(m.Joined)) // no entry may be newer than its statement

	removal := Statement{
		Kind:    KindRemoval,
		Room:    s.Room,
		Signer:  owner,
		Version: v,
		Members: Members{m},
	}
	return Held{Signed: Signed{Statement: removal}, Slot: SlotDeparture}
}

// leave returns a member's statement that it has left at some time.
func (s *State) leave(v Version, m Member, at Time) Held {
	m.JoinedAt = at
	h := s.removal(m.ACEID, v, m)
	h.Kind = KindLeave
	return h
}
