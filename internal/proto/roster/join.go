package roster

import "slices"

// Consent is what the user has done to enter the room. Nobody is put into a room without it.
type Consent struct {
	Joined   bool // the message names an unanswered join of this identity, with a link of the sender
	Invited  bool // the sender's invitation to the room is open
	Accepted bool // and the user has accepted it
	// Open says that some invitation to the room, or some unanswered join, may still lead into it. It
	// matters only if the message names a former member as the owner.
	Open bool
}

// enterAsNewcomer handles a roster that lists this identity in a room to which it does not belong. A
// newcomer trusts the identity that has admitted it. A roster that it has not asked for is an invitation.
func (t *transition) enterAsNewcomer(m *Message) {
	roster, listed := m.rosterWith(t.Self)
	own, _ := roster.Members.Find(t.Self)
	if d, departed := t.ownDeparture(); !listed || departed && d.Ends(own, roster.Term) {
		return // the sender has missed the departure
	}
	t.UsedJoins = m.Consent.Joined
	if !m.Consent.Joined && !m.Consent.Accepted {
		if m.Owner == m.From {
			t.Invitation = &roster.Statement
		}
		return
	}
	formerOwner := t.Owner
	t.State = State{Self: t.Self, Room: t.Room, Status: Joined}
	t.enter(roster)
	if formerOwner != "" && formerOwner != t.Owner {
		t.Changes = append(t.Changes, Change{Owner: t.Owner, Unproven: true})
	}
}

// ownDeparture returns the end of this identity's last membership. There is no statement if only a
// roster has shown it.
func (s *State) ownDeparture() (Departure, bool) {
	if h := s.DepartureOf(s.Self); h != nil {
		return h.Departure(), true
	}
	own, was := s.Members.Find(s.Self)
	return Departure{Left: s.Status == Left, Of: own.Joined, At: own.JoinedAt, Term: s.Term}, was
}

// followConfirmedOwner handles a sender that claims a room which has another owner here. Its answer to a
// join is only an invitation. It becomes the owner if a person has accepted its invitation.
func (t *transition) followConfirmedOwner(m *Message) (followed bool) {
	roster, listed := m.rosterWith(t.Self)
	if !listed || t.Status != Joined {
		return false
	}
	t.UsedJoins = m.Consent.Joined
	switch {
	case m.Owner != m.From || roster.Signer != m.From || t.Owner == m.From:
	case m.Consent.Accepted:
		t.enter(roster)
		t.request(m.From, Notice{Kind: NoticeState, Replaces: true}) // it warns of this identity until then
		return true
	case m.Consent.Joined:
		t.Invitation = &roster.Statement
	}
	return false
}

// enter follows the signer of a roster without a proof.
func (t *transition) enter(roster Signed) {
	if !roster.proven() {
		roster.Proof = nil
	}
	t.Statements, t.Entered = nil, true
	for i := range t.Peers {
		t.Peers[i].Dispute = NoDispute
	}
	t.setOwner(roster.Signer, roster.Term)
	t.startFrom(roster)
}

// holdEarlierTransfers holds the transfers from before this identity joined, which a trusted sender has
// passed on. They change nothing here, but another member may need them.
func (t *transition) holdEarlierTransfers(m *Message) {
	for _, r := range m.Statements {
		isHeld := func(h Held) bool { return h.Slot == SlotSuccession && h.Begins == r.Term }
		if r.Kind == KindTransfer && r.Term <= t.RosterTerm && !slices.ContainsFunc(t.Statements, isHeld) && r.proven() {
			t.hold(Held{Signed: r, Slot: SlotSuccession, Begins: r.Term})
		}
	}
}
