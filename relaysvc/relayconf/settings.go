// Package relayconf merges a relay's TOML file, environment variables and flags
// into [Settings].
//
// One table in keys.go defines each setting's key, flag, description and field.
// The variable name is derived from the key. Parsing, printing and the reference
// in docs/relay all use that table.
//
// Call [Load], which reports every [Problem] at once, and then [Loaded.Config].
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package relayconf

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/relaysvc"
)

// Settings is a relay's configuration.
type Settings struct {
	PublicURL       string
	Listen          string
	Data            string
	TrustedProxies  []netip.Prefix
	TLSCert, TLSKey string
	OpsListen       string
	AdminSocket     string
	LogLevel        slog.Level
	LogFormat       string
	LogMetadata     bool
	Limits          relaysvc.Limits
	Timeouts        relaysvc.Timeouts
	WakeGateways    []string
	ReservedHandles []string
	Database        relaysvc.Database
	DatabaseURLFile string
	ACME            relaysvc.ACME
	SelfSigned      string // HOST[:PORT], or ""
	Registration    string
	Uploads         relaysvc.Uploads
	UploadMode      string // on or off; Load derives Uploads.Off from it
}

// The values of log.format.
const (
	FormatText = "text"
	FormatJSON = "json"
)

// The values of registration.
const (
	RegistrationOpen   = "open"
	RegistrationClosed = "closed"
)

// The values of uploads.mode.
const (
	uploadsOn  = "on"
	uploadsOff = "off"
)

// DefaultListen is the default listen address of a production relay.
const DefaultListen = "127.0.0.1:8420"

// Source says where the configuration comes from. The order of precedence is
// flags, environment, file, defaults.
type Source struct {
	// File is the path of the TOML file, "" for none. A missing one is a
	// problem.
	File string
	// Env returns a variable of the environment and whether it is set. An
	// empty one counts as not set.
	Env func(string) (string, bool)
	// Environ is the whole environment as NAME=VALUE lines, used to detect unknown
	// variables. It may be nil.
	Environ []string
	// Flags are the options given on the command line: their text by key.
	Flags map[string]string
	// Development allows what only a development relay may do: no public URL,
	// or one with http and a loopback host.
	Development bool
	// Listen and Data are the defaults of these two keys.
	Listen, Data string
}

// Origin is where a value comes from.
type Origin string

// The origins. Those of a file and of a variable are followed by its name.
const (
	FromDefault Origin = "default"
	FromFile    Origin = "file"
	FromEnv     Origin = "env"
	FromFlag    Origin = "flag"
)

// Loaded is a configuration with the origin of each value.
type Loaded struct {
	Settings
	file    string            // that was read, "" for none
	origins map[string]Origin // by key; FromDefault where there is none
	places  map[string]string // where a key was set last, as Problem.Where
	strays  []Problem
}

// Place returns where the value of a key was set, as Problem.Where.
func (l *Loaded) Place(key string) string { return l.places[key] }

// Origin returns where the value of a key comes from.
func (l *Loaded) Origin(key string) Origin {
	if o, ok := l.origins[key]; ok {
		return o
	}
	return FromDefault
}

// Config returns the configuration of the relay itself. The listeners, the log
// and the clock are for the caller to add.
func (s *Settings) Config() relaysvc.Config {
	return relaysvc.Config{
		PublicURL:       s.PublicURL,
		DBPath:          filepath.Join(s.Data, "relay.db"),
		Database:        s.Database,
		TrustedProxies:  s.TrustedProxies,
		TLSCert:         s.TLSCert,
		TLSKey:          s.TLSKey,
		ACME:            s.ACME,
		SelfSigned:      s.SelfSigned != "",
		Closed:          s.Registration == RegistrationClosed,
		WakeGateways:    s.WakeGateways,
		ReservedHandles: s.ReservedHandles,
		Limits:          s.Limits,
		Uploads:         s.Uploads,
		Timeouts:        s.Timeouts,
		LogMetadata:     s.LogMetadata,
	}
}

// Config is like [Settings.Config]. It also reopens a private relay, but only if
// registration was set to open and is not just the default.
func (l *Loaded) Config() relaysvc.Config {
	c := l.Settings.Config()
	c.Reopen = !c.Closed && l.Origin("registration") != FromDefault
	return c
}

const envPrefix = "ACE_RELAY_"

// EnvName returns the variable of a key: ACE_RELAY_LIMITS_QUEUE_BYTES for
// limits.queue_bytes.
func EnvName(key string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}
