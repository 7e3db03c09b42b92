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

// statements translates the message into this identity's removal, a roster, or a roster and a transfer.
func (e GotLegacyRoster) statements(s *State) ([]Signed, error) {
	roster := Statement{
		Kind:    KindRoster,
		Room:    e.Room,
		Signer:  e.Owner,
		Version: e.Version,
		Title:   e.Title,
		Members: e.Members,
	}
	if err := roster.check(); err != nil {
		return nil, err
	}

	handsOver := e.Owner != e.From
	if handsOver {
		// The message names the new owner and term, but its list is the sender's last roster.
		roster.Signer = e.From
		roster.Term--
	}

	own, _ := e.Members.Find(s.Self)
	if own.Gone {
		removal := s.removal(e.From, roster.Version, own)
		return []Signed{removal.Signed}, nil
	}
	if !handsOver {
		return []Signed{{Statement: roster}}, nil
	}

	owner, _ := e.Members.Find(e.Owner)
	transfer := Statement{
		Kind:    KindTransfer,
		Room:    e.Room,
		Signer:  e.From,
		Version: e.Version,
		Members: Members{owner},
	}
	if err := transfer.check(); err != nil {
		return nil, err
	}
	return []Signed{{Statement: roster}, {Statement: transfer}}, nil
}

func (e GotLegacyRoster) apply(t *transition) error {
	statements, err := e.statements(&t.State)
	if err != nil {
		return err
	}
	first := statements[0]

	fromLegacyOwner := e.Legacy && t.Status == Joined && t.Owner == e.From
	if fromLegacyOwner && first.Term > t.Term {
		t.setOwner(e.From, first.Term) // the room was transferred, and has returned to this owner
	}

	m := Message{From: e.From, Owner: e.Owner, Statements: statements, Consent: e.Consent}
	if _, err := t.receive(&m); err != nil {
		return err
	}

	if first.Kind != KindRoster {
		return nil // a removal needs no answer
	}
	if t.Status != Joined {
		t.correctSender(&m)
		return nil
	}
	if !t.Members.Has(e.From) {
		return nil
	}

	lacksTransferToSender := e.after(t.Version)
	if lacksTransferToSender {
		t.assumeVersion(e.From, e.Version)
		t.request(t.Owner, Notice{Kind: NoticeState})
	} else {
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
	leaver, known := t.Members.Find(e.From)
	if !known {
		return nil
	}

	leaver.Joined = e.Joined
	leave := t.leave(Version{Term: e.Term, Number: t.Number}, leaver, leaver.JoinedAt)
	_, err := t.receive(&Message{From: e.From, Statements: []Signed{leave.Signed}})
	return err
}

// LegacyConfirmed is a sign of life of a legacy peer that ends the doubt after a restore. Such a peer
// cannot state what it knows, so it must be the owner, or all members must be legacy peers.
type LegacyConfirmed struct{}

func (LegacyConfirmed) apply(t *transition) error {
	t.Unconfirmed = false
	return nil
}

// peerToCompareWith returns who gets this identity's state after a member has named another roster
// number, or "" for nobody.
func (s *State) peerToCompareWith(e Heard) string {
	if !e.Legacy {
		return e.From
	}
	if e.Number > s.Number {
		return s.Owner // a legacy member does not pass on its newer roster
	}

	neverOwned := !s.owns() && s.lastTransfer(s.Self).Term == 0
	if neverOwned {
		return "" // a legacy member accepts a roster only from its author
	}
	return e.From
}

// ComposeLegacyRoster returns the roster that stands for a [NoticeState]. It reports false if there
// is none. The caller then sends a report instead, if both sides are present members.
func (s *State) ComposeLegacyRoster(peer string) (LegacyRoster, bool) {
	roster := LegacyRoster{
		Room:    s.Room,
		Title:   s.Title,
		Owner:   s.Owner,
		Version: s.Version,
		Members: s.Members,
	}
	recipient, known := s.Members.Find(peer)
	if !known {
		return roster, false
	}

	if !s.owns() {
		transfer := s.lastTransfer(s.Self)
		lacksTransfer := s.Peer(peer).Term < transfer.Term
		if !lacksTransfer {
			return roster, false
		}

		roster.Owner = transfer.subject()
		roster.Version = transfer.Version
		roster.Members = s.membersAt(transfer)
	}
	if !recipient.Gone {
		return roster, true
	}

	// A former member gets a roster with only the owner and itself.
	owner, _ := roster.Members.Find(roster.Owner)
	roster.Members = Members{owner, recipient}
	roster.Number = max(roster.Number, Number(recipient.Joined))
	return roster, roster.Owner != peer
}

// membersAt returns the entries that are not newer than a transfer. The new owner has the entry
// from the transfer itself.
func (s *State) membersAt(transfer Statement) Members {
	newOwner := transfer.Members[0]
	others := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool {
		return Number(m.Joined) > transfer.Number || m.ACEID == newOwner.ACEID
	})
	return append(others, newOwner)
}

// ComposeLegacyLeave returns the leave that stands for a [NoticeDeparture]. It reports false unless this
// identity has left. If the user left with a legacy release, the leave exists only in this form.
func (s *State) ComposeLegacyLeave() (LegacyLeave, bool) {
	departure, _ := s.ownDeparture()
	hasLeft := departure.Left && s.Status != Joined
	return LegacyLeave{Room: s.Room, Joined: departure.Of, Term: departure.Term}, hasLeft
}
