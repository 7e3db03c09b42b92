package config

import (
	"maps"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Vocabulary is the profiles that commands know by name.
type Vocabulary []*profile.Manifest

// Official returns the built-in profiles: those of the specification, core first,
// and then the bundled ones.
// The manifests are shared and must not be changed.
func Official() Vocabulary { return slices.Clone(official()) }

var official = sync.OnceValue(func() Vocabulary {
	return append(profile.Official(), task.Manifest(), revoke.Manifest(), file.Manifest())
})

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

// Profile finds a profile by its ID or short name, such as text for ace:text:1.
func (v Vocabulary) Profile(name string) (*profile.Manifest, bool) {
	return findNamed(v, name, func(m *profile.Manifest) string { return m.ID })
}

// findNamed returns the first item whose ID the user's text names.
func findNamed[T any](items []*T, typed string, idOf func(*T) string) (*T, bool) {
	ids := make([]string, len(items))
	for i, item := range items {
		ids[i] = idOf(item)
	}
	id, err := userinput.TypeName("", typed, ids)
	if err != nil {
		return nil, false
	}
	return items[slices.Index(ids, id)], true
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
			return nil, apperr.SetHint(apperr.Usagef("the profile %q cannot be enabled", name), "choose text, delegation, commerce, task, revoke, file or a profile added with ace profile install")
		}
		if !slices.Contains(found, m) {
			found = append(found, m)
		}
	}
	return found, nil
}

// MessageType finds a message type by its full or short name, such as rfq for
// ace:commerce:rfq:1.
func (v Vocabulary) MessageType(name string) (*profile.Message, bool) {
	return findNamed(v.messages(), name, func(msg *profile.Message) string { return msg.Type })
}

// ProfileOfType finds the profile that defines a message type, by the type's full or short name.
func (v Vocabulary) ProfileOfType(name string) (*profile.Manifest, bool) {
	message, _ := v.MessageType(name)
	for _, m := range v {
		if slices.Contains(m.Messages, message) {
			return m, true
		}
	}
	return nil, false
}

// messages returns the types that users can send, which excludes those of core.
func (v Vocabulary) messages() (all []*profile.Message) {
	for _, m := range v {
		switch m.ID {
		case profile.CoreID:
		case file.ID: // its other types carry the parts
			all = append(all, m.Messages[0])
		default:
			all = append(all, m.Messages...)
		}
	}
	return all
}

func (v Vocabulary) messageTypes() (types []string) {
	for _, msg := range v.messages() {
		types = append(types, msg.Type)
	}
	return types
}

// TypeNames returns the names that MessageType accepts, the short ones first.
func (v Vocabulary) TypeNames() (names []string) {
	types := v.messageTypes()
	for _, full := range types {
		if short := userinput.ShortName(full); short != full {
			names = append(names, short)
		}
	}
	return append(names, types...)
}

// ShortType is [userinput.ShortName].
func ShortType(messageType string) string { return userinput.ShortName(messageType) }

// IsCommerce reports whether a type is one of those that belong to a thread.
func IsCommerce(messageType string) bool {
	msg, ok := Official().MessageType(messageType)
	return ok && msg.Profile == profile.CommerceID
}

// ProfileText is the profile of plain messages and the type of its only one.
const ProfileText = "ace:text:1"
