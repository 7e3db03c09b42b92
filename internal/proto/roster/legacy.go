package roster

import "slices"

// A legacy peer has only the first profile. This file translates its messages into statements without a
// proof, which count only from their signer, and translates a state into its messages.

// LegacyRoster is a roster, a removal or a transfer in the first profile.
type LegacyRoster struct {
	Room  string `json:"room"`
	Title string `json:"title"`
	Owner string `json:"owner"` // the sender, unless this roster hands the room over
	Version
	Members Members  `json:"members"`
	Links   []string `json:"links,omitempty"`
}

// LegacyLeave is a leave in the first profile.
type LegacyLeave struct {
	Room   string     `json:"room"`
	Joined Membership `json:"joined"`
	Term   int64      `json:"term,omitempty"` // of the sender's roster
}

// GotLegacyRoster is a received [LegacyRoster]. Code: invalid_body.
type GotLegacyRoster struct {
	LegacyRoster
	From    string
	Consent Consent
	Legacy  bool // the sender has only the first profile; any other must prove its term
}

func (e GotLegacyRoster) statements(s *State) ([]Signed, error) {
	roster := Statement{Kind: KindRoster, Room: e.Room, Signer: e.Owner, Version: e.Version, Title: e.Title, Members: e.Members}
	if err := roster.check(); err != nil {
		return nil, err
	}
	if roster.Signer = e.From; e.Owner != e.From {
		roster.Term--
	}
	if own, _ := e.Members.Find(s.Self); own.Gone {
		return []Signed{s.removal(e.From, roster.Version, own).Signed}, nil
	}
	if e.Owner == e.From {
		return []Signed{{Statement: roster}}, nil
	}
	owner, _ := e.Members.Find(e.Owner)
	transfer := Statement{Kind: KindTransfer, Room: e.Room, Signer: e.From, Version: e.Version, Members: Members{owner}}
	return []Signed{{Statement: roster}, {Statement: transfer}}, transfer.check()
}

func (e GotLegacyRoster) apply(t *transition) error {
	list, err := e.statements(&t.State)
	if err != nil {
		return err
	}
	if e.Legacy && t.Status == Joined && t.Owner == e.From && list[0].Term > t.Term {
		t.setOwner(e.From, list[0].Term) // the room has returned to its owner
	}
	m := Message{From: e.From, Owner: e.Owner, Statements: list, Consent: e.Consent}
	switch _, err := t.receive(&m); {
	case err != nil || list[0].Kind != KindRoster:
		return err
	case t.Status != Joined:
		t.correctSender(&m)
	case !t.Members.Has(e.From):
	case e.after(t.Version): // the transfer to the sender is missing
		t.assume(e.From, e.Version)
		t.request(t.Owner, Notice{Kind: NoticeState})
	default:
		t.Unconfirmed = false
	}
	return nil
}

// GotLegacyLeave is a received [LegacyLeave].
type GotLegacyLeave struct {
	LegacyLeave
	From string
}

func (e GotLegacyLeave) apply(t *transition) error {
	m, known := t.Members.Find(e.From)
	if !known {
		return nil
	}
	m.Joined = e.Joined
	_, err := t.receive(&Message{From: e.From, Statements: []Signed{t.leave(Version{e.Term, t.Number}, m, m.JoinedAt).Signed}})
	return err
}

// LegacyConfirmed is a sign of life of a legacy peer that ends the doubt after a restore. Such a peer
// cannot state what it knows, so it must be the owner, or all members must be legacy peers.
type LegacyConfirmed struct{}

func (LegacyConfirmed) apply(t *transition) error {
	t.Unconfirmed = false
	return nil
}

// comparesWith returns whom another roster number concerns, or "". A legacy member passes nothing on, and
// accepts a roster only from its author.
func (s *State) comparesWith(e Heard) string {
	switch {
	case e.Legacy && e.Number > s.Number:
		return s.Owner
	case e.Legacy && !s.owns() && s.lastTransfer(s.Self).Term == 0:
		return ""
	}
	return e.From
}

// ComposeLegacyRoster returns the roster that stands for a [NoticeState]. If it reports false, a present
// member sends a present one a report.
func (s *State) ComposeLegacyRoster(peer string) (LegacyRoster, bool) {
	r := LegacyRoster{Room: s.Room, Title: s.Title, Owner: s.Owner, Version: s.Version, Members: s.Members}
	m, known := s.Members.Find(peer)
	if transfer := s.lastTransfer(s.Self); !known || !s.owns() && s.Peer(peer).Term >= transfer.Term {
		return r, false
	} else if !s.owns() { // the peer lacks this identity's transfer
		r.Owner, r.Version = transfer.subject(), transfer.Version
		r.Members = append(slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool {
			return Number(m.Joined) > transfer.Number || m.ACEID == r.Owner
		}), transfer.Members[0])
	}
	if m.Gone {
		owner, _ := r.Members.Find(r.Owner)
		r.Members, r.Number = Members{owner, m}, max(r.Number, Number(m.Joined))
	}
	return r, !m.Gone || r.Owner != peer
}

// ComposeLegacyLeave returns the leave that stands for a [NoticeDeparture]. It reports false unless this
// identity has left. A room that a legacy release has left has no other form of it.
func (s *State) ComposeLegacyLeave() (LegacyLeave, bool) {
	d, _ := s.ownDeparture()
	return LegacyLeave{s.Room, d.Of, d.Term}, d.Left && s.Status != Joined
}
