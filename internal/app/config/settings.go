package config

import (
	"bytes"
	"path/filepath"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// SettingsFile is the name of the settings file in an identity's folder.
const SettingsFile = "settings.toml"

// Settings holds an identity's own settings, stored in its folder.
type Settings struct {
	// Relay is the home relay, a canonical URL, "" for none yet.
	Relay string `toml:"relay"`
	// MoreRelays are up to three other relays, canonical URLs.
	MoreRelays []string `toml:"more_relays,omitempty"`
	// RelayKeys are the trusted keys of self-signed relays: canonical URL to fingerprint.
	RelayKeys map[string]string `toml:"relay_keys,omitempty"`
	// RegisteredWith is the digest of the identity's own registration code, if it had one.
	RegisteredWith string `toml:"registered_with,omitempty"`
	// Dev marks an identity made for development: it may use relays on
	// loopback and no others.
	Dev bool `toml:"dev,omitempty"`
	// FollowDev selects another development relay once Relay has stopped.
	FollowDev bool `toml:"follow_dev,omitempty"`
	// Contact is open or closed: whether strangers may ask for contact.
	Contact string `toml:"contact"`
	// Reconnect opens a closed card to contacts whose permits have lapsed.
	Reconnect bool `toml:"reconnect,omitempty"`
	// Listed shows the card in the relay's directory.
	Listed bool `toml:"listed,omitempty"`
	// Handle is the name at the relay, "" for none.
	Handle string `toml:"handle,omitempty"`
	// Description, Image and Tags are the card (04#card).
	Description string   `toml:"description,omitempty"`
	Image       string   `toml:"image,omitempty"`
	Tags        []string `toml:"tags,omitempty"`
	// Pay are the CAIP-10 accounts of the card record.
	Pay []string `toml:"pay,omitempty"`
	// ERC8004 are the entries in agent registries that the card record claims.
	ERC8004 []RegistryEntry `toml:"erc8004,omitempty"`
	// Settlement are the methods that the descriptor advertises: stripe-link, or
	// stablecoin: and an asset (commerce#descriptor-extension).
	Settlement []string `toml:"settlement,omitempty"`
	// Credentials are those that the descriptor shows, canonical JSON each
	// (delegation#descriptor-extension).
	Credentials []string `toml:"credentials,omitempty"`
	// Profiles are the IDs of the enabled profiles besides core.
	Profiles []string `toml:"profiles"`
	// Manifests are the profiles of third parties that are installed: ID to
	// manifest, as canonical JSON.
	Manifests map[string]string `toml:"manifests,omitempty"`
	// ThirdPartyExt are the descriptor's ext values of those profiles: ID to value, as
	// canonical JSON (04#extensions).
	ThirdPartyExt map[string]string `toml:"ext,omitempty"`
	// Accept are the profiles whose contact requests are accepted
	// automatically: profile ID to profile digest.
	Accept map[string]string `toml:"accept,omitempty"`
	// NextRoot is the path of the next root, if ace chose it.
	NextRoot string `toml:"next_root,omitempty"`
	// Echo is the ACE ID of the echo agent that has the petname echo.
	Echo string `toml:"echo,omitempty"`
}

// ReadSettings reads the settings in an identity's folder. Code: storage_failed.
func ReadSettings(dir string) (Settings, error) {
	path := filepath.Join(dir, SettingsFile)
	data, err := ownerfile.Read(path, ConfigLimit)
	if err != nil {
		return Settings{}, err
	}
	s, err := ParseSettings(path, data)
	return s, apperr.SetHint(fault.Wrap(fault.StorageFailed, err), "correct the file in an editor")
}

// ParseSettings decodes the content of a settings file. The error has no code.
func ParseSettings(name string, data []byte) (s Settings, err error) {
	file, err := tomlfile.Parse(name, data)
	if err != nil {
		return s, err
	}
	err = file.Decode(&s)
	s.Relay, s.Contact, s.Handle = userinput.Trim(s.Relay), userinput.Word(s.Contact), userinput.Word(s.Handle)
	s.Tags = userinput.Tags(s.Tags...)
	return s, err
}

// CheckHandleRelay fails if a handle is wanted at a relay that cannot issue one
// (04#card-record). Either argument may be empty.
func CheckHandleRelay(handle, relay string) error {
	if handle == "" || !wire.RelayHasPath(relay) {
		return nil
	}
	return apperr.Usagef("%s cannot issue handles, because its URL has a path", relay)
}

// HandleAddress returns a handle as others look it up at its relay: the bare
// handle while there is no relay, and "" without a handle.
func HandleAddress(handle, relay string) string {
	if handle == "" || relay == "" {
		return handle
	}
	_, host, _ := strings.Cut(relay, "://")
	return descriptor.HandleAddress{Name: handle, Host: host}.String()
}

// Write replaces the settings file without locking. Use ChangeSettings in package
// app if another process may be using the identity.
func (s Settings) Write(dir string) error {
	text, err := s.Encode()
	if err != nil {
		return err
	}
	return ownerfile.Write(filepath.Join(dir, SettingsFile), text)
}

// Encode returns the text of the file.
func (s Settings) Encode() ([]byte, error) {
	var b bytes.Buffer
	enc := toml.NewEncoder(&b)
	enc.Indent = ""
	err := enc.Encode(s)
	return b.Bytes(), fault.Wrap(fault.StorageFailed, err)
}
