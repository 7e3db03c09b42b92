package commerce

import "github.com/ace-toolkit/ace/core/wire"

// ExpiresAt returns the time, in Unix seconds, at which an rfq is closed or an
// offer withdrawn, and whether the message states one (commerce#messages). No rule
// asks for it: the text says of neither that a message after it is refused.
func ExpiresAt(messageType string, body wire.Value) (at int64, stated bool) {
	if messageType != RFQ && messageType != Offer {
		return 0, false
	}
	end, _ := body.Get("expiresAt")
	return end.AsInt()
}
