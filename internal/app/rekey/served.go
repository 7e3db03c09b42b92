package rekey

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
)

func (c *Change) omit(what, command string) {
	c.Plan.NotTakenOver = append(c.Plan.NotTakenOver, Omitted{what, c.ace(command)})
}

// importSettings derives the settings of a recovered identity from its published card
// and descriptor, with safe defaults for the rest. A thief of the signing key may have
// written both documents (06#security-considerations).
func (c *Change) importSettings(from *Recovery) {
	c.Identity.Settings = config.Settings{
		Relay: from.relay, Dev: app.OnLoopback(from.relay), FollowDev: from.givenRelay() == app.RelayDev,
		Contact: descriptor.ContactClosed, Profiles: []string{profile.TextID},
	}
	c.importCard(from.own.Card)
	c.importDescriptor(from.own.Descriptor)
	c.omit("rules that accept contact requests automatically", "card set --accept PROFILE")
	c.omit("contacts and their permits", "contact invite PEER -o FILE")
	c.omit("rooms of others (ask each owner for a new link)", "join LINK")
	c.Plan.NotTakenOver = append(c.Plan.NotTakenOver, Omitted{"rooms that you own (a member runs this command)", "ace room create NAME --members-of OLD"})
	c.omit("blocked peers", "contact block PEER")
}

func (c *Change) importCard(card *descriptor.CardBundle) {
	if card == nil {
		c.omit("handle and card (no relay served a card)", "card set OPTIONS")
		return
	}
	s := &c.Identity.Settings
	var withheld bool
	if s.Contact, withheld = contactSetting("", card); withheld {
		c.omit("contact requests from strangers, because the card may have been open only for a link or a reconnection", ReopenCommand)
	}
	s.Listed = card.Listed
	s.Description, s.Image, s.Tags = card.Card.Description, card.Card.Image, card.Card.Tags
	if card.Home == s.Relay {
		s.Handle = card.Handle
	} else if card.Handle != "" {
		c.omit("the handle at another relay", "card set --handle NAME")
	}
	if len(card.Pay) > 0 {
		c.omit("payment accounts, which a thief may have changed", "card set --pay ACCOUNT")
	}
	if len(card.ERC8004) > 0 {
		c.omit("registry entries, which a thief may have changed", "card set --erc8004 REGISTRY=ID")
	}
}

func (c *Change) importDescriptor(d *descriptor.PublishedAgent) {
	if d == nil {
		c.omit("profiles other than text (no relay knows them)", "profile install PROFILE")
		c.omit("settlement methods, if any", "card set --settlement METHOD")
		c.omit("published credentials, if any", "delegation publish FILE")
		return
	}
	s := &c.Identity.Settings
	if len(d.Relays) > 1 {
		c.omit("other relays, which a thief may have changed", "identity relay add URL")
	}
	var thirdParty []string
	s.Profiles, thirdParty = chosenProfiles(d)
	for _, id := range thirdParty {
		c.omit("the third-party profile "+id, "profile install FILE")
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
		c.omit("accepted stablecoins, which a thief may have changed", "card set --settlement "+strings.Join(all, ","))
	}
	if _, ok := d.Ext.Get(profile.DelegationID); ok {
		c.omit("published credentials, which a thief may have changed", "delegation publish FILE")
	}
}

// chosenProfiles returns the profiles of a descriptor that its owner has enabled.
func chosenProfiles(d *descriptor.PublishedAgent) (builtIn, thirdParty []string) {
	builtIn = []string{}
	profiles, _ := sealedpermit.Without(d)
	for _, p := range profiles {
		switch _, ok := config.Official().Profile(p.ID); {
		case p.ID == profile.CoreID, view.IsAutomaticProfile(p.ID):
		case ok:
			builtIn = append(builtIn, p.ID)
		default:
			thirdParty = append(thirdParty, p.ID)
		}
	}
	return builtIn, thirdParty
}
