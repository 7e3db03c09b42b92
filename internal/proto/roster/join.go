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
	if !listed {
		return
	}

	own, _ := roster.Members.Find(t.Self)
	departure, departed := t.ownDeparture()
	if departed && departure.Ends(own, roster.Term) {
		return // the sender has missed the departure
	}

	t.UsedJoins = m.Consent.Joined
	askedToEnter := m.Consent.Joined || m.Consent.Accepted
	if !askedToEnter {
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

// ownDeparture returns the end of a former member's last membership. It reports false if this
// identity has never been a member.
func (s *State) ownDeparture() (Departure, bool) {
	if h := s.DepartureOf(s.Self); h != nil {
		return h.Departure(), true
	}

	// There is no statement if only a roster has shown the departure.
	own, wasMember := s.Members.Find(s.Self)
	departure := Departure{
		Left: s.Status == Left,
		Of:   own.Joined,
		At:   own.JoinedAt,
		Term: s.Term,
	}
	return departure, wasMember
}

// followConfirmedOwner handles a sender that claims to own the room, although this identity follows
// another owner. The sender becomes the owner if a person has accepted its invitation. Its answer to
// a join is only such an invitation.
func (t *transition) followConfirmedOwner(m *Message) (followed bool) {
	roster, listed := m.rosterWith(t.Self)
	if !listed || t.Status != Joined {
		return false
	}
	t.UsedJoins = m.Consent.Joined

	claimsRoom := m.Owner == m.From && roster.Signer == m.From
	if !claimsRoom || t.Owner == m.From {
		return false
	}

	if !m.Consent.Accepted {
		if m.Consent.Joined {
			t.Invitation = &roster.Statement
		}
		return false
	}

	t.enter(roster)
	// The sender warns its user about this identity until it gets the new state.
	t.request(m.From, Notice{Kind: NoticeState, Replaces: true})
	return true
}

// enter accepts the signer of a roster as the owner, without a transfer that proves it.
func (t *transition) enter(roster Signed) {
	if !roster.proven() {
		roster.Proof = nil // Compose then does not pass the roster on
	}

	t.Entered = true
	t.Statements = nil
	for i := range t.Peers {
		t.Peers[i].Dispute = NoDispute
	}

	t.setOwner(roster.Signer, roster.Term)
	t.startFrom(roster)
}

// holdEarlierTransfers holds the transfers from before this identity joined, which a trusted sender has
// passed on. They change nothing here, but another member may need them.
func (t *transition) holdEarlierTransfers(m *Message) {
	for _, signed := range m.Statements {
		isEarlierTransfer := signed.Kind == KindTransfer && signed.Term <= t.RosterTerm
		if !isEarlierTransfer {
			continue
		}

		alreadyHeld := slices.ContainsFunc(t.Statements, func(h Held) bool {
			return h.Slot == SlotSuccession && h.Begins == signed.Term
		})
		if !alreadyHeld && signed.proven() {
			t.hold(Held{Signed: signed, Slot: SlotSuccession, Begins: signed.Term})
		}
	}
}
