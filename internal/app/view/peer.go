package view

import (
	"encoding/json"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// ProfileNames lists profile IDs on one sanitised line.
func ProfileNames(profiles []ProfileDigest) string {
	var names []string
	for _, p := range profiles {
		names = append(names, p.ID)
	}
	return termtext.Line(strings.Join(names, " "))
}

// TextExt writes the extension values of official profiles, and those of other profiles
// as JSON (04#extensions).
func TextExt(p *Page, raw json.RawMessage) {
	ext, err := wire.Parse(raw, wire.MaxJSONDepth)
	if err != nil {
		return
	}
	commerce, _ := ext.Get(profile.CommerceID)
	methods, _ := commerce.Get("settlement")
	for _, m := range methods.Items() {
		p.Row("takes", termtext.Line(SettlementText(m)))
	}
	delegation, _ := ext.Get(profile.DelegationID)
	credentials, _ := delegation.Get("credentials")
	for _, c := range credentials.Items() {
		issuer, _ := c.Get("issuer")
		end, _ := c.Get("expiresAt")
		id, _ := issuer.AsString()
		until, _ := end.AsInt()
		p.Row("claims to act for", termtext.Line(id), "expires "+p.Time(until)+", not verified")
	}
	for _, m := range ext.Members() {
		if m.Key != profile.CommerceID && m.Key != profile.DelegationID {
			p.Row("ext", termtext.Line(m.Key+" "+string(m.Value.Canonical())))
		}
	}
}

// SettlementText writes a settlement method as ace card set takes it.
func SettlementText(m wire.Value) string {
	member := func(name string) string {
		v, _ := m.Get(name)
		s, _ := v.AsString()
		return s
	}
	if asset := member("asset"); asset != "" {
		return member("method") + ":" + asset
	}
	return member("method")
}

// PeerResult is the verified result of a lookup. Members named untrusted are the
// peer's own claims.
type PeerResult struct {
	ACEID      string           `json:"ace_id"`
	Pin        string           `json:"pin"`
	KELSeq     *int64           `json:"kel_seq"`
	Descriptor DescriptorResult `json:"descriptor"`
	Card       *CardResult      `json:"card"`

	FromFile bool `json:"-"` // imported from a file, so no card was fetched
}

// DescriptorResult is the content of a verified descriptor.
type DescriptorResult struct {
	IssuedAt  int64           `json:"issued_at"`
	ExpiresAt int64           `json:"expires_at"`
	Relays    []string        `json:"relays"`
	PrekeyID  string          `json:"prekey_id"`
	Profiles  []ProfileDigest `json:"profiles"`
	Untrusted extUntrusted    `json:"untrusted"`
}

// extUntrusted is the ext of a descriptor, null for none. It confers no authority
// (04#extensions).
type extUntrusted struct {
	Ext json.RawMessage `json:"ext"`
}

// ProfileDigest identifies a version of a profile.
type ProfileDigest struct {
	ID     string `json:"id"`
	Digest string `json:"digest"`
}

// Render writes the pin, the descriptor and the card.
func (r PeerResult) Render(p *Page) {
	p.Row("ace id", r.ACEID)
	p.Row("pin", r.Pin)
	r.Descriptor.Render(p)
	if r.FromFile {
		return
	}
	if r.Card == nil {
		p.Row("card", "none")
		return
	}
	r.Card.Render(p)
}

// Render writes the relays, the expiry and the profiles.
func (d DescriptorResult) Render(p *Page) {
	p.Row("relays", strings.Join(d.Relays, " "))
	p.Row(p.Label("descriptor until", "listed there until"), p.Time(d.ExpiresAt))
	p.Row("profiles", ProfileNames(d.Profiles))
	TextExt(p, d.Untrusted.Ext)
}

// NewPeerResult converts the result of a lookup.
func NewPeerResult(p *core.Peer) PeerResult {
	r := PeerResult{ACEID: p.ACEID, Pin: p.PinOutcome, Descriptor: DescribeDescriptor(p.Descriptor)}
	if st := p.Descriptor.State(); st != nil {
		seq := st.Seq()
		r.KELSeq = &seq
	}
	if p.Card != nil {
		card := DescribeCard(p.Card)
		r.Card = &card
	}
	return r
}

// DescribeDescriptor converts a descriptor, without the permits that it carries for contacts.
func DescribeDescriptor(d *descriptor.PublishedAgent) DescriptorResult {
	profiles, ext := sealedpermit.Without(d)
	r := DescriptorResult{IssuedAt: d.IssuedAt, ExpiresAt: d.ExpiresAt, Relays: d.Relays, PrekeyID: d.PrekeyID, Profiles: DescribeProfiles(profiles)}
	r.Untrusted.Ext = RawExt(ext)
	return r
}
