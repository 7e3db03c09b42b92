package rekey

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/keystore"
)

const outdatedExportHint = "the keys have changed since this export; export them again, or run ace identity recover with the recovery key"

// Import brings an identity from another program. The caller calls [Import.Check],
// [Import.Save] and, if the relay was checked, [Import.Publish].
type Import struct {
	Export     *keystore.Export
	Settings   config.Settings // the caller chooses the relay; Check adds what is published there
	RelayCheck string          // as [Restore.RelayCheck]
	// MissingProfiles are the published third-party profiles, whose manifests ace lacks.
	MissingProfiles []string
	// WasOpen reports that the published card is open. The imported identity is closed.
	WasOpen bool

	lastCard int64 // issuedAt of the published card, or 0
}

// Check compares the log with the relay's, and adopts the published card and descriptor.
// Unlike a restore it needs an answer, because publishing would replace those documents.
func (i *Import) Check(ctx context.Context, a *app.App, offline bool) error {
	s, log := &i.Settings, i.Export.Log
	i.RelayCheck = CheckNone
	if s.Relay == "" {
		return nil
	}
	i.RelayCheck = checkOffline
	if offline {
		return nil
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	urls := a.URLPolicy(&app.Identity{Settings: *s})
	found, err := a.CompareLog(ctx, s.Relay, log, urls, a.Now())
	if errors.Is(err, fault.KELConflict) {
		return apperr.SetHint(err, outdatedExportHint)
	}
	var own core.OwnRecord
	if err == nil {
		own, err = a.LookupOwn(ctx, s.Relay, log.ACEID(), urls, a.Now())
	}
	if err != nil {
		return apperr.DefaultHint(err, "nothing was imported; try again, or pass --offline and set the card and handle yourself")
	}
	i.RelayCheck = string(found)
	i.adoptCard(own.Card)
	i.adoptDescriptor(own.Descriptor)
	return nil
}

// adoptCard copies the card except for its contact setting, because the export's own log vouches for it.
func (i *Import) adoptCard(card *descriptor.CardBundle) {
	if card == nil {
		return
	}
	s := &i.Settings
	s.Contact, i.WasOpen = contactSetting("", card)
	s.Listed, s.Pay, i.lastCard = card.Listed, card.Pay, card.IssuedAt
	s.Description, s.Image, s.Tags = card.Card.Description, card.Card.Image, card.Card.Tags
	for _, e := range card.ERC8004 {
		s.ERC8004 = append(s.ERC8004, config.RegistryEntry{Registry: e.AgentRegistry, ID: e.AgentID})
	}
	if card.Home == s.Relay {
		s.Handle = card.Handle
	}
}

func (i *Import) adoptDescriptor(d *descriptor.PublishedAgent) {
	if d == nil {
		return
	}
	s := &i.Settings
	if slices.Contains(d.Relays, s.Relay) {
		s.MoreRelays = slices.DeleteFunc(slices.Clone(d.Relays), func(relay string) bool { return relay == s.Relay })
	}
	s.Profiles, i.MissingProfiles = chosenProfiles(d)
	commerce, _ := d.Ext.Get(profile.CommerceID)
	methods, _ := commerce.Get("settlement")
	for _, m := range methods.Items() {
		s.Settlement = append(s.Settlement, view.SettlementText(m))
	}
	delegation, _ := d.Ext.Get(profile.DelegationID)
	credentials, _ := delegation.Get("credentials")
	for _, c := range credentials.Items() {
		s.Credentials = append(s.Credentials, string(c.Canonical()))
	}
}

// Save creates the identity's folder. It ignores n.Settings.
func (i *Import) Save(ctx context.Context, a *app.App, n app.NewIdentity) (*app.Identity, error) {
	n.Settings = i.Settings
	id, err := a.CreateImported(ctx, n, i.Export)
	if err != nil {
		return nil, err
	}
	a.Note(id, core.Note{Event: audit.KeyImported, KELSeq: i.Export.Log.Seq()})
	if i.RelayCheck == CheckNone { // there is no other log to compare with
		err = id.Store.ConfirmRestored()
	}
	return id, err
}

// Checked reports whether the relay has answered.
func (i *Import) Checked() bool { return i.RelayCheck != CheckNone && i.RelayCheck != checkOffline }

// Publish registers the identity with a new prekey, because the export has none. The relay
// checks the registration against its log even if it serves no document (07#registration).
func (i *Import) Publish(ctx context.Context, s *app.Session) (core.Published, error) {
	p, err := s.Publish(ctx, core.PublishOptions{Force: true, After: i.lastCard})
	if err != nil {
		return p, err
	}
	return p, s.Identity().Store.ConfirmRestored()
}
