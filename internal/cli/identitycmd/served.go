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

// leftOut is something that a recovery on a bare machine does not take over, and
// the command that sets it again. The command has no value that the relay served:
// it would be pasted, whoever wrote it.
type leftOut struct {
	What    string `json:"what"`
	Command string `json:"command"`
}

func (r *renewal) leave(what, command string) {
	r.plan.NotTakenOver = append(r.plan.NotTakenOver, leftOut{what, r.ace(command)})
}

// takeOver makes the settings of a new folder: what the identity's own card and
// descriptor say where the relay serves them, and otherwise the careful ones.
// Whoever stole the signing key may have written both (06#security-considerations).
func (r *renewal) takeOver(from *recovery) {
	r.id.Settings = config.Settings{
		Relay: from.relay, Dev: app.OnLoopback(from.relay), FollowDev: from.fromRelay == app.RelayDev || from.fromRelay == "" && from.Options.Relay == app.RelayDev,
		Contact: descriptor.ContactClosed, Profiles: []string{profile.TextID},
	}
	r.takeCard(from.own.Card)
	r.takeDescriptor(from.own.Descriptor)
	r.leave("which requests are accepted by themselves, if any were", "card set --accept PROFILE")
	r.leave("contacts and their permits", "connect PEER")
	r.leave("the list of blocked peers", "contact block PEER")
}

func (r *renewal) takeCard(c *descriptor.CardBundle) {
	if c == nil {
		r.leave("handle, description and the rest: no relay has shown a card", "card set OPTIONS")
		return
	}
	s := &r.id.Settings
	s.Contact, s.Listed = c.Contact, c.Listed
	s.Description, s.Image, s.Tags = c.Card.Description, c.Card.Image, c.Card.Tags
	if c.Home == s.Relay {
		s.Handle = c.Handle
	} else if c.Handle != "" {
		r.leave("the handle at another relay", "card set --handle NAME")
	}
	if len(c.Pay) > 0 {
		r.leave("accounts to be paid at, which a thief may have written", "card set --pay ACCOUNT")
	}
	if len(c.ERC8004) > 0 {
		r.leave("registry entries, which a thief may have written", "card set --erc8004 REGISTRY=ID")
	}
}

func (r *renewal) takeDescriptor(d *descriptor.PublishedAgent) {
	if d == nil {
		r.leave("profiles other than text: no relay has shown a descriptor", "profile install PROFILE")
		r.leave("settlement methods, if there were any", "card set --settlement METHOD")
		r.leave("credentials, if any were shown", "delegation publish FILE")
		return
	}
	s := &r.id.Settings
	s.Profiles = []string{}
	for _, p := range d.Profiles {
		if _, ok := config.Official().Profile(p.ID); !ok {
			r.leave("the profile "+p.ID+", whose manifest no relay has", "profile install FILE")
		} else if p.ID != profile.CoreID {
			s.Profiles = append(s.Profiles, p.ID)
		}
	}
	// A method without an asset names nothing. An asset may be a token of the thief's
	// own making (commerce#descriptor-extension).
	commerce, _ := d.Ext.Get(profile.CommerceID)
	methods, _ := commerce.Get("settlement")
	for _, m := range methods.Items() {
		if _, named := m.Get("asset"); !named {
			s.Settlement = append(s.Settlement, view.SettlementText(m))
		}
	}
	if len(s.Settlement) < len(methods.Items()) {
		all := append(slices.Clone(s.Settlement), "stablecoin:ASSET")
		r.leave("stablecoins to be paid in, which a thief may have written", "card set --settlement "+strings.Join(all, ","))
	}
	if _, ok := d.Ext.Get(profile.DelegationID); ok {
		r.leave("credentials, which a thief may have put there", "delegation publish FILE")
	}
}
