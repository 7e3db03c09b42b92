package room

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// signed is a statement on the wire. KEL is absent if the sender is the signer.
type signed struct {
	Text      string `json:"text"`
	SignedAt  int64  `json:"signedAt"`
	Seq       int64  `json:"seq"`
	Signature []byte `json:"signature"`
	KEL       string `json:"kel,omitempty"`
}

// receivedProof is the signature of a received statement. It is verified when the rules first ask.
type receivedProof struct {
	contacts feature.Contacts
	signer   string
	signed
	checked bool
	log     []byte // under which it verifies
	err     error  // of the store; an invalid signature is no error
}

func (p *receivedProof) Valid() bool {
	if !p.checked {
		p.checked = true
		p.log, p.err = p.contacts.Verify(p.signer, SyncProfileID, []byte(p.Text),
			feature.Signature{Signature: wire.Signature{Seq: p.Seq, Value: p.Signature}, At: p.SignedAt, KEL: []byte(p.KEL)})
		if fault.CodeOf(p.err) == fault.InvalidSignature {
			p.err = nil
		}
	}
	return p.log != nil
}

// storedProof is the row of room_statement that has a signature.
type storedProof struct{ slot, key string }

// Valid reports false, because a signature is verified only on arrival. The rules never ask again.
func (storedProof) Valid() bool { return false }

// encodeProof returns a proof as it is stored. An invalid signature is stored and passed on too, so that
// a member who lacks the change doubts its list.
func (tx txn) encodeProof(room string, proof roster.Proof) (text []byte, err error) {
	switch p := proof.(type) {
	case *receivedProof:
		return queue.Encode(signed{SignedAt: p.SignedAt, Seq: p.Seq, Signature: p.Signature, KEL: string(p.log)}), nil
	case storedProof:
		_, err = tx.Row("SELECT signature FROM room_statement WHERE room = ? AND slot = ? AND key = ?", []any{room, p.slot, p.key}, &text)
	}
	return text, err
}

// signatures signs or loads the statements that one transaction sends, once each.
type signatures map[statementID]*signed

// statementID tells the statements of one state apart. A signer has one roster for each version.
type statementID struct {
	kind         roster.Kind
	room, signer string
	roster.Version
	first roster.Member
}

// of returns a statement as it is sent. Own statements are signed with the current key, so a change of
// keys does not void them.
func (known signatures) of(tx txn, h *roster.Held) (*signed, error) {
	id := statementID{h.Kind, h.Room, h.Signer, h.Version, h.Members[0]}
	if result, ok := known[id]; ok {
		return result, nil
	}
	text, err := h.Text()
	if err != nil {
		return nil, err
	}
	result := &signed{}
	if h.Signer == tx.self {
		signature, err := tx.Contacts().Sign(SyncProfileID, text)
		if err != nil {
			return nil, err
		}
		result.SignedAt, result.Seq, result.Signature = signature.At, signature.Seq, signature.Value
	} else {
		proof, err := tx.encodeProof(h.Room, h.Proof)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(proof, result); err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
	}
	result.Text, known[id] = string(text), result
	return result, nil
}
