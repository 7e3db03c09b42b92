package view

import "github.com/ace-toolkit/ace/core"

// CustodianResult is a mesh neighbour's confirmation that it stores a copy of a message.
type CustodianResult struct {
	Peer        string  `json:"peer"`
	PeerName    *string `json:"peer_name"`
	ConfirmedAt int64   `json:"confirmed_at"`
	ExpiresAt   int64   `json:"expires_at"`
}

// NewCustodianResult converts a confirmation.
func NewCustodianResult(c core.Custodian) CustodianResult {
	return CustodianResult{Peer: c.ACEID, PeerName: OrNull(c.Name), ConfirmedAt: c.ConfirmedAt, ExpiresAt: c.ExpiresAt}
}

// Text describes the confirmation.
func (r CustodianResult) Text(p *Page) string {
	return p.Peer(r.Peer, r.PeerName) + " accepted a copy, which may be dropped and is not a delivery; expiry " + p.At(r.ExpiresAt)
}
