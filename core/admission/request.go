package admission

import "github.com/ace-toolkit/ace/core/wire"

// HeldRequest is a contact request that waits for a decision (05#flow step 2).
type HeldRequest struct {
	From       string // ACE ID of the requester
	ReceivedAt int64  // Unix seconds
}

// Expired reports whether the request may no longer be listed or accepted at
// now: from exactly CONTACT_REQUEST_TTL_SECONDS after it was received.
func (r HeldRequest) Expired(now int64) bool {
	return now-r.ReceivedAt >= wire.ContactRequestTTLSeconds
}

// Hold returns the held requests to remove when a request from from arrives at
// now. held is ordered oldest first. It removes expired requests and the
// sender's earlier one. If MAX_PENDING_CONTACT_REQUESTS others remain, it also
// removes the oldest (05#flow step 2).
func Hold(held []HeldRequest, from string, now int64) (leaving []HeldRequest) {
	var staying []HeldRequest
	for _, r := range held {
		if r.From == from || r.Expired(now) {
			leaving = append(leaving, r)
			continue
		}
		staying = append(staying, r)
	}
	for len(staying) >= wire.MaxPendingContactRequests {
		leaving = append(leaving, staying[0])
		staying = staying[1:]
	}
	return leaving
}
