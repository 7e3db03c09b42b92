package delivery

import (
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
)

// Outcomes of a receipt (06#receipts).
const (
	OutcomeDelivered = "delivered"
	OutcomeRejected  = "rejected"
)

// ReceiptBody is the body of an ace:receipt:1 (06#receipts).
type ReceiptBody struct {
	MessageID string     // the message it answers
	Outcome   string     // OutcomeDelivered or OutcomeRejected
	Code      string     // outcome code; set if and only if rejected
	Prekey    string     // hex prekey ID; set if and only if Code is unknown_prekey
	Permit    wire.Value // a renewal, null when absent; not yet verified
}

// DecodeReceipt decodes a receipt's body and checks the member rules of 06#receipts. It
// does not verify the permit. Code: invalid_body.
func DecodeReceipt(body wire.Value) (*ReceiptBody, error) {
	r := wire.NewReader(body, "body")
	receipt := &ReceiptBody{
		MessageID: r.Matching("messageId", "message ID", wire.IsMessageID),
		Outcome:   r.Matching("outcome", "receipt outcome", isOutcome),
	}

	if receipt.Outcome == OutcomeRejected {
		receipt.Code = r.Matching("code", "outcome code", wire.IsOutcomeCode)
	} else {
		forbidMember(r, "code")
	}

	if receipt.Code == string(fault.UnknownPrekey) {
		receipt.Prekey = r.HexDigest("prekey")
	} else {
		forbidMember(r, "prekey")
	}

	if r.Has("permit") {
		receipt.Permit = r.Value("permit")
		if kind := receipt.Permit.Kind(); kind != wire.Object {
			r.FailMember("permit", "is %s, not an object", kind)
		}
	}

	if err := r.Close(); err != nil {
		return nil, fault.Wrap(fault.InvalidBody, err)
	}
	return receipt, nil
}

func isOutcome(s string) bool { return s == OutcomeDelivered || s == OutcomeRejected }

// forbidMember fails r if the receipt has the named member.
func forbidMember(r *wire.Reader, name string) {
	if r.Has(name) {
		r.FailMember(name, "not allowed with this outcome")
	}
}

// VerifyReceipt is like [DecodeReceipt], but also verifies the renewed permit
// (06#receipts). Its issuer must be from, whose log is sender, and its subject must be
// to. The returned permit is nil if the receipt has none.
//
// Codes: invalid_body, invalid_argument (clock), invalid_authorization,
// stale_peer_binding.
func VerifyReceipt(
	body wire.Value, from, to string, sender *kel.State, now int64,
) (*ReceiptBody, *admission.Permit, error) {
	receipt, err := DecodeReceipt(body)
	if err != nil {
		return nil, nil, err
	}
	if receipt.Permit.Kind() == wire.Null {
		return receipt, nil, nil
	}

	permit, err := admission.VerifyPermit(receipt.Permit, sender, from, to, now)
	if err != nil {
		return nil, nil, err
	}
	return receipt, permit, nil
}

// Value returns the body as JSON.
func (b *ReceiptBody) Value() wire.Value {
	members := []wire.Member{
		wire.M("messageId", wire.NewString(b.MessageID)),
		wire.M("outcome", wire.NewString(b.Outcome)),
	}
	if b.Code != "" {
		members = append(members, wire.M("code", wire.NewString(b.Code)))
	}
	if b.Prekey != "" {
		members = append(members, wire.M("prekey", wire.NewString(b.Prekey)))
	}
	if b.Permit.Kind() != wire.Null {
		members = append(members, wire.M("permit", b.Permit))
	}
	return wire.NewObject(members...)
}
