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
	for i, statement := range m.Statements {
		lacksProof := t.applyStatement(m.From, statement)
		if lacksProof {
			unproven = true
		}
		t.passOverLeavers(m.From, m.Statements[i+1:])
	}
	t.startFromHandover(m, before.Term)

	if wasMember {
		followed := t.followConfirmedOwner(m)
		if followed {
			unproven = false // the user's confirmation replaces the proof
		}
	}

	trustsSender := !wasMember || m.From == t.Owner
	if trustsSender {
		t.holdEarlierTransfers(m)
	}

	// The message may have ended this identity's membership.
	t.passesLeavesOn = t.Status != Joined

	membersChanged := slices.ContainsFunc(t.Changes, func(c Change) bool { return c.Begins() || c.Ends() })
	roomChanged := membersChanged || t.Version != before
	if roomChanged && t.canPublish() {
		t.publish()
	}
	return unproven, nil
}

// canPublish reports whether this identity answers a received change with a roster. A new owner
// first needs its predecessor's last roster, because its own replaces that one.
func (s *State) canPublish() bool {
	if !s.owns() {
		return false
	}
	return s.hasRoster() || s.Number >= s.lastTransfer(anySigner).Number
}

// counts reports whether the signer of a statement may make it now. It keeps a former owner and a
// removed member from changing a room.
func (s *State) counts(statement *Statement) bool {
	if s.Status != Joined {
		return false
	}

	byOwner := statement.Signer == s.Owner
	switch {
	case statement.Kind == KindLeave: // rule 3
		leaver, known := s.Members.Find(statement.Signer)
		return known && statement.Departure().Ends(leaver, s.Term)
	case statement.Kind == KindTransfer: // rule 2
		return byOwner && statement.Term == s.Term+1
	case byOwner && statement.Term == s.Term: // rule 1
		return true
	}

	// Rule 1 also lets a new owner accept its predecessor's last roster. Otherwise a member that
	// passes on only the transfer could undo a removal.
	isNewOwner := s.owns() && !s.hasRoster()
	if !isNewOwner {
		return false
	}
	isHandedOver := statement.isHandedOverBy(s.lastTransfer(anySigner))
	return isHandedOver && s.isNewest(statement) && statement.Members.Has(s.Self)
}

// isNewest reports whether a roster follows the one in force.
func (s *State) isNewest(roster *Statement) bool {
	return roster.Term > s.RosterTerm || roster.Number > s.Number
}

// wouldChange reports whether a statement that counts would change the room.
func (s *State) wouldChange(statement *Statement) bool {
	switch {
	case statement.Kind == KindLeave:
		return s.Members.Has(statement.Signer)
	case statement.Kind == KindTransfer:
		return true
	case statement.Kind == KindRoster && s.isNewest(statement):
		return true
	}
	return !s.Members.show(statement.Members)
}

// applyStatement applies a statement if it counts and is new. lacksProof says that the statement
// would have changed the room, but was skipped because it has no valid signature.
func (t *transition) applyStatement(from string, signed Signed) (lacksProof bool) {
	if !t.counts(&signed.Statement) {
		return false
	}

	changesRoom := t.wouldChange(&signed.Statement)
	replacesPending := false
	if !changesRoom {
		if signed.Kind == KindRoster {
			return false
		}

		// A departure is held even if a roster has shown it, so that it can be passed on.
		held := t.DepartureOf(signed.subject())
		alreadyHeld := held != nil && held.Departure().Of >= signed.Departure().Of
		if alreadyHeld {
			return false
		}
		replacesPending = held != nil && held.Pending
	}

	// A statement that comes from its signer needs no valid signature. However, a former member
	// must not replace the proof of its departure with a statement that has none.
	needsProof := signed.Signer != from || replacesPending
	proven := signed.proven()
	if needsProof && !proven {
		return changesRoom
	}

	pending := (changesRoom || replacesPending) && signed.Proof != nil
	switch signed.Kind {
	case KindRoster:
		t.applyRoster(signed)
	case KindTransfer:
		t.applyTransfer(signed)
	case KindRemoval:
		t.hold(Held{Signed: signed, Slot: SlotDeparture, Pending: pending})
		t.merge(signed.Members)
	case KindLeave:
		t.hold(Held{Signed: signed, Slot: SlotDeparture, Pending: pending})
		if changesRoom {
			leaver, _ := t.Members.Find(signed.Signer) // the entry stays as the owner wrote it
			t.depart(leaver)
		}
	}
	return false
}

// depart marks an entry as gone. If it is this identity's, the held departure decides the status.
func (t *transition) depart(m Member) {
	m.Gone = true
	t.setMember(m)
	if m.ACEID != t.Self {
		return
	}

	departure := t.endedBy(m)
	if departure != nil && departure.Kind == KindLeave {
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
			admittedSince := Number(m.Joined) > transfer.Number
			// A member that has only lost its data and joined again keeps its time of joining.
			isNewcomer := m.JoinedAt > transfer.Number.Time()-maxClockOffset
			if admittedSince && isNewcomer {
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
	isFirstOfTerm := t.RosterTerm < roster.Term
	if isFirstOfTerm {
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
		if !roster.Members.hasEntry(m.ACEID) && !m.isUndone() {
			m.Joined = undone
			t.depart(m)
		}
	}

	for _, m := range roster.Members {
		old, known := t.Members.Find(m.ACEID)
		sameMembership := known && m.Joined == old.Joined && m.Gone == old.Gone
		if sameMembership {
			t.updateRelay(m)
		} else {
			t.adopt(m, roster.Members)
		}
	}
}

// startFromHandover starts a term from the roster that its transfer hands over, because the new owner
// may never publish (rule 4). That roster must come in the message that has ended its term, so a former
// owner cannot use this later.
func (t *transition) startFromHandover(m *Message, endedTerm int64) {
	awaitsFirstRoster := t.Term != endedTerm && t.RosterTerm == endedTerm
	isOrdinaryMember := t.Status == Joined && !t.owns()
	if !awaitsFirstRoster || !isOrdinaryMember {
		return
	}

	transfer := t.lastTransfer(anySigner)
	for _, roster := range m.Statements {
		changedAfterTransfer := t.Number > transfer.Number // startFrom resets the number
		isHandedOver := roster.Term == endedTerm && roster.isHandedOverBy(transfer)
		if changedAfterTransfer && isHandedOver && roster.Members.Has(t.Self) && roster.proven() {
			t.startFrom(roster)
		}
	}
}

// putInForce adopts the version of a roster. The statements that it shows are no longer pending, and
// the disputes that it may have settled end.
func (t *transition) putInForce(roster *Statement) {
	t.Title = roster.Title
	t.Number = roster.Number
	t.RosterTerm = roster.Term

	for i := range t.Statements {
		h := &t.Statements[i]
		h.Pending = h.isPendingAfter(roster)
	}
	t.Statements = slices.DeleteFunc(t.Statements, func(h Held) bool { return h.Slot == SlotRoster && !h.Pending })

	for i := range t.Peers {
		if t.Peers[i].Dispute != OtherOwner {
			t.Peers[i].Dispute = NoDispute
		}
	}
}

// isPendingAfter reports whether a held statement says something that a new roster does not show.
func (h *Held) isPendingAfter(roster *Statement) bool {
	switch h.Slot {
	case SlotSuccession:
		return h.Pending && h.Begins > roster.Term
	case SlotRoster:
		return h.Term == roster.Term && !roster.Members.show(h.Members)
	case SlotDeparture:
		m, listed := roster.Members.Find(h.subject())
		shownAsGone := listed && m.Gone
		return h.Pending && !shownAsGone && h.Departure().Ends(m, roster.Term)
	}
	return h.Pending
}

// replaces reports whether m is newer knowledge about a member than old (rule 5).
func (m Member) replaces(old Member) bool {
	if m.Joined != old.Joined {
		return m.Joined > old.Joined
	}
	return m.Gone && !old.Gone
}

// show reports whether a list has each of the other entries, or a newer one for that member.
func (list Members) show(other Members) bool {
	for _, m := range other {
		old, known := list.Find(m.ACEID)
		if !known || m.replaces(old) {
			return false
		}
	}
	return true
}

// merge applies rule 5. Its result is independent of the order, so a roster that has lost a removal
// brings nobody back. Members beyond the limit are skipped, because an error would also refuse the
// transfer or roster that repairs the list.
func (t *transition) merge(entries Members) {
	free := maxPresent - len(t.Members.Present())
	for _, m := range entries {
		old, known := t.Members.Find(m.ACEID)
		isNewer := !known || m.replaces(old)
		addsMember := m.present() && !old.present()
		exceedsLimit := addsMember && free <= 0
		if !isNewer || exceedsLimit {
			t.updateRelay(m)
			continue
		}

		if addsMember {
			free--
		}
		t.adopt(m, entries)
	}
}

// updateRelay copies only the relay from a received entry, if the member is known.
func (t *transition) updateRelay(received Member) {
	m, known := t.Members.Find(received.ACEID)
	if known && m.Relay != received.Relay {
		m.Relay = received.Relay
		t.setMember(m)
	}
}

// adopt stores m, which is one of a statement's entries, unless the room has no space for it.
func (t *transition) adopt(m Member, entries Members) {
	if !t.Members.hasEntry(m.ACEID) {
		hasSpace := t.makeSpace(entries)
		if !hasSpace {
			return
		}
	}

	// A held departure still ends the entry (rule 4). A signed one is then pending again,
	// because the owner lacks it.
	departure := t.endedBy(m)
	if departure != nil && !m.Gone {
		m.Gone = true
		if departure.Proof != nil {
			departure.Pending = true
		}
	}

	m.Name = t.Members.NameFor(m.ACEID, m.Name)
	t.setMember(m)
}

// makeSpace reports whether the room can have one more entry. A full room drops an entry that rule 4
// has undone, unless keep lists that member.
func (t *transition) makeSpace(keep Members) bool {
	if len(t.Members) < MaxEntries {
		return true
	}

	i := slices.IndexFunc(t.Members, func(m Member) bool { return m.isUndone() && !keep.hasEntry(m.ACEID) })
	if i < 0 {
		return false
	}

	t.Changes = append(t.Changes, Change{Before: t.Members[i]})
	t.Members = slices.Delete(t.Members, i, i+1)
	return true
}

// passOverLeavers gives the room to the transfer's next substitute if the new owner had left before
// its term began (rule 6). An owner that has published is never passed over. rest has the
// statements of the message that are not applied yet.
func (t *transition) passOverLeavers(from string, rest []Signed) {
	for t.Status == Joined && !t.hasRoster() && !t.Members.Has(t.Owner) {
		owner, _ := t.Members.Find(t.Owner)
		leave := t.endedBy(owner)
		leftBeforeTerm := leave != nil && leave.Kind == KindLeave && leave.Term < t.Term
		if !leftBeforeTerm {
			return
		}

		transfer := t.lastTransfer(anySigner)
		next := t.Term - transfer.Term + 1
		hasSubstitute := next >= 1 && next < int64(len(transfer.Members))
		if !hasSubstitute {
			return
		}

		// An owner that restores a backup can leave in an earlier term. If the leave is dated after
		// the transfer, that owner's statements in a member's message are applied first.
		departure := leave.Departure()
		leftAfterTransfer := departure.Of == owner.Joined && departure.At > transfer.Number.Time()
		if leftAfterTransfer && t.Members.Has(from) && t.hasOwnerStatement(rest) {
			return
		}

		t.beginTerm(leave.Signed, transfer.Members[next].ACEID)
		rest = nil // the rule does not wait for the statements of a substitute
	}
}

// hasOwnerStatement reports whether a list has a roster, removal or transfer that counts.
func (s *State) hasOwnerStatement(list []Signed) bool {
	return slices.ContainsFunc(list, func(signed Signed) bool {
		return signed.Kind != KindLeave && s.counts(&signed.Statement)
	})
}
