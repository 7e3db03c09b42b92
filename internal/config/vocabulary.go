package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// Vocabulary is the profiles that commands know by name.
type Vocabulary []*profile.Manifest

// Official returns those of the specification, core first.
func Official() Vocabulary { return profile.Official() }

// Vocabulary adds the profiles of third parties that the owner has installed for
// the identity.
func (s Settings) Vocabulary() (Vocabulary, error) {
	known := Official()
	for _, id := range slices.Sorted(maps.Keys(s.Manifests)) {
		m, err := profile.ParseManifest([]byte(s.Manifests[id]))
		if err != nil {
			return nil, fault.Wrapf(fault.StorageFailed, err, "%s: manifest %.80q", SettingsFile, id)
		}
		known = append(known, m)
	}
	return known, nil
}

// Enabled returns the profiles that the identity announces.
func (s Settings) Enabled() ([]*profile.Manifest, error) {
	known, err := s.Vocabulary()
	if err != nil {
		return nil, err
	}
	return known.Named(s.Profiles)
}

// Profile finds a profile by its ID, or an official one by the short name in it:
// text for ace:text:1.
func (v Vocabulary) Profile(name string) (*profile.Manifest, bool) {
	for _, m := range v {
		if m.ID == name || m.ID == "ace:"+name+":1" {
			return m, true
		}
	}
	return nil, false
}

// IDs returns the IDs of the profiles that can be enabled.
func (v Vocabulary) IDs() (ids []string) {
	for _, m := range v {
		if m.ID != profile.CoreID {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Named returns the named profiles, each once. Core is always enabled and cannot
// be named.
func (v Vocabulary) Named(names []string) ([]*profile.Manifest, error) {
	var found []*profile.Manifest
	for _, name := range names {
		m, ok := v.Profile(name)
		if !ok || m.ID == profile.CoreID {
			return nil, apperr.Hintf(apperr.Usagef("the profile %q cannot be enabled", name), "text, delegation and commerce can, and those that ace profile install has installed")
		}
		if !slices.Contains(found, m) {
			found = append(found, m)
		}
	}
	return found, nil
}

// MessageType finds a message type by its name, or one of an official profile by
// the short name in it: rfq for ace:commerce:rfq:1. The types of core are sent by
// the protocol alone.
func (v Vocabulary) MessageType(name string) (*profile.Message, bool) {
	for _, m := range v {
		if m.ID == profile.CoreID {
			continue
		}
		for _, msg := range m.Messages {
			if msg.Type == name || ShortType(msg.Type) == name {
				return msg, true
			}
		}
	}
	return nil, false
}

// TypeNames returns the names by which MessageType finds something, the short ones
// first.
func (v Vocabulary) TypeNames() (names []string) {
	var full []string
	for _, m := range v {
		if m.ID == profile.CoreID {
			continue
		}
		for _, msg := range m.Messages {
			if short := ShortType(msg.Type); short != msg.Type {
				names = append(names, short)
			}
			full = append(full, msg.Type)
		}
	}
	return append(names, full...)
}

// ShortType is the short name of a type of an official profile, and the type
// itself of any other.
func ShortType(messageType string) string {
	if parts := strings.Split(messageType, ":"); len(parts) > 2 && parts[0] == "ace" {
		return parts[len(parts)-2]
	}
	return messageType
}

// IsCommerce reports whether a type is one of those that belong to a thread.
func IsCommerce(messageType string) bool {
	msg, ok := Official().MessageType(messageType)
	return ok && msg.Profile == profile.CommerceID
}

// ProfileText is the profile of plain messages and the type of its only one.
const ProfileText = "ace:text:1"
