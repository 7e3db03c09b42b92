package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// RegistryEntry is one claim to an entry in an agent registry.
type RegistryEntry struct {
	Registry string `toml:"registry"`
	ID       string `toml:"id"`
}

// CardRecord returns the card record that the settings describe.
func (s Settings) CardRecord() descriptor.CardRecord {
	r := descriptor.CardRecord{
		Handle: s.Handle, Contact: s.Contact, Listed: s.Listed, Pay: s.Pay,
		Card: descriptor.Card{Description: s.Description, Image: s.Image, Tags: s.Tags},
	}
	for _, e := range s.ERC8004 {
		r.ERC8004 = append(r.ERC8004, descriptor.ERC8004{AgentRegistry: e.Registry, AgentID: e.ID})
	}
	return r
}

// Ext returns the descriptor's ext member, or null if it would be empty. A
// value whose profile is not enabled is left out: verifiers would reject it
// (04#extensions).
func (s Settings) Ext() (wire.Value, error) {
	var members []wire.Member
	if len(s.Settlement) > 0 && slices.Contains(s.Profiles, profile.CommerceID) {
		members = append(members, wire.M(profile.CommerceID, wire.NewObject(wire.M("settlement", settlementValue(s.Settlement)))))
	}
	if len(s.Credentials) > 0 && slices.Contains(s.Profiles, profile.DelegationID) {
		list := make([]wire.Value, len(s.Credentials))
		for i, text := range s.Credentials {
			v, err := wire.Parse([]byte(text), wire.MaxJSONDepth)
			if err != nil {
				return wire.Value{}, fmt.Errorf("%s: credentials: %w", SettingsFile, err)
			}
			list[i] = v
		}
		members = append(members, wire.M(profile.DelegationID, wire.NewObject(wire.M("credentials", wire.NewArray(list...)))))
	}
	for id, text := range s.ThirdPartyExt {
		v, err := wire.Parse([]byte(text), wire.MaxJSONDepth)
		if err != nil {
			return wire.Value{}, fmt.Errorf("%s: ext of %s: %w", SettingsFile, id, err)
		}
		if slices.Contains(s.Profiles, id) && !IsReservedProfile(id) {
			members = append(members, wire.M(id, v))
		}
	}
	if len(members) == 0 {
		return wire.Value{}, nil
	}
	return wire.NewObject(members...), nil
}

// IsReservedProfile reports whether a profile ID belongs to the specification.
func IsReservedProfile(id string) bool { return strings.HasPrefix(id, "ace:") }

// SetThirdPartyExt replaces the ext values of third-party profiles. An empty object
// removes them all. After an error, the settings must not be used.
func (s *Settings) SetThirdPartyExt(ext wire.Value) error {
	const form = `write one object for each profile, such as {"example:note:1": {"colour": "blue"}}`
	if ext.Kind() != wire.Object {
		return apperr.SetHint(apperr.Usagef("--ext must be a JSON object"), form)
	}
	s.ThirdPartyExt = nil
	for _, m := range ext.Members() {
		switch {
		case IsReservedProfile(m.Key):
			return apperr.SetHint(apperr.Usagef("--ext cannot set %.80q, which is not a third-party profile", m.Key),
				"for commerce use ace card set --settlement, and for delegation ace delegation publish")
		case !slices.Contains(s.Profiles, m.Key):
			return apperr.SetHint(apperr.Usagef("the keys of --ext must be enabled profiles, and %.80q is not one", m.Key),
				"see ace profile list, or enable the profile with ace profile install FILE")
		case m.Value.Kind() != wire.Object:
			return apperr.SetHint(apperr.Usagef("the value of %.80q in --ext must be a JSON object", m.Key), form)
		case s.ThirdPartyExt == nil:
			s.ThirdPartyExt = map[string]string{}
		}
		s.ThirdPartyExt[m.Key] = string(m.Value.Canonical())
	}
	all, err := s.Ext()
	if size := len(all.Canonical()); err == nil && size > wire.MaxExtBytes {
		return apperr.SetHint(apperr.Usagef("the descriptor's ext would have %d bytes, and the limit is %d", size, wire.MaxExtBytes),
			"shorten the values, or publish a link to them")
	}
	return err
}

// settlementValue writes settlement methods as commerce#descriptor-extension has
// them. A method without an asset is left to the verifier to judge.
func settlementValue(methods []string) wire.Value {
	list := make([]wire.Value, len(methods))
	for i, text := range methods {
		method, asset, ok := strings.Cut(text, ":")
		members := []wire.Member{wire.M("method", wire.NewString(method))}
		if ok {
			members = append(members, wire.M("asset", wire.NewString(asset)))
		}
		list[i] = wire.NewObject(members...)
	}
	return wire.NewArray(list...)
}
