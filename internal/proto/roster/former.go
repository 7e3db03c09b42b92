package roster

// holdLeaves keeps the new, validly signed leaves of a message, so that a former member can pass them
// on. A leaver notifies only the members that it knows, and after an absence all of those may be gone.
// The former member's own list does not change.
func (t *transition) holdLeaves(m *Message) {
	for _, signed := range m.Statements {
		if signed.Kind != KindLeave {
			continue
		}

		leaver, _ := t.Members.Find(signed.Signer)
		if t.Deleted && signed.Signer == m.From {
			// A deleted room has no list, so it accepts only the sender's own leave.
			leaver = Member{ACEID: m.From}
		}

		endsMembership := leaver.present() && signed.Departure().Ends(leaver, t.Term)
		alreadyHeld := t.endedBy(leaver) != nil
		if endsMembership && !alreadyHeld && signed.proven() {
			t.hold(Held{Signed: signed, Slot: SlotDeparture, Pending: true})
			t.passesLeavesOn = true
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
	return s.lastTransfer(anySigner).Members.Has(peer)
}

// correctSender sends this identity's departure to a peer that still regards it as a member, unless
// that peer has invited it again.
func (t *transition) correctSender(m *Message) {
	invitedAgain := m.Consent.Invited || t.Invitation != nil
	hasDeparture := t.DepartureOf(t.Self) != nil || t.Status == Left
	if hasDeparture && !invitedAgain {
		t.request(m.From, Notice{Kind: NoticeDeparture, Replaces: true})
	}
}

// declineTransfer turns this identity's departure into a leave if a sync names it as the owner of a later
// term, so that rule 6 applies. That happens if the owner has lost the removal in a restore, or if this
// identity has lost its second join in one.
func (t *transition) declineTransfer(e *Sync) {
	held := t.DepartureOf(t.Self)
	departedBeforeTerm := held != nil && held.Term < e.Term
	if e.Owner != t.Self || !departedBeforeTerm {
		return
	}

	own := held.Members[0]
	roster, listed := e.rosterWith(t.Self)
	claimed, _ := roster.Members.Find(t.Self)
	showsLaterJoin := listed && claimed.Joined > own.Joined

	// The roster is not verified, so the leave must not end a membership that can still begin.
	canStillBegin := e.Consent.Open || Number(claimed.Joined) >= t.now.number()
	if showsLaterJoin && !canStillBegin {
		own.Joined = claimed.Joined
	} else if held.Kind == KindLeave {
		return // a new leave would name the same membership
	}

	leftAt := t.now
	if e.Consent.Open {
		leftAt = 0 // the leave then ends only the membership that it names
	}

	leave := t.leave(held.Version, own, leftAt)
	leave.Pending = held.Pending
	t.hold(leave)
}

// recallSender lists the sender of a message as gone if this identity has admitted it, has lost that in a
// restore, and has handed the room over without it. The sender then gets a removal like any former member.
func (t *transition) recallSender(m *Message) (recalled bool) {
	roster, listed := m.rosterWith(m.From)
	if !listed || t.Members.hasEntry(m.From) {
		return false
	}

	isOwnEarlierRoster := roster.Signer == t.Self && roster.Term < t.RosterTerm
	if !isOwnEarlierRoster || !roster.proven() {
		return false
	}

	entry, _ := roster.Members.Find(m.From)
	entry.Gone = true
	t.merge(Members{entry})
	return true
}

// removalFor returns a new removal for a former member, because a restore may have lost the first
// removal or the whole membership. It ends any membership of the last term that this identity has
// owned. removalFor reports false if this identity must not sign one.
func (s *State) removalFor(m Member) (Held, bool) {
	version := s.Version
	if !s.owns() {
		transfer := s.lastTransfer(s.Self)
		held := s.DepartureOf(m.ACEID)

		neverOwned := transfer.Term == 0
		hasDeparture := held != nil && held.Departure().Of >= m.Joined
		listIsStale := s.RosterTerm < transfer.Term && s.Number != transfer.Number // it may lack a second join
		if neverOwned || hasDeparture || listIsStale {
			return Held{}, false
		}
		version = transfer.handedOverVersion()
	}

	m.Joined = max(m.Joined, Membership(version.Number))
	return s.removal(s.Self, version, m), true
}

// OutlastsDeletion reports whether a statement is kept when its room is deleted. A former owner also keeps
// its own while it has queued notices, because the members may still lack them.
func (s *State) OutlastsDeletion(h *Held) bool {
	return h.Slot == SlotSuccession || h.isDepartureOf(s.Self) || h.isPendingLeave()
}
