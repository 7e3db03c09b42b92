package roster

import (
	"cmp"
	"math"
	"slices"
)

// NoticeKind says what a peer must learn.
type NoticeKind int

// The values of a [NoticeKind]. Each is a sync, or its counterpart in the first profile.
const (
	NoticeState     NoticeKind = iota // the state of the room, or the peer's own departure
	NoticeDeparture                   // this identity's departure
	NoticeLeaves                      // the leaves of others, which a former member passes on
)

// Notice is a message that a peer must get. The caller keeps one of each kind for a peer. It sends it
// again whenever it expires, with the content that [State.Compose] returns then.
type Notice struct {
	Kind NoticeKind
	// Replaces says that a message in flight is out of date. Otherwise that message is enough.
	Replaces bool
	// IfIntroduced says that the notice is not worth waiting for an introduction.
	IfIntroduced bool
	ExpiresAt    Time
}

// How long a notice lasts. Contacts can resume for as long as OwnerNoticeLifetime.
const (
	OwnerNoticeLifetime = 400 * Day // from or to the owner
	NoticeLifetime      = 30 * Day
)

// request is a notice for one peer.
type request struct {
	peer string
	Notice
}

// request records that the event calls for a notice to one peer, such as the answer to its message.
func (t *transition) request(peer string, n Notice) {
	t.requests = append(t.requests, request{peer, n})
}

// Recipients returns the peers to whom a notice can be owed.
func (o *Outcome) Recipients() []string {
	peers := make([]string, 0, len(o.Members)+len(o.requests))
	for _, m := range o.Members {
		peers = append(peers, m.ACEID)
	}

	// A notice can also go to a peer without an entry, for example after the room was deleted.
	add := func(peer string) {
		if !slices.Contains(peers, peer) {
			peers = append(peers, peer)
		}
	}
	for _, r := range o.requests {
		add(r.peer)
	}
	if o.passesLeavesOn {
		for _, m := range o.lastTransfer(anySigner).Members {
			add(m.ACEID)
		}
	}
	return peers
}

// Owed returns the notices that a peer must get after an event, at most one of each kind.
func Owed(o *Outcome, peer string) []Notice {
	if peer == o.Self || peer == "" {
		return nil
	}

	var notices []Notice
	p := o.Peer(peer)
	if n, needed := o.noticeForMember(p); needed {
		notices = addNotice(notices, n)
	}
	if o.hasLeavesFor(peer) {
		notices = addNotice(notices, Notice{Kind: NoticeLeaves, Replaces: true})
	}
	for _, r := range o.requests {
		if r.peer == peer {
			notices = addNotice(notices, r.Notice)
		}
	}

	for i := range notices {
		n := &notices[i]
		n.ExpiresAt = o.now + o.noticeLifetime(peer, n.Kind)
		if o.changedSinceSyncTo(p) {
			n.Replaces = true
		}
	}
	return notices
}

// noticeForMember returns the notice that a peer needs because it is a present member.
func (o *Outcome) noticeForMember(p Peer) (n Notice, needed bool) {
	if !o.Members.Has(p.ACEID) {
		return Notice{}, false
	}

	isOwner := p.ACEID == o.Owner
	switch {
	case o.Published:
		return Notice{Kind: NoticeState}, true
	case o.left:
		return Notice{Kind: NoticeDeparture, Replaces: true, IfIntroduced: !isOwner}, true
	case o.Status != Joined:
		return Notice{}, false
	}

	mayLackStatement := isOwner && o.hasPending()
	mayProveNewerVersion := p.after(o.Version) && p.Stated == "" // it has named that version outside a sync
	if o.changedSinceSyncTo(p) && (mayLackStatement || mayProveNewerVersion) {
		return Notice{Kind: NoticeState}, true
	}

	if o.Entered && !isOwner {
		// Otherwise the peer could get a post before the owner's roster, and reject it.
		return Notice{Kind: NoticeState, Replaces: true, IfIntroduced: true}, true
	}
	return Notice{}, false
}

// changedSinceSyncTo reports whether the last sync to a peer, if any, had another state.
func (o *Outcome) changedSinceSyncTo(p Peer) bool { return p.Told != o.currentDigest() }

// hasLeavesFor reports whether a former member must pass leaves on to a peer that may own the room.
func (o *Outcome) hasLeavesFor(peer string) bool {
	if !o.passesLeavesOn || !o.mayOwn(peer) {
		return false
	}
	return slices.ContainsFunc(o.Statements, func(h Held) bool { return h.isPendingLeave() && h.Signer != peer })
}

// addNotice appends a notice, or merges it into the one of the same kind.
func addNotice(notices []Notice, n Notice) []Notice {
	i := slices.IndexFunc(notices, func(other Notice) bool { return other.Kind == n.Kind })
	if i < 0 {
		return append(notices, n)
	}

	merged := &notices[i]
	merged.Replaces = merged.Replaces || n.Replaces
	merged.IfIntroduced = merged.IfIntroduced && n.IfIntroduced
	return notices
}

func (o *Outcome) noticeLifetime(peer string, kind NoticeKind) Time {
	involvesOwner := o.wasOwner || o.Owner == o.Self || o.Owner == peer
	if involvesOwner && kind != NoticeLeaves {
		return OwnerNoticeLifetime
	}
	return NoticeLifetime
}

// Content is the content of a sync. Its statements are in the order in which they are sent.
type Content struct {
	Owner string
	Version
	Digest     string
	Asks       bool
	Statements []Held
}

// Compose returns the sync for a notice. It reports false if the notice needs no sync any more.
func (s *State) Compose(peer string, kind NoticeKind) (c Content, needed bool) {
	isMember := s.Status == Joined
	hasDeparture := !isMember && s.DepartureOf(s.Self) != nil
	if kind == NoticeDeparture && !hasDeparture {
		return Content{}, false
	}

	recipient, _ := s.Members.Find(peer)
	if kind == NoticeState && !isMember && recipient.present() {
		return Content{}, false // the notice of the departure has the same statements
	}

	p := s.Peer(peer)
	if isMember && recipient.present() {
		c = Content{
			Owner:   s.Owner,
			Version: s.Version,
			Digest:  s.currentDigest(),
			Asks:    s.Unconfirmed || p.Ask || p.after(s.Version) || p.Dispute == RejectedPost,
		}
	}

	if recipient.Gone {
		c.Statements = s.proofOfDeparture(recipient)
	} else {
		c.Statements = s.missedBy(p, recipient)
	}

	// This identity can sign its own statements, but cannot pass on another's unsigned ones.
	c.Statements = slices.DeleteFunc(c.Statements, func(h Held) bool { return h.Proof == nil && h.Signer != s.Self })
	slices.SortStableFunc(c.Statements, func(a, b Held) int { return a.position().compare(b.position()) })
	return c, true
}

// currentDigest returns the digest, from the cache if possible. An event that has changed the owner,
// the version or the members must call digest instead.
func (s *State) currentDigest() string {
	if s.cachedDigest != "" {
		return s.cachedDigest
	}
	return s.digest()
}

// position is the sort key of a statement in a sync.
type position struct {
	term   int64
	group  int
	number Number
}

// position orders statements so that each signer is the receiver's owner when its statement is read.
// A term has its removals, then its rosters, and then the statement that ends it. Leaves come last.
func (h *Held) position() position {
	const (
		removals = iota
		rosters
		succession
	)

	switch {
	case h.Slot == SlotSuccession:
		return position{term: h.Begins - 1, group: succession}
	case h.Kind == KindLeave:
		return position{term: math.MaxInt64}
	case h.Kind == KindRemoval:
		return position{term: h.Term, group: removals}
	}
	return position{term: h.Term, group: rosters, number: h.Number}
}

func (p position) compare(other position) int {
	return cmp.Or(
		cmp.Compare(p.term, other.term),
		cmp.Compare(p.group, other.group),
		cmp.Compare(p.number, other.number),
	)
}

// missedBy selects the statements that a peer may lack. entry is zero if the peer has none.
func (s *State) missedBy(p Peer, entry Member) []Held {
	// An unlisted peer must not learn of the members. A deleted room lists them only in its roster.
	listsPeer := func(h Held) bool { return h.Slot == SlotRoster && h.Members.Has(p.ACEID) }
	listed := entry.present() || slices.ContainsFunc(s.Statements, listsPeer)

	var list []Held
	for _, h := range s.Statements {
		var missed bool
		switch {
		case h.Slot == SlotSuccession:
			missed = h.Begins > p.Term
		case h.isDepartureOf(s.Self):
			missed = s.Status != Joined
		case s.Status == Removed:
			missed = h.isPendingLeave()
		case h.Slot == SlotRoster:
			mayLack := h.Pending || p.Version != s.Version || s.Deleted
			missed = listed && mayLack
		case h.Kind == KindLeave:
			missed = h.Pending
		default: // a removal
			maySee := listed || h.subject() == p.ACEID
			mayLack := h.Pending || h.Number >= max(p.Number, Number(entry.Joined))
			missed = maySee && mayLack
		}
		if missed {
			list = append(list, h)
		}
	}

	if entry.present() && s.owns() && s.hasRoster() {
		list = append(list, s.ownRoster())
	}
	return list
}

// proofOfDeparture selects a former member's own departure and the transfers that prove it.
func (s *State) proofOfDeparture(m Member) []Held {
	var list []Held
	if held := s.DepartureOf(m.ACEID); held != nil {
		list = append(list, *held)
	}
	if removal, ok := s.removalFor(m); ok {
		list = append(list, removal)
	}

	var lastTerm int64
	for _, h := range list {
		lastTerm = max(lastTerm, h.Term)
	}

	for _, h := range s.Statements {
		provesOwner := h.Slot == SlotSuccession && h.Begins <= lastTerm
		// The peer may have joined again, and may still list this identity as present.
		isOwnDeparture := s.Status != Joined && h.isDepartureOf(s.Self)
		if provesOwner || isOwnDeparture {
			list = append(list, h)
		}
	}
	return list
}
