package room

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The kinds of a statement. The owner signs the first three, and a member signs its own leave.
const (
	kindRoster   = "roster"   // Members has all present and former members
	kindTransfer = "transfer" // Members has the new owner, and then its substitutes
	kindRemoval  = "removal"  // Members has the removed member
	kindLeave    = "leave"    // Members has the signer, with the time of leaving as JoinedAt
)

// maxSuccessors limits the members that a transfer names.
const maxSuccessors = 3

// statement is a fact about a room that any member can pass on. Its version is that of the
// signer, except that a transfer has the term which it begins.
type statement struct {
	Kind   string `json:"kind"`
	Room   string `json:"room"`
	Signer string `json:"signer"`
	version
	Title   string   `json:"title,omitempty"` // only in a roster
	Members []Member `json:"members"`
}

// text returns the canonical JSON, which is what the signature covers.
func (s statement) text() ([]byte, error) {
	v, err := wire.Parse(queue.Encode(s), wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidBody, err)
	}
	return v.Canonical(), nil
}

// decodeStatement accepts only the canonical JSON of a valid statement, so a signed text has
// one reading. Code: invalid_body.
func decodeStatement(text []byte) (s statement, err error) {
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fault.Wrap(fault.InvalidBody, err)
	}
	if err := s.check(); err != nil {
		return s, err
	}
	if canonical, err := s.text(); err != nil || !bytes.Equal(canonical, text) {
		return s, fault.New(fault.InvalidBody, "the statement is not canonical JSON, or has unknown or missing members")
	}
	return s, nil
}

// check applies the rules that need no state. Code: invalid_body.
func (s statement) check() error {
	ids, names, present := map[string]bool{}, map[string]bool{}, 0
	for i, m := range s.Members {
		validRelay := m.Relay == "" || wire.CheckRelayURL(m.Relay, wire.Development) == nil
		if !wire.IsACEID(m.ACEID) || ids[m.ACEID] || !roomstate.IsName(m.Name) || names[m.Name] || !validRelay || m.Joined < 0 || m.Joined > s.Number || m.JoinedAt < 0 {
			return fault.New(fault.InvalidBody, "members[%d] is malformed or repeated", i)
		}
		ids[m.ACEID], names[m.Name] = true, true
		if !m.Gone {
			present++
		}
	}
	var valid bool
	switch n := len(s.Members); s.Kind {
	case kindRoster:
		valid = roomstate.IsName(s.Title) && s.has(s.Signer) && present <= maxPresent && n <= maxEntries
	case kindTransfer:
		valid = s.Title == "" && n >= 1 && n <= maxSuccessors && present == n && s.Members[0].ACEID != s.Signer && s.Term > 0
	case kindRemoval, kindLeave:
		valid = s.Title == "" && n == 1 && present == 0 && (s.Members[0].ACEID == s.Signer) == (s.Kind == kindLeave)
	}
	if !valid || !threadid.IsRoomID(s.Room) || !wire.IsACEID(s.Signer) || s.Term < 0 || s.Term > math.MaxInt32 {
		return fault.New(fault.InvalidBody, "the statement has a malformed kind, room, signer, term, title or list of members")
	}
	return nil
}

func (s statement) has(aceID string) bool {
	m, ok := findMember(s.Members, aceID)
	return ok && !m.Gone
}

// ends reports whether a leave ends a membership: the one that it names, or an earlier one. An
// owner chooses the numbers, so the time of leaving is what protects a later membership.
func (s statement) ends(m Member) bool {
	left := s.Members[0]
	return left.Joined == m.Joined || left.Joined > m.Joined && left.JoinedAt >= m.JoinedAt
}

// covers reports whether a roster has every change of the membership that earlier has.
func (s statement) covers(earlier statement) bool {
	return !slices.ContainsFunc(earlier.Members, func(m Member) bool {
		now, ok := findMember(s.Members, m.ACEID)
		return !ok || replaces(m, now) && (earlier.Kind != kindLeave || earlier.ends(now))
	})
}

// signed is a statement on the wire. KEL is absent if the sender is the signer.
type signed struct {
	Text      string `json:"text"`
	SignedAt  int64  `json:"signedAt"`
	Seq       int64  `json:"seq"`
	Signature []byte `json:"signature"`
	KEL       string `json:"kel,omitempty"`
}

// verify returns a statement's signature with the log under which it verifies, or nil.
func (tx txn) verify(signer string, s *signed) (*signed, error) {
	if s == nil {
		return nil, nil
	}
	log, err := tx.Contacts().Verify(signer, SyncProfileID, []byte(s.Text),
		feature.Signature{Signature: wire.Signature{Seq: s.Seq, Value: s.Signature}, At: s.SignedAt, KEL: []byte(s.KEL)})
	if fault.CodeOf(err) == fault.InvalidSignature {
		return nil, nil
	}
	return &signed{SignedAt: s.SignedAt, Seq: s.Seq, Signature: s.Signature, KEL: string(log)}, err
}

// The slots of the table room_statement. A slot has one statement for each key.
const (
	slotRoster     = "roster"     // by number: the newest, and earlier ones that it does not cover
	slotDeparture  = "departure"  // by ACE ID: the member's last removal or leave
	slotSuccession = "succession" // by term: the transfer or leave that began it
	slotDeleted    = "deleted"    // marks a room that the user has deleted; it has no statement
)

// stored is a row of room_statement without its signature.
type stored struct {
	statement
	slot, key string
	// pending says that no roster of the owner shows the statement yet.
	pending bool
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// beginsTerm returns the key of a statement in slotSuccession.
func (s stored) beginsTerm() int64 {
	term, _ := strconv.ParseInt(s.key, 10, 64) // decimal wrote it
	return term
}

// position orders statements so that a receiver follows each signer when it reads its statement.
func (s stored) position() []int64 {
	switch {
	case s.slot == slotSuccession:
		return []int64{s.beginsTerm() - 1, 2}
	case s.Kind == kindLeave:
		return []int64{math.MaxInt64}
	case s.Kind == kindRemoval:
		return []int64{s.Term, 0}
	}
	return []int64{s.Term, 1, s.Number}
}

func sortStatements(list []stored) {
	slices.SortStableFunc(list, func(a, b stored) int { return slices.Compare(a.position(), b.position()) })
}

// saveStatement stores a statement. signature is nil for this identity's own statements, which
// are signed when they are sent, and for those that cannot be passed on.
func (tx txn) saveStatement(s stored, signature *signed) error {
	text, err := s.text()
	if err != nil {
		return err
	}
	proof := []byte{}
	if signature != nil {
		proof = queue.Encode(signature)
	}
	return tx.Run("INSERT OR REPLACE INTO room_statement VALUES (?, ?, ?, ?, ?, coalesce(?, x''))", s.Room, s.slot, s.key, s.pending, string(text), proof)
}

func (tx txn) queryStatements(query string, args ...any) (list []stored, err error) {
	var row stored
	var text string
	err = tx.Rows(query, args, func() error {
		s := row
		err := json.Unmarshal([]byte(text), &s.statement)
		list = append(list, s)
		return fault.Wrap(fault.StorageFailed, err)
	}, &row.slot, &row.key, &row.pending, &text)
	return list, err
}

// statements returns the statements of a room in the order in which they are sent.
func (tx txn) statements(room string) ([]stored, error) {
	list, err := tx.queryStatements("SELECT slot, key, pending, text FROM room_statement WHERE room = ? AND +slot <> ?", room, slotDeleted)
	sortStatements(list)
	return list, err
}

func (tx txn) statement(room, slot, key string) (stored, bool, error) {
	list, err := tx.queryStatements("SELECT slot, key, pending, text FROM room_statement WHERE room = ? AND slot = ? AND key = ?", room, slot, key)
	if len(list) == 0 {
		return stored{}, false, err
	}
	return list[0], true, err
}

// lastTransfer returns the newest transfer of a room. If signer is not "", it returns the
// newest one of that signer.
func (tx txn) lastTransfer(room, signer string) (last statement, found bool, err error) {
	list, err := tx.queryStatements("SELECT slot, key, pending, text FROM room_statement WHERE room = ? AND slot = ?", room, slotSuccession)
	for _, s := range list {
		if s.Kind == kindTransfer && s.Signer == cmp.Or(signer, s.Signer) && s.Term > last.Term {
			last, found = s.statement, true
		}
	}
	return last, found, err
}

// signatures signs or loads the statements that one transaction sends, once each.
type signatures map[string]*signed

// of returns a statement as it is sent, or nil if it has no signature. Own statements are signed
// with the current key, so a change of keys does not void them.
func (known signatures) of(tx txn, s stored) (*signed, error) {
	text, err := s.text()
	if result, ok := known[string(text)]; err != nil || ok {
		return result, err
	}
	result := &signed{}
	if s.Signer == tx.self {
		signature, err := tx.Contacts().Sign(SyncProfileID, text)
		if err != nil {
			return nil, err
		}
		result.SignedAt, result.Seq, result.Signature = signature.At, signature.Seq, signature.Value
	} else {
		var proof []byte
		if _, err := tx.Row("SELECT signature FROM room_statement WHERE room = ? AND slot = ? AND key = ?", []any{s.Room, s.slot, s.key}, &proof); err != nil || len(proof) == 0 {
			return nil, err
		}
		if err := json.Unmarshal(proof, result); err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
	}
	result.Text, known[string(text)] = string(text), result
	return result, nil
}
