// Package roster has the rules of membership in a room, as docs/spec/room-profile.md specifies
// them. It has no storage, clock or keys.
//
// The caller loads a [State], calls [Apply] with an [Event], saves the [Outcome], and queues what
// [Owed] returns for each peer. [State.Compose] gives a queued notice its content.
//
// A term is the period of one owner. A statement is held if this identity keeps it to pass it on,
// and pending until a roster of the owner shows it. The files follow the specification:
//
//	statement.go  Statements
//	departure.go  whether a departure ends a membership
//	rules.go      Applying a statement: rules 1 to 6
//	owner.go      the user's operations, and what follows a restore
//	compare.go    Comparing states: what a received message means
//	owed.go       Comparing states: when a sync is sent, and what it has
//	join.go       Joining
//	former.go     Former members
//	legacy.go     Legacy peers
package roster

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// Status says whether an identity belongs to a room. It is "" if the identity does not have the room.
type Status string

// The values of a [Status]. They are stored and printed.
const (
	Joined  Status = "member"
	Left    Status = "left"
	Removed Status = "removed"
)

// State is what one identity knows of one room.
type State struct {
	Self   string // the identity's ACE ID
	Room   string
	Title  string
	Status Status
	Owner  string
	Version
	// RosterTerm is the term of the roster in force. It is behind until a new owner has published.
	RosterTerm int64
	Members    Members
	Statements []Held
	Peers      []Peer
	// Unconfirmed says that no member has stated its state since a backup was restored.
	Unconfirmed bool
	// Deleted says that the user has deleted the room. Only some statements remain.
	Deleted bool

	// cachedDigest is set by Apply, so that a sync to each member does not hash the list again.
	// It is not stored.
	cachedDigest string
}

// Outcome is the state after one event, and what that event has done.
type Outcome struct {
	State

	Changes   []Change // in their order
	Published bool     // this identity has made a new roster
	Admitted  bool     // the new members are those that this identity has just admitted
	// Entered says that this identity has accepted a roster without a proof, as a newcomer or
	// because a person has confirmed another owner.
	Entered    bool
	UsedJoins  bool       // the joins that the message names are answered
	Invitation *Statement // a roster that this identity has not asked for

	// Owed derives the notices from these fields.
	now            Time
	wasOwner       bool      // this identity owned the room before the event
	left           bool      // the user has just left the room
	passesLeavesOn bool      // this identity is a former member, and may have leaves to pass on
	requests       []request // notices for single peers
}

// transition builds the outcome of an event. Its methods change the state, whereas the methods
// of State only read it.
type transition struct{ Outcome }

// Change is a new owner, or else a change of one entry.
type Change struct {
	Owner    string
	Unproven bool // a former member has entered again, and finds this owner
	// Before has no ACE ID if the entry is new, and After has none if the entry was dropped.
	Before, After Member
}

// Begins reports whether the change begins a membership.
func (c Change) Begins() bool {
	continues := c.Before.present() && c.Before.Joined == c.After.Joined
	return c.After.present() && !continues
}

// Ends reports whether the change ends a membership.
func (c Change) Ends() bool { return c.Before.present() && !c.After.present() }

// An Event is a received message, an operation of the user, or the outcome of a sent message.
type Event interface{ apply(*transition) error }

// Apply returns the outcome of an event, and does not change s. After an error, the outcome
// has only s.
func Apply(s State, e Event, now Time) (Outcome, error) {
	t := transition{Outcome{State: s, now: now, wasOwner: s.owns()}}
	t.Members = slices.Clone(s.Members)
	t.Statements = slices.Clone(s.Statements)
	t.Peers = slices.Clone(s.Peers)

	if err := e.apply(&t); err != nil {
		return Outcome{State: s}, err
	}

	hasChanges := len(t.Changes) > 0
	if hasChanges {
		slices.SortFunc(t.Members, func(a, b Member) int {
			return cmp.Or(cmp.Compare(a.Joined, b.Joined), strings.Compare(a.ACEID, b.ACEID))
		})
	}

	digestIsStale := hasChanges || t.Version != s.Version || t.Owner != s.Owner
	if t.cachedDigest == "" || digestIsStale {
		t.cachedDigest = t.digest()
	}
	return t.Outcome, nil
}

// owns reports whether this identity is a member and the owner.
func (s *State) owns() bool { return s.Status == Joined && s.Owner == s.Self }

// sharesRoomWith reports whether both this identity and a peer are present members.
func (s *State) sharesRoomWith(peer string) bool { return s.Status == Joined && s.Members.Has(peer) }

// hasRoster reports whether the owner has published in the current term.
func (s *State) hasRoster() bool { return s.RosterTerm == s.Term }

// digest identifies the owner, the version and the present members. It hashes the line
// "OWNER TERM NUMBER", and a line "ACEID JOINED" for each member.
func (s *State) digest() string {
	present := s.Members.Present()
	slices.SortFunc(present, func(a, b Member) int { return strings.Compare(a.ACEID, b.ACEID) })

	text := make([]byte, 0, 256)
	text = appendDigestLine(text, s.Owner, s.Term, int64(s.Number))
	for _, m := range present {
		text = appendDigestLine(text, m.ACEID, int64(m.Joined))
	}

	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

func appendDigestLine(text []byte, aceID string, numbers ...int64) []byte {
	text = append(text, aceID...)
	for _, n := range numbers {
		text = append(text, ' ')
		text = strconv.AppendInt(text, n, 10)
	}
	return append(text, '\n')
}

// setMember stores an entry and records the change. A new membership ends any dispute with
// that member. If the entry says that this identity is gone, the status becomes Removed.
func (t *transition) setMember(m Member) {
	change := Change{After: m}
	if i := t.Members.index(m.ACEID); i >= 0 {
		change.Before = t.Members[i]
		t.Members[i] = m
	} else {
		t.Members = append(t.Members, m)
	}
	t.Changes = append(t.Changes, change)

	if change.Begins() && t.Peer(m.ACEID).Dispute != NoDispute {
		t.editPeer(m.ACEID).Dispute = NoDispute
	}

	selfIsGone := m.ACEID == t.Self && m.Gone
	if selfIsGone && t.Status == Joined {
		t.Status = Removed
	}
}

// setOwner stores the owner and the term. It records a change if the room had another owner.
func (t *transition) setOwner(owner string, term int64) {
	if t.Owner != "" && t.Owner != owner {
		t.Changes = append(t.Changes, Change{Owner: owner})
	}

	t.Owner = owner
	t.Term = term
}

// Slot says why a statement is held. A slot has one statement for each key. The values are stored.
type Slot string

// The values of a [Slot].
const (
	SlotRoster     Slot = "roster"     // by number: the newest, and earlier ones that it does not show
	SlotDeparture  Slot = "departure"  // by ACE ID: the member's last removal or leave
	SlotSuccession Slot = "succession" // by term: the transfer or leave that began it
)

// A Proof is the signature of a statement. The rules call Valid only if the answer matters.
type Proof interface{ Valid() bool }

// Signed is a statement with its proof. Proof is nil for a message of the first profile, and for this
// identity's own statements, which are signed when they are sent.
type Signed struct {
	Statement
	Proof Proof
}

// proven verifies the signature. That is expensive and can fail in the caller's storage, so the
// rules check their other conditions first.
func (r Signed) proven() bool { return r.Proof != nil && r.Proof.Valid() }

// Held is a statement that is kept to be passed on.
type Held struct {
	Signed
	Slot    Slot
	Begins  int64 // the term, in SlotSuccession
	Pending bool  // no roster of the owner shows the statement yet
}

// sameKey reports whether one of two statements replaces the other.
func (h *Held) sameKey(other *Held) bool {
	if h.Slot != other.Slot || h.Begins != other.Begins {
		return false
	}

	switch h.Slot {
	case SlotRoster:
		return h.Number == other.Number
	case SlotDeparture:
		return h.subject() == other.subject()
	}
	return true
}

// isDepartureOf reports whether a statement is held as the last leave or removal of a member.
func (h *Held) isDepartureOf(aceID string) bool {
	return h.Slot == SlotDeparture && h.subject() == aceID
}

// hold keeps a statement, in place of any with the same slot and key.
func (t *transition) hold(h Held) {
	for i := range t.Statements {
		if t.Statements[i].sameKey(&h) {
			t.Statements[i] = h
			return
		}
	}
	t.Statements = append(t.Statements, h)
}

// DepartureOf returns the last leave or removal of a member, or nil.
func (s *State) DepartureOf(aceID string) *Held {
	for i := range s.Statements {
		if s.Statements[i].isDepartureOf(aceID) {
			return &s.Statements[i]
		}
	}
	return nil
}

// anySigner makes lastTransfer consider every transfer.
const anySigner = ""

// lastTransfer returns the newest transfer of a signer, or of anySigner. If there is none, the
// result has the term 0.
func (s *State) lastTransfer(signer string) Statement {
	var last Statement
	for i := range s.Statements {
		h := &s.Statements[i]
		signerMatches := signer == anySigner || h.Signer == signer
		if h.Kind == KindTransfer && signerMatches && h.Term > last.Term {
			last = h.Statement
		}
	}
	return last
}

// hasPending reports whether this identity holds a statement that the owner may lack.
func (s *State) hasPending() bool {
	return slices.ContainsFunc(s.Statements, func(h Held) bool { return h.Pending })
}
