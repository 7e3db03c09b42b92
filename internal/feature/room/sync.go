package room

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

const (
	// maxStatements and maxStatementBytes limit one sync. The recipient's answer gets the rest.
	maxStatements     = 64
	maxStatementBytes = 700000
)

// syncBody has the sender's state of a room, and the statements that the recipient may lack.
type syncBody struct {
	Room  string `json:"room"`
	Owner string `json:"owner,omitempty"`
	roster.Version
	// Digest is absent unless the sender takes both itself and the recipient for members.
	Digest     string    `json:"digest,omitempty"`
	Asks       bool      `json:"asks,omitempty"` // the sender wants an answer even if the states are equal
	Links      []string  `json:"links,omitempty"`
	Statements []*signed `json:"statements,omitempty"`
}

func (tx txn) onSync(from string, body syncBody) error {
	if !threadid.IsRoomID(body.Room) {
		return fault.New(fault.InvalidBody, "the room's ID is malformed")
	}
	e := roster.Sync{Message: roster.Message{From: from, Owner: body.Owner}, Version: body.Version, Digest: body.Digest, Asks: body.Asks}
	proofs := make([]receivedProof, len(body.Statements))
	for i, s := range body.Statements {
		decoded, err := roster.Decode([]byte(s.Text))
		if err != nil {
			return err
		}
		proofs[i] = receivedProof{contacts: tx.Contacts(), signer: decoded.Signer, signed: *s}
		e.Statements = append(e.Statements, roster.Signed{Statement: decoded, Proof: &proofs[i]})
	}
	before, err := tx.load(body.Room)
	if err != nil {
		return err
	}
	c, err := tx.consent(&before, from, body.Owner, body.Links)
	if err == nil && body.Owner == tx.self && (before.Status != roster.Joined || body.Term > before.Term) {
		c.Open, err = tx.mayEnter(body.Room)
	}
	if err != nil {
		return err
	}
	e.Consent = c.Consent
	after, err := roster.Apply(before, e, roster.Time(tx.Now))
	for _, p := range proofs {
		err = cmp.Or(p.err, err)
	}
	if err != nil {
		return err
	}
	if err := tx.saveReceived(&before, &after, from, c); err != nil || !body.Asks || after.Status != roster.Joined || !after.Members.Has(from) {
		return err
	}
	return tx.posts().OnAsks(body.Room, from)
}

// saveReceived stores the state after a message that may have a roster.
func (tx txn) saveReceived(before *roster.State, after *roster.Outcome, from string, c consent) error {
	if after.UsedJoins {
		if err := tx.useJoins(after.Room, c.joins); err != nil {
			return err
		}
	}
	if after.Entered {
		if err := tx.prepareEntry(before, &after.State, c); err != nil {
			return err
		}
	}
	if err := tx.save(before, after); err != nil {
		return err
	}
	if after.Invitation != nil {
		if err := tx.inviteByRoster(from, after.Invitation); err != nil {
			return err
		}
	}
	return tx.reconcile(after)
}

// compare acts on the roster number in a post or report.
func (tx txn) compare(room Room, peer string, number int64) error {
	if room.Has(peer) { // nearly every post ends here, without loading the state
		settled, err := tx.Exists(`SELECT 1 FROM room WHERE id = ?1 AND number = ?2 AND NOT unconfirmed
			AND NOT EXISTS (SELECT 1 FROM room_statement WHERE room = ?1 AND pending)`, room.ID, number)
		if err != nil || settled {
			return err
		}
	}
	s, err := tx.load(room.ID)
	canSync, err2 := tx.canSync(room.ID, peer)
	if err = cmp.Or(err, err2); err == nil && !canSync && room.Has(peer) && number == room.number {
		err = tx.confirmByLegacy(&s, peer)
	}
	if err != nil {
		return err
	}
	return tx.applyTo(&s, roster.Heard{From: peer, Number: roster.Number(number), Legacy: !canSync})
}

// syncFor returns the sync with some content.
func (tx txn) syncFor(s *roster.State, peer string, c roster.Content, known signatures) (body syncBody, err error) {
	body = syncBody{Room: s.Room, Owner: c.Owner, Version: c.Version, Digest: c.Digest, Asks: c.Asks}
	if s.Members.Has(peer) {
		if body.Links, err = tx.usedLinks(s.Room, peer); err != nil {
			return body, err
		}
	}
	body.Statements, err = tx.pack(c.Statements, s.Members.Has(peer), known)
	return body, err
}

// pack returns as many of the sorted statements as fit into a sync. A member gets the transfers
// and the newest roster first, because only these advance its version, so that its answer asks
// for the rest. A former member does not answer, and gets the end of the list.
func (tx txn) pack(list []roster.Held, forMember bool, known signatures) ([]*signed, error) {
	order := make([]int, len(list))
	for i := range order {
		order[i] = len(list) - 1 - i
	}
	urgency := func(i int) int {
		switch list[i].Slot {
		case roster.SlotSuccession:
			return i - len(list)
		case roster.SlotRoster:
			return 0
		}
		return 1
	}
	if forMember {
		slices.SortStableFunc(order, func(a, b int) int { return urgency(a) - urgency(b) })
	}
	packed, count, space := make([]*signed, len(list)), 0, maxStatementBytes
	for i := 0; i < len(order) && count < maxStatements; i++ {
		s, err := known.of(tx, &list[order[i]])
		if err != nil {
			return nil, err
		}
		if size := len(s.Text) + len(s.KEL) + 2*len(s.Signature); size <= space {
			packed[order[i]], count, space = s, count+1, space-size
		}
	}
	return slices.DeleteFunc(packed, func(s *signed) bool { return s == nil }), nil
}
