package view

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/dated"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
)

// DescribeProfiles lists the profiles that an identity's owner has chosen. It omits those that
// ace adds by itself, whose messages nobody sends by hand.
func DescribeProfiles(profiles []descriptor.Profile) []ProfileDigest {
	list := []ProfileDigest{}
	for _, p := range profiles {
		if !IsAutomaticProfile(p.ID) {
			list = append(list, ProfileDigest{p.ID, p.Digest})
		}
	}
	return list
}

// RawExt is an ext as JSON, null for none.
func RawExt(ext wire.Value) json.RawMessage { return ext.Canonical() }

// CardDiffed is a member that differs, null where it is missing.
type CardDiffed struct {
	Member    string          `json:"member"`
	Published json.RawMessage `json:"published"`
	Now       json.RawMessage `json:"now"`
}

func CompareDrafts(served, now core.Draft) ([]CardDiffed, error) {
	changes := []CardDiffed{}
	before, after := draftMembers(served), draftMembers(now)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		published, err := json.Marshal(before[name])
		if err != nil {
			return nil, err
		}
		wanted, err := json.Marshal(after[name])
		if err != nil {
			return nil, err
		}
		if !bytes.Equal(published, wanted) {
			changes = append(changes, CardDiffed{name, published, wanted})
		}
	}
	return changes, nil
}

// draftMembers returns the members of a draft by name, nil for what it does not
// have.
func draftMembers(d core.Draft) map[string]any {
	members := map[string]any{
		"card.home": nil, "card.handle": nil, "card.contact": nil, "card.listed": nil, "card.description": nil, "card.image": nil,
		"card.tags": nil, "card.pay": nil, "card.erc8004": nil, "descriptor.relays": nil, "descriptor.profiles": nil, "descriptor.ext": nil,
	}
	set := func(name, text string) {
		if text != "" {
			members[name] = text
		}
	}
	if c := d.Card; c != nil {
		claims := DescribeClaims(*c)
		members["card.listed"] = c.Listed
		set("card.home", c.Home)
		set("card.handle", c.Handle)
		set("card.contact", c.Contact)
		set("card.description", claims.Description)
		set("card.image", claims.Image)
		if len(claims.Tags) > 0 {
			members["card.tags"] = claims.Tags
		}
		if len(claims.Pay) > 0 {
			members["card.pay"] = claims.Pay
		}
		if len(claims.ERC8004) > 0 {
			members["card.erc8004"] = claims.ERC8004
		}
	}
	if d.Relays != nil {
		members["descriptor.relays"] = d.Relays
		members["descriptor.profiles"] = DescribeProfiles(d.Profiles)
		members["descriptor.ext"] = RawExt(d.Ext)
	}
	return members
}

// IsAutomaticProfile reports whether ace lists a profile in a descriptor without a setting for it.
func IsAutomaticProfile(id string) bool {
	return id == fileoffer.ID || id == room.ProfileID || id == room.SyncProfileID || id == dated.ID
}
