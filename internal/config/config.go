package config

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/span"
	"github.com/ace-toolkit/ace/internal/spelling"
)

// Config is the configuration file. What a file does not say stays as a less
// specific file, or the program, has it.
type Config struct {
	// DefaultIdentity is the identity to act as without --as.
	DefaultIdentity string `toml:"default_identity"`
	// Relay is the home relay of new identities.
	Relay string `toml:"relay"`
	// Timeout is the default of --timeout, as in "30s".
	Timeout duration `toml:"timeout"`
	// Time is the default of --time.
	Time string `toml:"time"`
	// Color is the default of --color.
	Color string `toml:"color"`
	// UTC shows times in UTC.
	UTC bool `toml:"utc"`
	// Passphrase says where the passphrase comes from.
	Passphrase PassphraseSource `toml:"passphrase"`
	// Accept is what contact requests are accepted by themselves: profile ID
	// to profile digest. It is local and never set by anybody else.
	Accept map[string]acceptRule `toml:"accept"`
	// Audit bounds the audit log.
	Audit auditConfig `toml:"audit"`
	// Inbox says how long received messages are kept.
	Inbox inboxConfig `toml:"inbox"`
	// Policy is what identities may send and let in.
	Policy policyConfig `toml:"policy"`
	// Identities are settings for one identity each, by local name.
	Identities map[string]identityConfig `toml:"identities"`
}

// auditConfig says how much of the audit log is kept, 0 being the usual.
type auditConfig struct {
	Age  duration `toml:"age"`
	Rows int64    `toml:"rows"`
}

// inboxConfig says for how long after it came a message that is marked as read is
// kept, 0 being for good.
type inboxConfig struct {
	Keep duration `toml:"keep"`
}

type identityConfig struct {
	// Relay is the home relay in place of the one given to ace init.
	Relay string `toml:"relay"`
	// Passphrase says where this identity's passphrase comes from.
	Passphrase PassphraseSource `toml:"passphrase"`
	// Policy is this identity's, in place of what it says of the one for all.
	Policy policyConfig `toml:"policy"`
}

// duration is a time.Duration written as text.
type duration struct{ time.Duration }

// UnmarshalText reads "45s" or "7d".
func (d *duration) UnmarshalText(text []byte) (err error) {
	d.Duration, err = span.Parse(string(text))
	return err
}

// ConfigLimit bounds a configuration file in bytes.
const ConfigLimit = 1 << 20

// Read takes over what one more file says. An unknown key is an error.
func (c *Config) Read(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return &apperr.StatusError{Status: apperr.ExitUsage, Code: "", Err: fault.Wrap(fault.InvalidArgument, err)}
	}
	if !info.Mode().IsRegular() || info.Size() > ConfigLimit {
		return apperr.Usagef("%s is no configuration file: not a regular file of at most %d bytes", path, ConfigLimit)
	}
	var file Config
	meta, err := toml.DecodeFile(path, &file)
	if err != nil {
		return apperr.Usagef("%s: %v", path, err)
	}
	if err := checkKeyCase(path, meta.Keys()); err != nil {
		return err
	}
	if err := file.check(path); err != nil {
		return err
	}
	if err := file.checkPolicies(path, meta.IsDefined); err != nil {
		return err
	}
	c.override(file, meta.IsDefined)
	unknown := meta.Undecoded()
	if len(unknown) == 0 {
		return nil
	}
	err = apperr.Usagef("%s: unknown key %q", path, unknown[0])
	if near := Nearest(unknown[0][len(unknown[0])-1], keysBeside(unknown[0])); near != "" {
		return apperr.Hintf(err, "did you mean %q?", near)
	}
	return err
}

// checkKeyCase refuses a key that is one of ours but for its case. The decoder takes
// it for ours, and of [policy] and [Policy] keeps either.
func checkKeyCase(path string, keys []toml.Key) error {
	known := configKeys()
	for _, key := range keys {
		for i, word := range key {
			if i == 1 && (key[0] == "identities" || key[0] == "accept") {
				continue // a name of the owner's choice
			}
			at := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, word) })
			if at >= 0 && known[at] != word {
				return apperr.Hintf(apperr.Usagef("%s: unknown key %q", path, key[:i+1]), "did you mean %q?", known[at])
			}
		}
	}
	return nil
}

// override takes over what a more specific file says, key by key. A source of a
// passphrase is one thing: half of it fits no other half.
func (c *Config) override(file Config, says func(key ...string) bool) {
	if says("default_identity") {
		c.DefaultIdentity = file.DefaultIdentity
	}
	if says("relay") {
		c.Relay = file.Relay
	}
	if says("timeout") {
		c.Timeout = file.Timeout
	}
	if says("time") {
		c.Time = file.Time
	}
	if says("color") {
		c.Color = file.Color
	}
	if says("utc") {
		c.UTC = file.UTC
	}
	if file.Passphrase.Source != "" {
		c.Passphrase = file.Passphrase
	}
	if says("audit", "age") {
		c.Audit.Age = file.Audit.Age
	}
	if says("audit", "rows") {
		c.Audit.Rows = file.Audit.Rows
	}
	if says("inbox", "keep") {
		c.Inbox.Keep = file.Inbox.Keep
	}
	for profile, rule := range file.Accept {
		if c.Accept == nil {
			c.Accept = map[string]acceptRule{}
		}
		c.Accept[profile] = rule
	}
	c.Policy = c.Policy.override(file.Policy)
	for name, identity := range file.Identities {
		if c.Identities == nil {
			c.Identities = map[string]identityConfig{}
		}
		c.Identities[name] = c.Identities[name].override(identity)
	}
}

func (i identityConfig) override(file identityConfig) identityConfig {
	if file.Relay != "" {
		i.Relay = file.Relay
	}
	if file.Passphrase.Source != "" {
		i.Passphrase = file.Passphrase
	}
	i.Policy = i.Policy.override(file.Policy)
	return i
}

// check refuses what no use of the configuration would take.
func (c *Config) check(path string) error {
	sources := []PassphraseSource{c.Passphrase}
	for _, identity := range c.Identities {
		sources = append(sources, identity.Passphrase)
	}
	for _, s := range sources {
		if err := s.check(); err != nil {
			return apperr.Usagef("%s: %v", path, err)
		}
	}
	if err := c.checkAccept(path); err != nil {
		return err
	}
	if c.Timeout.Duration < 0 {
		return apperr.Usagef("%s: timeout is negative", path)
	}
	if c.Audit.Age.Duration < 0 || c.Audit.Rows < 0 {
		return apperr.Usagef("%s: audit: age and rows are not negative", path)
	}
	if keep := c.Inbox.Keep.Duration; keep != 0 && keep < MinInboxAge {
		return apperr.Usagef("%s: inbox: keep is at least %dd, or 0 for good", path, core.MinInboxAge/86400)
	}
	return nil
}

// configKeys returns the names that keys of the file can have.
func configKeys() []string {
	return []string{"default_identity", "relay", "timeout", "time", "color", "utc", "passphrase", "accept", "audit", "age", "rows", "inbox", "keep", "identities", "source", "file", "command", "digest",
		"policy", "approval_ttl", "rules", "direction", "type", "peer", "do"}
}

// Nearest returns the candidate that was most likely meant by word, "" when none
// is near.
func Nearest(word string, candidates []string) string { return spelling.Nearest(word, candidates, 2) }

// MinInboxAge is the least that --older-than and inbox.keep may be.
const MinInboxAge = time.Duration(core.MinInboxAge) * time.Second
