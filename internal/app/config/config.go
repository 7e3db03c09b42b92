package config

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/span"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Config is the merged content of the configuration files.
//
// The struct is also the schema. Decoding, merging and ace config follow its toml
// tags, so a new key or table needs only a field. A default tag states the value
// that applies when the key is unset, and a flag tag names the flag that overrides
// it; both are for display. A table validates itself in a method check(checker).
type Config struct {
	// DefaultIdentity is the identity to use without --as.
	DefaultIdentity string `toml:"default_identity" flag:"as"`
	// Relay is the home relay of new identities.
	Relay string `toml:"relay" flag:"relay"`
	// Timeout is the default of --timeout.
	Timeout duration `toml:"timeout" flag:"timeout" default:"30s"`
	// Time is the default of --time.
	Time string `toml:"time" flag:"time"`
	// Color is the default of --color.
	Color string `toml:"color" flag:"color" default:"auto"`
	// UTC shows times in UTC.
	UTC bool `toml:"utc" flag:"utc" default:"false"`
	// Passphrase says where the passphrase comes from.
	Passphrase PassphraseSource `toml:"passphrase"`
	// Network sets proxies and certificate authorities.
	Network networkConfig `toml:"network"`
	// Accept lists, by profile ID, the contact requests to accept automatically.
	Accept map[string]acceptRule `toml:"accept"`
	// Audit bounds the audit log.
	Audit auditConfig `toml:"audit"`
	// Inbox says how long received messages are kept.
	Inbox inboxConfig `toml:"inbox"`
	// Outbox says how long outgoing messages are retried and kept.
	Outbox outboxConfig `toml:"outbox"`
	// Files limits the files that peers can store here.
	Files filesConfig `toml:"files"`
	// Lists names groups of recipients for ace send.
	Lists map[string][]string `toml:"lists"`
	// Rooms says which posts wake agents and handlers.
	Rooms roomsConfig `toml:"rooms"`
	// TUI configures ace tui.
	TUI TUI `toml:"tui"`
	// Policy decides which messages identities may send and receive.
	Policy policyConfig `toml:"policy"`
	// Notify says how the owner is told of held messages.
	Notify notifyConfig `toml:"notify"`
	// Mesh configures direct links to neighbouring devices.
	Mesh meshConfig `toml:"mesh"`
	// Custody configures the storage of packets for neighbours.
	Custody custodyConfig `toml:"custody"`
	// Identities are settings for one identity each, by local name.
	Identities map[string]identityConfig `toml:"identities"`
}

func (conf *Config) check(c checker) {
	conf.DefaultIdentity = userinput.Trim(conf.DefaultIdentity)
	c.relay("relay", &conf.Relay)
	c.notNegative("timeout", int64(conf.Timeout.Duration))
	c.enum("time", &conf.Time, "rfc3339", "unix", "relative")
	c.enum("color", &conf.Color, "auto", "always", "never")
	conf.checkMesh(c)
}

// auditConfig limits the audit log. Zero selects the default.
type auditConfig struct {
	Age  duration `toml:"age" default:"90d"`
	Rows int64    `toml:"rows" default:"100000"`
}

func (a *auditConfig) check(c checker) {
	c.notNegative("age", int64(a.Age.Duration))
	c.notNegative("rows", a.Rows)
}

// MinInboxAge is the minimum of --older-than and inbox.keep.
const MinInboxAge = time.Duration(core.MinInboxAge) * time.Second

type inboxConfig struct {
	// Keep is how long a read message is kept after it arrived; 0 is forever.
	Keep duration `toml:"keep" default:"0s"`
}

func (i *inboxConfig) check(c checker) {
	if keep := i.Keep.Duration; keep != 0 && keep < MinInboxAge {
		c.fail("keep", fmt.Errorf("must be at least %s, or 0 to keep messages forever", span.String(MinInboxAge)))
	}
}

// minOutboxAge is the minimum of outbox.keep: a receipt may arrive for that long.
const minOutboxAge = wire.OfflineWindowSeconds * time.Second

type outboxConfig struct {
	// Keep is how long a message is kept after its outcome; 0 is forever. If it is
	// unset, inbox.keep applies.
	Keep *duration `toml:"keep"`
	// Expire is how long a text or file is retried. If it is unset, an identity that
	// reconnects uses reconnectLifetime, and the text of a post has MaxExpire.
	Expire *duration `toml:"expire" default:"7d"`
}

// MaxExpire is the maximum of outbox.expire and --expire.
const MaxExpire = core.MaxLifetime * time.Second

// reconnectLifetime is the default of outbox.expire with Settings.Reconnect, in seconds.
const reconnectLifetime = 30 * 86400

// lifetime returns the value for core.Config.Lifetime.
func (o outboxConfig) lifetime(own Settings) int64 {
	if o.Expire == nil && own.Reconnect {
		return reconnectLifetime
	}
	return o.expireSeconds()
}

// expireSeconds returns outbox.expire, or 0 if it is unset.
func (o outboxConfig) expireSeconds() int64 {
	if o.Expire == nil {
		return 0
	}
	return int64(o.Expire.Duration / time.Second)
}

func (o *outboxConfig) check(c checker) {
	if o.Expire != nil && (o.Expire.Duration < time.Second || o.Expire.Duration > MaxExpire) {
		c.fail("expire", fmt.Errorf("must be from 1s to %s", span.String(MaxExpire)))
	}
	if o.Keep != nil && o.Keep.Duration != 0 && o.Keep.Duration < minOutboxAge {
		c.fail("keep", fmt.Errorf("must be at least %s, or 0 to keep messages forever", span.String(minOutboxAge)))
	}
}

// seconds returns the value for core.Config.KeepSent.
func (o outboxConfig) seconds() int64 {
	if o.Keep == nil {
		return 0
	}
	return cmp.Or(int64(o.Keep.Duration/time.Second), core.KeepForever)
}

type identityConfig struct {
	// Relay replaces the home relay that was given to ace init.
	Relay string `toml:"relay"`
	// Passphrase says where this identity's passphrase comes from.
	Passphrase PassphraseSource `toml:"passphrase"`
	// Policy overrides the keys of the shared policy.
	Policy policyConfig `toml:"policy"`
	// Mesh and Custody override the keys of the shared tables.
	Mesh    meshConfig    `toml:"mesh"`
	Custody custodyConfig `toml:"custody"`
}

func (i *identityConfig) check(c checker) {
	c.relay("relay", &i.Relay)
	if i.Relay == "" {
		delete(c.table, "relay") // an empty value does not override an earlier file
	}
}

// duration is a time.Duration written as text.
type duration struct{ time.Duration }

// UnmarshalText reads "45s" or "7d".
func (d *duration) UnmarshalText(text []byte) (err error) {
	d.Duration, err = userinput.Duration("", string(text))
	return err
}

// String returns the form that UnmarshalText reads.
func (d duration) String() string { return span.String(d.Duration) }

// ConfigLimit is the size limit of a configuration file in bytes.
const ConfigLimit = tomlfile.MaxBytes

// Nearest returns the candidate that word most likely misspells, or "".
func Nearest(word string, candidates []string) string { return spelling.Nearest(word, candidates, 2) }
