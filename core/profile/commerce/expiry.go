package commerce

import "github.com/ace-toolkit/ace/core/wire"

// ExpiresAt returns when an rfq closes or an offer is withdrawn, in Unix
// seconds, and whether the message states a time (commerce#messages). The rule
// does not enforce it, because the specification does not refuse later messages.
func ExpiresAt(messageType string, body wire.Value) (at int64, stated bool) {
	if messageType != RFQ && messageType != Offer {
		return 0, false
	}
	end, _ := body.Get("expiresAt")
	return end.AsInt()
}
