package roster

// holdLeaves holds the new leaves of a message that have a valid signature, for a former member to pass
// on. A leaver tells the members that it knows, and after an absence all of those may be gone themselves.
//
// The list of a former member does not change. A deleted room has none, so it takes only the sender's leave.
func (t *transition) holdLeaves(m *Message) {
	for _, r := range m.Statements {
		leaver, _ := t.Members.Find(r.Signer)
		if t.Deleted && r.Signer == m.From {
			leaver = Member{ACEID: m.From}
		}
		if r.Kind == KindLeave && leaver.present() && r.Departure().Ends(leaver, t.Term) && t.endedBy(leaver) == nil && r.proven() {
			t.hold(Held{Signed: r, Slot: SlotDeparture, Pending: true})
			t.newLeave = true
		}
	}
}

func (h *Held) isPendingLeave() bool { return h.Pending && h.Kind == KindLeave }

// mayOwn reports whether a peer may own the room, as far as a former member knows. Unless the last owner
// has published, its substitutes may too, because that owner may be the leaver.
func (s *State) mayOwn(peer string) bool {
	if s.Status != "" && s.hasRoster() {
		return peer == s.Owner
	}
	return s.lastTransfer("").Members.Has(peer)
}

// correctSender answers a peer that still takes this identity for a member, unless that peer has invited
// it again.
func (t *transition) correctSender(m *Message) {
	if !m.Consent.Invited && t.Invitation == nil && (t.DepartureOf(t.Self) != nil || t.Status == Left) {
		t.request(m.From, Notice{Kind: NoticeDeparture, Replaces: true})
	}
}

// declineTransfer turns this identity's departure into a leave if a sync names it as the owner of a later
// term, so that rule 6 applies. That happens if the owner has lost the removal in a restore, or if this
// identity has lost its second join in one.
func (t *transition) declineTransfer(e *Sync) {
	held := t.DepartureOf(t.Self)
	if e.Owner != t.Self || held == nil || held.Term >= e.Term {
		return
	}
	// The roster is not verified, so the leave must not end a membership that can still begin.
	own, at := held.Members[0], t.now
	roster, listed := e.rosterWith(t.Self)
	if m, _ := roster.Members.Find(t.Self); listed && !e.Consent.Open && m.Joined > own.Joined && Number(m.Joined) < at.number() {
		own.Joined = m.Joined
	} else if held.Kind == KindLeave {
		return
	}
	if e.Consent.Open {
		at = 0 // the leave then ends only the membership that it names
	}
	leave := t.leave(held.Version, own, at)
	leave.Pending = held.Pending
	t.hold(leave)
}

// recallSender lists the sender of a message as gone if this identity has admitted it, has lost that in a
// restore, and has handed the room over without it. The sender then gets a removal like any former member.
func (t *transition) recallSender(m *Message) (recalled bool) {
	roster, listed := m.rosterWith(m.From)
	if !listed || t.Members.index(m.From) >= 0 || roster.Signer != t.Self || roster.Term >= t.RosterTerm || !roster.proven() {
		return false
	}
	entry, _ := roster.Members.Find(m.From)
	entry.Gone = true
	t.merge(Members{entry})
	return true
}

// removalFor signs a new removal for a former member, which ends any membership of the last term that this
// identity has owned. A restore may have lost the first removal, or the whole membership. A former owner
// signs none if it holds a departure, or if its list is older than its transfer and may lack a second join.
func (s *State) removalFor(m Member) (Held, bool) {
	v := s.Version
	if !s.owns() {
		transfer, held := s.lastTransfer(s.Self), s.DepartureOf(m.ACEID)
		if transfer.Term == 0 || held != nil && held.Departure().Of >= m.Joined || s.RosterTerm < transfer.Term && s.Number != transfer.Number {
			return Held{}, false
		}
		v = Version{transfer.Term - 1, transfer.Number}
	}
	m.Joined = max(m.Joined, Membership(v.Number))
	return s.removal(s.Self, v, m), true
}

// OutlastsDeletion reports whether a statement is kept when its room is deleted. A former owner also keeps
// its own while it has queued notices, because the members may still lack them.
func (s *State) OutlastsDeletion(h *Held) bool {
	return h.Slot == SlotSuccession || h.Slot == SlotDeparture && h.subject() == s.Self || h.isPendingLeave()
}
