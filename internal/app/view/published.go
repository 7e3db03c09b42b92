package view

// PublishedResult says what a publication changed.
type PublishedResult struct {
	ACEID               string  `json:"ace_id"`
	Relay               string  `json:"relay"`
	Registered          *string `json:"registered"` // null when no registration was needed
	Descriptor          bool    `json:"descriptor"`
	Card                bool    `json:"card"`
	DescriptorExpiresAt int64   `json:"descriptor_expires_at"`
	Handle              *string `json:"handle"`
}

// Nothing reports whether all stood already.
func (r PublishedResult) Nothing() bool { return r.Registered == nil && !r.Descriptor && !r.Card }

func (r PublishedResult) Render(p *Page) {
	if r.Relay == "" {
		p.Line("there is no relay; mesh neighbours get your public keys over their links")
		return
	}
	if r.Registered != nil && p.TTY {
		p.Line("registered at %s", r.Relay)
	} else if r.Registered != nil {
		p.Line("registered at %s (%s)", r.Relay, *r.Registered)
	}
	if r.Descriptor {
		p.Line("published your public keys, which ace renews whenever you use it")
	}
	if r.Card {
		p.Line("published %s", p.Label("the card", "your public profile"))
	}
	if r.Nothing() {
		p.Line("%s at %s", p.Label("nothing to publish", "your entry is up to date"), r.Relay)
	}
	if r.Handle != nil {
		p.Line("reachable as %s", *r.Handle)
	}
}
