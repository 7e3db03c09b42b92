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
func Decode(text []byte) (s Statement, err error) {
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fault.Wrap(fault.InvalidBody, err)
	}
	if err := s.check(); err != nil {
		return s, err
	}
	if canonical, err := s.Text(); err != nil || !bytes.Equal(canonical, text) {
		return s, fault.New(fault.InvalidBody, "the statement is not canonical JSON, or has unknown or missing members")
	}
	return s, nil
}

// check applies the rules that need no state. Code: invalid_body.
func (s Statement) check() error {
	ids, names, present := map[string]bool{}, map[string]bool{}, 0
	for i, m := range s.Members {
		validRelay := m.Relay == "" || wire.CheckRelayURL(m.Relay, wire.Development) == nil
		if !wire.IsACEID(m.ACEID) || ids[m.ACEID] || !IsName(m.Name) || names[m.Name] || !validRelay || m.Joined < 0 || Number(m.Joined) > s.Number || m.JoinedAt < 0 {
			return fault.New(fault.InvalidBody, "members[%d] is malformed or repeated", i)
		}
		ids[m.ACEID], names[m.Name] = true, true
		if !m.Gone {
			present++
		}
	}
	var valid bool
	switch n := len(s.Members); s.Kind {
	case KindRoster:
		valid = IsName(s.Title) && s.Members.Has(s.Signer) && present <= maxPresent && n <= MaxEntries
	case KindTransfer:
		valid = s.Title == "" && n >= 1 && n <= maxSuccessors && present == n && s.subject() != s.Signer && s.Term > 0
	case KindRemoval, KindLeave:
		valid = s.Title == "" && n == 1 && present == 0 && (s.subject() == s.Signer) == (s.Kind == KindLeave)
	}
	if !valid || !threadid.IsRoomID(s.Room) || !wire.IsACEID(s.Signer) || s.Term < 0 || s.Term > math.MaxInt32 {
		return fault.New(fault.InvalidBody, "the statement has a malformed kind, room, signer, term, title or list of members")
	}
	return nil
}

// checkClock limits the version of an owner's statement by the clock. A fixed limit would let an
// owner leave its successor no higher number or term. Code: invalid_body.
func (s *Statement) checkClock(room string, now Time) error {
	if s.Room != room || s.Kind != KindLeave && (s.Number > (now+366*Day).number() || s.Term > int64(now/60)) {
		return fault.New(fault.InvalidBody, "a statement is for another room, or its term or number is too far ahead of the clock")
	}
	return nil
}

// isHandedOverBy reports whether a statement is the roster that was in force when a transfer was signed.
func (s *Statement) isHandedOverBy(transfer Statement) bool {
	return s.Kind == KindRoster && s.Signer == transfer.Signer && s.Version == Version{transfer.Term - 1, transfer.Number}
}
