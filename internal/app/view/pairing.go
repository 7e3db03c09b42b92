package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// PairingResult describes a link that the identity made, or one with which it joins.
type PairingResult struct {
	ID        string  `json:"id"`
	Role      string  `json:"role"` // inviter or joiner
	State     string  `json:"state"`
	Link      *string `json:"link"` // a secret; only in the result that makes it
	ExpiresAt int64   `json:"expires_at"`
	ACEID     *string `json:"ace_id"` // the peer; null while nobody has used the link
	PeerName  *string `json:"peer_name"`
	// The safety words are empty until the peer is known, and in a list.
	SafetyWords    []string         `json:"safety_words"`
	OwnSafetyWords []string         `json:"own_safety_words"`
	Untrusted      PairingUntrusted `json:"untrusted"`
	// Room is the local name of the room into which the link leads, once that is known.
	Room *string `json:"room,omitempty"`
	// Places is how many more people a room's link admits.
	Places *int `json:"places,omitempty"`
}

// PairingUntrusted is what the peer of a pairing says about itself.
type PairingUntrusted struct {
	DisplayName *string `json:"display_name"`
}

// NewPairingResult converts a pairing, without the link and the safety words.
func NewPairingResult(p core.Pairing) PairingResult {
	role := "inviter"
	if p.Joining {
		role = "joiner"
	}
	var places *int
	if p.ForRoom && !p.Joining && p.Link == "" {
		places = &p.Places
	}
	return PairingResult{
		Places: places,
		ID:     p.ID, Role: role, State: p.State, ExpiresAt: p.ExpiresAt, ACEID: OrNull(p.Peer), PeerName: OrNull(p.Petname),
		SafetyWords: []string{}, OwnSafetyWords: []string{}, Untrusted: PairingUntrusted{OrNull(p.DisplayName)},
	}
}

// Render writes the state and what is known about the peer.
func (r PairingResult) Render(p *Page) {
	p.Row("pairing", r.State)
	if r.Room != nil {
		p.Row("room", *r.Room)
	}
	if r.ACEID == nil {
		return
	}
	p.Row("peer", p.Peer(*r.ACEID, r.PeerName))
	if name := r.Untrusted.DisplayName; name != nil {
		p.Row("calls itself", `"`+termtext.Line(*name)+`" (unverified)`)
	}
	if len(r.SafetyWords) > 0 {
		p.Row("their safety words", strings.Join(r.SafetyWords, " "))
		p.Row("your safety words", strings.Join(r.OwnSafetyWords, " "))
	}
}

// PairingList is the list of links and joins.
type PairingList []PairingResult

// Render writes one row for each pairing.
func (l PairingList) Render(p *Page) {
	p.Head("ID", "ROLE", "STATE", "EXPIRES", "NAME", "PEER")
	for _, r := range l {
		peer := "-"
		if r.ACEID != nil {
			peer = p.ID(*r.ACEID)
		}
		name := OrDash(cmp.Or(r.PeerName, r.Room))
		if r.Places != nil && r.State == core.PairingWaiting {
			name += " (" + Count(*r.Places, "place") + " left)"
		}
		p.Row(r.ID, r.Role, r.State, p.Time(r.ExpiresAt), termtext.Line(name), peer)
	}
}

// ExpectedRequests counts by reason the contact requests for which a closed identity
// publishes an open card.
type ExpectedRequests map[string]int

// Render writes why the card is open at present, or nothing.
func (e ExpectedRequests) Render(p *Page) {
	var reasons []string
	for _, reason := range slices.Sorted(maps.Keys(e)) {
		if reason == delivery.ReasonLink {
			reasons = append(reasons, Count(e[reason], "unused link"))
		} else {
			reasons = append(reasons, Count(e[reason], "contact")+" to "+reason)
		}
	}
	if reasons != nil {
		p.Row(p.Label("card open for", "expected"), strings.Join(reasons, ", ")+p.Label("; other strangers are dropped", "; nobody else can ask for contact"))
	}
}
