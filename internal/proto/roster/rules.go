package roster

import "slices"

// Message is what a sync and the messages of the first profile have in common.
type Message struct {
	From       string
	Owner      string // whom the sender follows, or ""
	Statements []Signed
	Consent    Consent
}

// rosterWith returns the last roster of the message, and whether it lists an identity as present.
func (m *Message) rosterWith(aceID string) (Signed, bool) {
	for _, r := range slices.Backward(m.Statements) {
		if r.Kind == KindRoster {
			return r, r.Members.Has(aceID)
		}
	}
	return Signed{}, false
}

// receive applies the statements of a message in their order. unproven says that one of them would
// have changed the room, but had no valid signature. Code: invalid_body.
func (t *transition) receive(m *Message) (unproven bool, err error) {
	for i := range m.Statements {
		if err := m.Statements[i].checkClock(t.Room, t.now); err != nil {
			return false, err
		}
	}
	wasMember := t.Status == Joined
	if !wasMember {
		t.enterAsNewcomer(m)
	}
	if t.Status != Joined {
		t.holdLeaves(m)
		return false, nil
	}
	before := t.Version
	for i, r := range m.Statements {
		unproven = !t.applyStatement(m.From, r) || unproven
		t.passOverLeavers(m.From, m.Statements[i+1:])
	}
	t.startFromHandover(m, before.Term)
	if wasMember && t.followConfirmedOwner(m) {
		unproven = false
	}
	if !wasMember || m.From == t.Owner {
		t.holdEarlierTransfers(m)
	}
	t.newLeave = t.Status != Joined
	// A new owner first needs its predecessor's last roster, because its own replaces that one.
	changed := t.Version != before || slices.ContainsFunc(t.Changes, func(c Change) bool { return c.Begins() || c.Ends() })
	if changed && t.owns() && (t.hasRoster() || t.Number >= t.lastTransfer("").Number) {
		t.publish()
	}
	return unproven, nil
}

// counts reports whether the signer of a statement may make it now. It keeps a former owner and a
// removed member from changing a room.
func (s *State) counts(r *Statement) bool {
	switch {
	case s.Status != Joined:
		return false
	case r.Kind == KindLeave: // rule 3
		m, known := s.Members.Find(r.Signer)
		return known && r.Departure().Ends(m, s.Term)
	case r.Kind == KindTransfer: // rule 2
		return r.Signer == s.Owner && r.Term == s.Term+1
	case r.Signer == s.Owner && r.Term == s.Term: // rule 1
		return true
	}
	// Rule 1, for a new owner. Otherwise whoever passes on only the transfer could undo a removal.
	return s.owns() && !s.hasRoster() && s.isNewest(r) && r.isHandedOverBy(s.lastTransfer("")) && r.Members.Has(s.Self)
}

// isNewest reports whether a roster follows the one in force.
func (s *State) isNewest(roster *Statement) bool {
	return roster.Term > s.RosterTerm || roster.Number > s.Number
}

// isNews reports whether a statement that counts would change the room.
func (s *State) isNews(r *Statement) bool {
	if r.Kind == KindLeave {
		return s.Members.Has(r.Signer)
	}
	return r.Kind == KindTransfer || r.Kind == KindRoster && s.isNewest(r) || !s.Members.show(r.Members)
}

// applyStatement applies a statement if it counts and is new. One that comes from its signer needs no
// valid signature. It reports false if a change lacked one.
func (t *transition) applyStatement(from string, r Signed) (ok bool) {
	if !t.counts(&r.Statement) {
		return true
	}
	news, wasPending := t.isNews(&r.Statement), false
	if !news { // a departure is held even if a roster has shown it, to be passed on
		held := t.DepartureOf(r.subject())
		if r.Kind == KindRoster || held != nil && held.Departure().Of >= r.Departure().Of {
			return true
		}
		wasPending = held != nil && held.Pending
	}
	// A former member must not replace the proof of its departure with a statement that has none.
	if !r.proven() && (r.Signer != from || wasPending) {
		return !news
	}
	switch r.Kind {
	case KindRoster:
		t.applyRoster(r)
	case KindTransfer:
		t.applyTransfer(r)
	case KindRemoval:
		t.hold(Held{Signed: r, Slot: SlotDeparture, Pending: (news || wasPending) && r.Proof != nil})
		t.merge(r.Members)
	case KindLeave:
		t.hold(Held{Signed: r, Slot: SlotDeparture, Pending: (news || wasPending) && r.Proof != nil})
		if m, _ := t.Members.Find(r.Signer); news { // the entry stays as the owner wrote it
			t.depart(m)
		}
	}
	return true
}

// depart marks an entry as gone. If it is this identity's, the held departure decides the status.
func (t *transition) depart(m Member) {
	m.Gone = true
	t.setMember(m)
	if h := t.endedBy(m); m.ACEID == t.Self && h != nil && h.Kind == KindLeave {
		t.Status = Left
	}
}

// applyTransfer follows a new owner (rule 2).
//
// An owner receives its own transfer only after it has restored an earlier backup. It follows that
// transfer like any other. The members whom it has admitted since the transfer are not in the new
// owner's room, so it first removes them, and they get the removal. Rule 4 undoes its other changes.
func (t *transition) applyTransfer(transfer Signed) {
	if transfer.Signer == t.Self {
		for _, m := range t.Members.Present() {
			// A member that has only lost its data and joined again keeps its time of joining.
			if Number(m.Joined) > transfer.Number && m.JoinedAt > transfer.Number.Time()-maxClockOffset {
				t.expel(m)
			}
		}
	}
	t.beginTerm(transfer, transfer.subject())
	t.merge(transfer.Members)
}

// beginTerm begins the next term. proof is a transfer, or the leave of rule 6.
func (t *transition) beginTerm(proof Signed, owner string) {
	t.hold(Held{Signed: proof, Slot: SlotSuccession, Begins: t.Term + 1, Pending: true})
	t.setOwner(owner, t.Term+1)
}

// applyRoster applies rule 4 to the first roster of a term, and rule 5 to any other. An earlier
// roster, which a restored owner has lost, stays pending.
func (t *transition) applyRoster(roster Signed) {
	if t.RosterTerm < roster.Term {
		t.startFrom(roster)
		return
	}
	newest := t.isNewest(&roster.Statement)
	if newest {
		t.putInForce(&roster.Statement)
	}
	t.hold(Held{Signed: roster, Slot: SlotRoster, Pending: !newest})
	t.merge(roster.Members)
}

// startFrom replaces the members with those of the roster from which a term starts (rule 4). That
// undoes whatever a former owner has changed after its transfer.
func (t *transition) startFrom(roster Signed) {
	t.Statements = slices.DeleteFunc(t.Statements, func(h Held) bool { return h.Slot == SlotRoster })
	t.putInForce(&roster.Statement)
	t.hold(Held{Signed: roster, Slot: SlotRoster})
	for _, m := range t.Members {
		if roster.Members.index(m.ACEID) < 0 && (m.Joined != undone || !m.Gone) {
			m.Joined = undone
			t.depart(m)
		}
	}
	t.adopt(roster.Members, func(m, old Member) bool { return old.ACEID == "" || m.Joined != old.Joined || m.Gone != old.Gone })
}

// startFromHandover starts a term from the roster that its transfer hands over, because the new owner
// may never publish (rule 4). That roster must come in the message that has ended its term, so a former
// owner cannot use this later.
func (t *transition) startFromHandover(m *Message, endedTerm int64) {
	if t.Term == endedTerm || t.RosterTerm != endedTerm || t.Status != Joined || t.owns() {
		return
	}
	transfer := t.lastTransfer("")
	for _, r := range m.Statements {
		if t.Number > transfer.Number && r.Term == endedTerm && r.isHandedOverBy(transfer) && r.Members.Has(t.Self) && r.proven() {
			t.startFrom(r)
		}
	}
}

// putInForce adopts the version of a roster. The statements that it shows are no longer pending, and
// the disputes that it may have settled end.
func (t *transition) putInForce(roster *Statement) {
	t.Title, t.Number, t.RosterTerm = roster.Title, roster.Number, roster.Term
	for i := range t.Statements {
		switch h := &t.Statements[i]; h.Slot {
		case SlotSuccession:
			h.Pending = h.Pending && h.Begins > roster.Term
		case SlotRoster:
			h.Pending = h.Term == roster.Term && !roster.Members.show(h.Members)
		case SlotDeparture:
			m, listed := roster.Members.Find(h.subject())
			h.Pending = h.Pending && (!listed || !m.Gone) && h.Departure().Ends(m, roster.Term)
		}
	}
	t.Statements = slices.DeleteFunc(t.Statements, func(h Held) bool { return h.Slot == SlotRoster && !h.Pending })
	for i := range t.Peers {
		if t.Peers[i].Dispute != OtherOwner {
			t.Peers[i].Dispute = NoDispute
		}
	}
}

// replaces reports whether m is newer knowledge about a member than old (rule 5).
func (m Member) replaces(old Member) bool {
	return m.Joined > old.Joined || m.Joined == old.Joined && m.Gone && !old.Gone
}

// show reports whether a list has everything that other entries say.
func (list Members) show(other Members) bool {
	return !slices.ContainsFunc(other, func(m Member) bool {
		old, known := list.Find(m.ACEID)
		return !known || m.replaces(old)
	})
}

// merge applies rule 5. Its result is independent of the order, so a roster that has lost a removal
// brings nobody back. Members beyond the limit are skipped, because an error would also refuse the
// transfer or roster that repairs the list.
func (t *transition) merge(entries Members) {
	free := maxPresent - len(t.Members.Present())
	t.adopt(entries, func(m, old Member) bool {
		if old.ACEID != "" && !m.replaces(old) {
			return false
		}
		if !m.present() || old.present() {
			return true
		}
		free--
		return free >= 0
	})
}

// adopt stores the entries that win against the known ones. old is zero for an unknown member. A held
// departure still ends an entry (rule 4). It is then pending again, because the owner lacks it.
func (t *transition) adopt(entries Members, wins func(m, old Member) bool) {
	for _, m := range entries {
		old, known := t.Members.Find(m.ACEID)
		if !wins(m, old) {
			if known && old.Relay != m.Relay {
				old.Relay = m.Relay
				t.setMember(old)
			}
			continue
		}
		if !known && !t.makeSpace(entries) {
			continue
		}
		m.Name = t.Members.NameFor(m.ACEID, m.Name)
		if h := t.endedBy(m); h != nil && !m.Gone {
			m.Gone, h.Pending = true, h.Pending || h.Proof != nil
		}
		t.setMember(m)
	}
}

// makeSpace reports whether the room can have one more entry. A full room drops an entry that rule 4
// has undone, unless it is one of listed.
func (t *transition) makeSpace(listed Members) bool {
	if len(t.Members) < MaxEntries {
		return true
	}
	i := slices.IndexFunc(t.Members, func(m Member) bool { return m.Gone && m.Joined == undone && listed.index(m.ACEID) < 0 })
	if i >= 0 {
		t.Changes = append(t.Changes, Change{Before: t.Members[i]})
		t.Members = slices.Delete(t.Members, i, i+1)
	}
	return i >= 0
}

// passOverLeavers gives the room to the transfer's next substitute if the new owner had left before
// its term began (rule 6). An owner that has published is never passed over.
//
// rest is the rest of the message. An owner that restores a backup can leave in an earlier term, so
// its statements in a member's message go first if the leave is dated after the transfer.
func (t *transition) passOverLeavers(from string, rest []Signed) {
	for t.Status == Joined && !t.hasRoster() && !t.Members.Has(t.Owner) {
		owner, _ := t.Members.Find(t.Owner)
		held, transfer := t.endedBy(owner), t.lastTransfer("")
		next := t.Term - transfer.Term + 1
		if held == nil || held.Kind != KindLeave || held.Term >= t.Term || next < 1 || next >= int64(len(transfer.Members)) {
			return
		}
		ownerFollows := t.Members.Has(from) && slices.ContainsFunc(rest, func(r Signed) bool { return r.Kind != KindLeave && t.counts(&r.Statement) })
		if d := held.Departure(); ownerFollows && d.Of == owner.Joined && d.At > transfer.Number.Time() {
			return
		}
		t.beginTerm(held.Signed, transfer.Members[next].ACEID)
		rest = nil // the wait does not concern the substitute
	}
}
