package roster

import (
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

// How long a notice lasts. Contacts resume for as long as the first.
const (
	OwnerNoticeLifetime = 400 * Day // from or to the owner
	NoticeLifetime      = 30 * Day
)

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
	add := func(peer string) {
		if !slices.Contains(peers, peer) {
			peers = append(peers, peer)
		}
	}
	for _, r := range o.requests {
		add(r.peer)
	}
	if o.newLeave {
		for _, m := range o.lastTransfer("").Members {
			add(m.ACEID)
		}
	}
	return peers
}

// Owed returns the notices that a peer must get after an event.
func Owed(o *Outcome, peer string) (owed []Notice) {
	if peer == o.Self || peer == "" {
		return nil
	}
	p, present := o.Peer(peer), o.Members.Has(peer)
	untold := p.Told != o.cachedDigest
	owe := func(n Notice) {
		n.Replaces, n.ExpiresAt = n.Replaces || untold, o.now+NoticeLifetime
		if n.Kind != NoticeLeaves && (o.wasOwner || o.Owner == o.Self || o.Owner == peer) {
			n.ExpiresAt = o.now + OwnerNoticeLifetime
		}
		if i := slices.IndexFunc(owed, func(o Notice) bool { return o.Kind == n.Kind }); i >= 0 {
			owed[i].Replaces, owed[i].IfIntroduced = owed[i].Replaces || n.Replaces, owed[i].IfIntroduced && n.IfIntroduced
		} else {
			owed = append(owed, n)
		}
	}
	switch {
	case !present:
	case o.Published:
		owe(Notice{Kind: NoticeState})
	case o.left:
		owe(Notice{Kind: NoticeDeparture, Replaces: true, IfIntroduced: peer != o.Owner})
	case o.Status != Joined:
	case untold && peer == o.Owner && o.hasPending(): // the owner may lack a statement
		owe(Notice{Kind: NoticeState})
	case untold && p.after(o.Version) && p.Stated == "": // the peer has named a newer version, and may have its proof
		owe(Notice{Kind: NoticeState})
	case o.Entered && peer != o.Owner: // the peer could get a post before the owner's roster, and reject it
		owe(Notice{Kind: NoticeState, Replaces: true, IfIntroduced: true})
	}
	passesOn := func(h Held) bool { return h.isPendingLeave() && h.Signer != peer }
	if o.newLeave && o.mayOwn(peer) && slices.ContainsFunc(o.Statements, passesOn) {
		owe(Notice{Kind: NoticeLeaves, Replaces: true})
	}
	for _, r := range o.requests {
		if r.peer == peer {
			owe(r.Notice)
		}
	}
	return owed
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
	present, p := s.Members.Has(peer), s.Peer(peer)
	switch {
	case kind == NoticeDeparture && (s.Status == Joined || s.DepartureOf(s.Self) == nil):
		return c, false
	case kind == NoticeState && s.Status != Joined && present: // the departure has the same statements
		return c, false
	case s.Status == Joined && present:
		c = Content{Owner: s.Owner, Version: s.Version, Digest: s.currentDigest()}
		c.Asks = s.Unconfirmed || p.Ask || p.after(s.Version) || p.Dispute == RejectedPost
	}
	if m, _ := s.Members.Find(peer); m.Gone {
		c.Statements = s.proofOfDeparture(m)
	} else {
		c.Statements = s.missedBy(peer, m, p.Version)
	}
	c.Statements = slices.DeleteFunc(c.Statements, func(h Held) bool { return h.Proof == nil && h.Signer != s.Self })
	slices.SortStableFunc(c.Statements, func(a, b Held) int {
		x, y := a.position(), b.position()
		return slices.Compare(x[:], y[:])
	})
	return c, true
}

// currentDigest is digest for a state that the running event does not change.
func (s *State) currentDigest() string {
	if s.cachedDigest != "" {
		return s.cachedDigest
	}
	return s.digest()
}

// position orders statements so that a receiver follows each signer when it reads its statement.
func (h *Held) position() [3]int64 {
	switch {
	case h.Slot == SlotSuccession:
		return [3]int64{h.Begins - 1, 2}
	case h.Kind == KindLeave:
		return [3]int64{math.MaxInt64}
	case h.Kind == KindRemoval:
		return [3]int64{h.Term, 0}
	}
	return [3]int64{h.Term, 1, int64(h.Number)}
}

// missedBy selects the statements that a peer with some version may lack. m is zero for an unlisted peer,
// which must not learn of the members. A deleted room lists them only in its roster.
func (s *State) missedBy(peer string, m Member, has Version) (list []Held) {
	listed := m.present() || slices.ContainsFunc(s.Statements, func(h Held) bool { return h.Slot == SlotRoster && h.Members.Has(peer) })
	for _, h := range s.Statements {
		var missed bool
		switch {
		case h.Slot == SlotSuccession:
			missed = h.Begins > has.Term
		case h.Slot == SlotDeparture && h.subject() == s.Self:
			missed = s.Status != Joined
		case s.Status == Removed:
			missed = h.isPendingLeave()
		case h.Slot == SlotRoster:
			missed = listed && (h.Pending || has != s.Version || s.Deleted)
		case h.Kind == KindLeave:
			missed = h.Pending
		default:
			missed = (listed || h.subject() == peer) && (h.Pending || h.Number >= max(has.Number, Number(m.Joined)))
		}
		if missed {
			list = append(list, h)
		}
	}
	if m.present() && s.owns() && s.hasRoster() {
		list = append(list, s.ownRoster())
	}
	return list
}

// proofOfDeparture selects a former member's own departure and the transfers that prove it. If this
// identity is gone too, it adds its own, because the peer may have joined again and may still list it.
func (s *State) proofOfDeparture(m Member) (list []Held) {
	if held := s.DepartureOf(m.ACEID); held != nil {
		list = append(list, *held)
	}
	if removal, signs := s.removalFor(m); signs {
		list = append(list, removal)
	}
	var term int64
	for _, h := range list {
		term = max(term, h.Term)
	}
	for _, h := range s.Statements {
		if h.Slot == SlotSuccession && h.Begins <= term || h.Slot == SlotDeparture && h.subject() == s.Self && s.Status != Joined {
			list = append(list, h)
		}
	}
	return list
}
