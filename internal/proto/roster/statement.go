package roster

import (
	"bytes"
	"encoding/json"
	"math"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Kind is the kind of a statement.
type Kind string

// The owner signs the first three kinds, and a member signs its own leave.
const (
	KindRoster   Kind = "roster"   // Members has all present and former members
	KindTransfer Kind = "transfer" // Members has the new owner, and then its substitutes
	KindRemoval  Kind = "removal"  // Members has the removed member
	KindLeave    Kind = "leave"    // Members has the signer
)

// maxSuccessors limits the members that a transfer names.
const maxSuccessors = 3

// Statement is a fact about a room that any member can pass on. Its version is that of the
// signer, except that a transfer has the term which it begins.
type Statement struct {
	Kind   Kind   `json:"kind"`
	Room   string `json:"room"`
	Signer string `json:"signer"`
	Version
	Title   string  `json:"title,omitempty"` // only in a roster
	Members Members `json:"members"`
}

// subject returns the member of a removal or leave, or the new owner of a transfer.
func (s *Statement) subject() string { return s.Members[0].ACEID }

// Text returns the canonical JSON, which is what the signature covers.
func (s Statement) Text() ([]byte, error) {
	text, _ := json.Marshal(s) // it has only texts, integers and booleans
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidBody, err)
	}
	return v.Canonical(), nil
}

// Decode accepts only the canonical JSON of a valid statement, so a signed text has one reading.
//
// Code: invalid_body.
func Decode(text []byte) (Statement, error) {
	var s Statement
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fault.Wrap(fault.InvalidBody, err)
	}
	if err := s.check(); err != nil {
		return s, err
	}

	canonical, err := s.Text()
	if err != nil || !bytes.Equal(canonical, text) {
		return s, fault.New(fault.InvalidBody, "the statement is not canonical JSON, or has unknown or missing members")
	}
	return s, nil
}

// check applies the rules that need no state. Code: invalid_body.
func (s Statement) check() error {
	ids := map[string]bool{}
	names := map[string]bool{}
	for i, m := range s.Members {
		repeated := ids[m.ACEID] || names[m.Name]
		if repeated || !m.isWellFormed(s.Number) {
			return fault.New(fault.InvalidBody, "members[%d] is malformed or repeated", i)
		}
		ids[m.ACEID] = true
		names[m.Name] = true
	}

	validIDs := threadid.IsRoomID(s.Room) && wire.IsACEID(s.Signer)
	validTerm := s.Term >= 0 && s.Term <= math.MaxInt32
	if !validIDs || !validTerm || !s.fitsKind() {
		return fault.New(fault.InvalidBody, "the statement has a malformed kind, room, signer, term, title or list of members")
	}
	return nil
}

// isWellFormed reports whether an entry is valid in a statement with the given number.
func (m Member) isWellFormed(number Number) bool {
	validRelay := m.Relay == "" || wire.CheckRelayURL(m.Relay, wire.Development) == nil
	validJoin := m.Joined >= 0 && Number(m.Joined) <= number && m.JoinedAt >= 0
	return wire.IsACEID(m.ACEID) && IsName(m.Name) && validRelay && validJoin
}

// fitsKind reports whether a statement has the title and the entries that its kind requires.
func (s *Statement) fitsKind() bool {
	entries := len(s.Members)
	present := len(s.Members.Present())
	if s.Kind == KindRoster {
		withinLimits := present <= maxPresent && entries <= MaxEntries
		return IsName(s.Title) && s.Members.Has(s.Signer) && withinLimits
	}

	// The other kinds have a subject and no title.
	if entries == 0 || s.Title != "" {
		return false
	}

	aboutSigner := s.subject() == s.Signer
	namesSuccessors := entries <= maxSuccessors && present == entries
	namesFormerMember := entries == 1 && present == 0
	switch s.Kind {
	case KindTransfer:
		return namesSuccessors && !aboutSigner && s.Term > 0
	case KindRemoval:
		return namesFormerMember && !aboutSigner
	case KindLeave:
		return namesFormerMember && aboutSigner
	}
	return false
}

// checkClock checks the room of a statement, and limits an owner's version by the clock. A fixed
// limit would let an owner leave its successor no higher number or term. Code: invalid_body.
func (s *Statement) checkClock(room string, now Time) error {
	maxNumber := (now + 366*Day).number()
	maxTerm := int64(now / 60)
	byOwner := s.Kind != KindLeave
	tooFarAhead := byOwner && (s.Number > maxNumber || s.Term > maxTerm)

	if s.Room != room || tooFarAhead {
		return fault.New(fault.InvalidBody, "a statement is for another room, or its term or number is too far ahead of the clock")
	}
	return nil
}

// isHandedOverBy reports whether a statement is the roster that was in force when a transfer was signed.
func (s *Statement) isHandedOverBy(transfer Statement) bool {
	return s.Kind == KindRoster && s.Signer == transfer.Signer && s.Version == transfer.handedOverVersion()
}

// handedOverVersion returns the version that the room had when a transfer was signed.
func (s *Statement) handedOverVersion() Version {
	return Version{Term: s.Term - 1, Number: s.Number}
}
