package identitycmd

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

// omittedSetting is something that a recovery on a new machine does not restore, with
// the command that sets it again. The command contains no value from the relay, because
// a thief may have chosen it.
type omittedSetting struct {
	What    string `json:"what"`
	Command string `json:"command"`
}

func (r *renewal) omit(what, command string) {
	r.plan.NotTakenOver = append(r.plan.NotTakenOver, omittedSetting{what, r.ace(command)})
}

// importSettings derives the settings of a recovered identity from its published card
// and descriptor, with safe defaults for the rest. A thief of the signing key may have
// written both documents (06#security-considerations).
func (r *renewal) importSettings(from *recovery) {
	r.id.Settings = config.Settings{
		Relay: from.relay, Dev: app.OnLoopback(from.relay), FollowDev: from.fromRelay == app.RelayDev || from.fromRelay == "" && from.Options.Relay == app.RelayDev,
		Contact: descriptor.ContactClosed, Profiles: []string{profile.TextID},
	}
	r.importCard(from.own.Card)
	r.importDescriptor(from.own.Descriptor)
	r.omit("rules that accept contact requests automatically", "card set --accept PROFILE")
	r.omit("contacts and their permits", "connect PEER")
	r.omit("blocked peers", "contact block PEER")
}

func (r *renewal) importCard(c *descriptor.CardBundle) {
	if c == nil {
		r.omit("handle and card (no relay served a card)", "card set OPTIONS")
		return
	}
	s := &r.id.Settings
	s.Contact, s.Listed = c.Contact, c.Listed
	s.Description, s.Image, s.Tags = c.Card.Description, c.Card.Image, c.Card.Tags
	if c.Home == s.Relay {
		s.Handle = c.Handle
	} else if c.Handle != "" {
		r.omit("the handle at another relay", "card set --handle NAME")
	}
	if len(c.Pay) > 0 {
		r.omit("payment accounts, which a thief may have changed", "card set --pay ACCOUNT")
	}
	if len(c.ERC8004) > 0 {
		r.omit("registry entries, which a thief may have changed", "card set --erc8004 REGISTRY=ID")
	}
}

func (r *renewal) importDescriptor(d *descriptor.PublishedAgent) {
	if d == nil {
		r.omit("profiles other than text (no relay served a descriptor)", "profile install PROFILE")
		r.omit("settlement methods, if any", "card set --settlement METHOD")
		r.omit("published credentials, if any", "delegation publish FILE")
		return
	}
	s := &r.id.Settings
	s.Profiles = []string{}
	for _, p := range d.Profiles {
		if _, ok := config.Official().Profile(p.ID); !ok {
			r.omit("the third-party profile "+p.ID, "profile install FILE")
		} else if p.ID != profile.CoreID {
			s.Profiles = append(s.Profiles, p.ID)
		}
	}
	// Only methods without an asset are safe to import: an asset may be a token that the
	// thief created (commerce#descriptor-extension).
	commerce, _ := d.Ext.Get(profile.CommerceID)
	methods, _ := commerce.Get("settlement")
	for _, m := range methods.Items() {
		if _, named := m.Get("asset"); !named {
			s.Settlement = append(s.Settlement, view.SettlementText(m))
		}
	}
	if len(s.Settlement) < len(methods.Items()) {
		all := append(slices.Clone(s.Settlement), "stablecoin:ASSET")
		r.omit("accepted stablecoins, which a thief may have changed", "card set --settlement "+strings.Join(all, ","))
	}
	if _, ok := d.Ext.Get(profile.DelegationID); ok {
		r.omit("published credentials, which a thief may have changed", "delegation publish FILE")
	}
}
