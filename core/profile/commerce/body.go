package commerce

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// CheckBody checks the rules of commerce#messages that the schema does not
// cover. The body must already match the schema. Code: invalid_body.
//
// It checks neither that amounts are decimal nor expiry, because the
// specification gives no grammar or code for those.
func CheckBody(messageType string, body wire.Value) error {
	r := wire.NewReader(body, "body")
	switch messageType {
	case Invoice:
		checkInvoiceSettlement(r.Object("settlement"))
	case Payment:
		checkPaymentSettlement(r.Object("settlement"))
	case Deliver:
		checkDeliver(r)
	}
	return fault.Wrap(fault.InvalidBody, r.Err())
}

func checkDeliver(r *wire.Reader) {
	member := "content"
	if r.String("type") == "reference" {
		member = "uri"
	}
	if !r.Has(member) {
		r.FailMember(member, "is required when type is %.40q", r.String("type"))
	}
}
