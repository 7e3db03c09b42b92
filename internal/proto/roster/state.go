// Package roster has the rules of membership in a room, as docs/spec/room-profile.md specifies
// them. It has no storage, clock or keys.
//
// The caller loads a [State], calls [Apply] with an [Event], saves the result, and queues what
// [Owed] returns for each peer. [State.Compose] gives a queued notice its content.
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

	// Last is what the last event has done. It is not stored.
	Last Outcome
}

// Outcome is what one event has done.
type Outcome struct {
	Changes   []Change // in their order
	Published bool     // this identity has made a new roster
	Admitted  bool     // the new members are those that this identity has just admitted
	// Entered says that this identity has accepted a roster without a proof, as a newcomer or
	// because a person has confirmed another owner.
	Entered    bool
	UsedJoins  bool       // the joins that the message names are answered
	Invitation *Statement // a roster that this identity has not asked for

	now                      Time
	digest                   string
	wasOwner, left, newLeave bool
	requests                 []request
}

// Change is a new owner, or else a change of one entry.
type Change struct {
	Owner    string
	Unproven bool // a former member has entered again, and finds this owner
	// Before has no ACE ID if the entry is new, and After has none if the entry was dropped.
	Before, After Member
}

// Begins reports whether the change begins a membership.
func (c Change) Begins() bool {
	return c.After.present() && (!c.Before.present() || c.Before.Joined != c.After.Joined)
}

// Ends reports whether the change ends a membership.
func (c Change) Ends() bool { return c.Before.present() && !c.After.present() }

// An Event is a received message, an operation of the user, or the outcome of a sent message.
type Event interface{ apply(*State) error }

// Apply returns the state after an event, and does not change s. After an error it returns s.
func Apply(s State, e Event, now Time) (State, error) {
	next := s
	next.Members, next.Statements, next.Peers = slices.Clone(s.Members), slices.Clone(s.Statements), slices.Clone(s.Peers)
	next.Last = Outcome{now: now, wasOwner: s.owns(), digest: s.Last.digest}
	if err := e.apply(&next); err != nil {
		return s, err
	}
	if len(next.Last.Changes) > 0 {
		slices.SortFunc(next.Members, func(a, b Member) int {
			return cmp.Or(cmp.Compare(a.Joined, b.Joined), strings.Compare(a.ACEID, b.ACEID))
		})
	}
	if s.Last.digest == "" || len(next.Last.Changes) > 0 || next.Version != s.Version || next.Owner != s.Owner {
		next.Last.digest = next.digest()
	}
	return next, nil
}

func (s *State) owns() bool { return s.Status == Joined && s.Owner == s.Self }

// hasRoster reports whether the owner has published in the current term.
func (s *State) hasRoster() bool { return s.RosterTerm == s.Term }

// digest identifies the owner, the version and the present members.
func (s *State) digest() string {
	present := s.Members.Present()
	slices.SortFunc(present, func(a, b Member) int { return strings.Compare(a.ACEID, b.ACEID) })
	field := func(text []byte, n int64) []byte { return strconv.AppendInt(append(text, ' '), n, 10) }
	text := append(field(field(append(make([]byte, 0, 256), s.Owner...), s.Term), int64(s.Number)), '\n')
	for _, m := range present {
		text = append(field(append(text, m.ACEID...), int64(m.Joined)), '\n')
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// setMember stores an entry, and records the change.
func (s *State) setMember(m Member) {
	c := Change{After: m}
	if i := s.Members.index(m.ACEID); i >= 0 {
		c.Before, s.Members[i] = s.Members[i], m
	} else {
		s.Members = append(s.Members, m)
	}
	s.Last.Changes = append(s.Last.Changes, c)
	if c.Begins() && s.Peer(m.ACEID).Dispute != NoDispute {
		s.peer(m.ACEID).Dispute = NoDispute
	}
	if m.ACEID == s.Self && m.Gone && s.Status == Joined {
		s.Status = Removed
	}
}

func (s *State) setOwner(owner string, term int64) {
	if s.Owner != "" && s.Owner != owner {
		s.Last.Changes = append(s.Last.Changes, Change{Owner: owner})
	}
	s.Owner, s.Term = owner, term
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
	return h.Slot == other.Slot && h.Begins == other.Begins &&
		(h.Slot != SlotRoster || h.Number == other.Number) && (h.Slot != SlotDeparture || h.subject() == other.subject())
}

func (s *State) hold(h Held) {
	for i := range s.Statements {
		if s.Statements[i].sameKey(&h) {
			s.Statements[i] = h
			return
		}
	}
	s.Statements = append(s.Statements, h)
}

// DepartureOf returns the last leave or removal of a member, or nil.
func (s *State) DepartureOf(aceID string) *Held {
	for i := range s.Statements {
		if h := &s.Statements[i]; h.Slot == SlotDeparture && h.subject() == aceID {
			return h
		}
	}
	return nil
}

// lastTransfer returns the newest transfer, or one with the term 0. If signer is not "", it returns
// the newest one of that signer.
func (s *State) lastTransfer(signer string) (last Statement) {
	for i := range s.Statements {
		if h := &s.Statements[i]; h.Kind == KindTransfer && (signer == "" || h.Signer == signer) && h.Term > last.Term {
			last = h.Statement
		}
	}
	return last
}

func (s *State) hasPending() bool {
	return slices.ContainsFunc(s.Statements, func(h Held) bool { return h.Pending })
}
