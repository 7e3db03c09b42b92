package config

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// meshConfig is [mesh] as written: nil is a key that is left out. The fields have
// the names and meanings of [mesh.Config].
type meshConfig struct {
	Listen     []string `toml:"listen" default:"[]"`
	Peers      []string `toml:"peers" default:"[]"`
	Discover   *bool    `toml:"discover" default:"false"`
	Accept     *string  `toml:"accept" default:"any"`
	MaxLinks   *int     `toml:"max_links" default:"32"`
	AllowRelay *bool    `toml:"allow_relay" default:"true"`
	Fanout     *int     `toml:"fanout" default:"3"`
	MaxTTL     *int     `toml:"max_ttl" default:"8"`
	Battery    *string  `toml:"battery" default:"auto"`
	SoftFloor  *int     `toml:"soft_floor" default:"30"`
	HardFloor  *int     `toml:"hard_floor" default:"15"`
}

// custodyConfig is [custody] as written. The fields have the names and meanings of
// [custody.Config].
type custodyConfig struct {
	Enabled                *bool         `toml:"enabled" default:"false"`
	HoldMS                 *milliseconds `toml:"hold_ms" default:"21600000"`
	MaxEntriesPerDepositor *int64        `toml:"max_entries_per_depositor" default:"64"`
	MaxBytesPerDepositor   *byteCount    `toml:"max_bytes_per_depositor" default:"2097152"`
	MaxEntries             *int64        `toml:"max_entries" default:"512"`
	MaxBytes               *byteCount    `toml:"max_bytes" default:"16777216"`
	StrangerMaxEntries     *int64        `toml:"stranger_max_entries" default:"0"`
	StrangerMaxBytes       *byteCount    `toml:"stranger_max_bytes" default:"0"`
	OverflowPolicy         *string       `toml:"overflow_policy" default:"drop_oldest"`
	Deposit                *bool         `toml:"deposit" default:"true"`
}

// Mesh is the effective mesh and custody configuration of one identity.
type Mesh struct {
	Links   mesh.Config
	Custody custody.Config
}

// MeshOf returns an identity's mesh configuration. Its own keys override the shared
// ones, which override the defaults. The result may be invalid; see [Mesh.Check].
func (c *Config) MeshOf(identity string) Mesh {
	m := Mesh{mesh.DefaultConfig(), custody.DefaultConfig()}
	own := c.Identities[identity]
	overlay(&m.Links, c.Mesh, own.Mesh)
	overlay(&m.Custody, c.Custody, own.Custody)
	m.Links.Listen, m.Links.Peers = trimAll(m.Links.Listen), trimAll(m.Links.Peers)
	m.Links.Accept, m.Links.Battery = userinput.Word(m.Links.Accept), userinput.Trim(m.Links.Battery)
	if !strings.Contains(m.Links.Battery, ":") { // a path keeps its case
		m.Links.Battery = userinput.Word(m.Links.Battery)
	}
	m.Custody.OverflowPolicy = userinput.Code(m.Custody.OverflowPolicy)
	return m
}

// overlay copies the keys that each table sets to the fields of the same name in dst.
func overlay[Table any](dst any, tables ...Table) {
	for _, table := range tables {
		for field, value := range reflect.ValueOf(table).Fields() {
			if !value.IsNil() {
				target := reflect.ValueOf(dst).Elem().FieldByName(field.Name)
				target.Set(reflect.Indirect(value).Convert(target.Type()))
			}
		}
	}
}

func trimAll(typed []string) (trimmed []string) {
	for _, text := range typed {
		if text = userinput.Trim(text); !slices.Contains(trimmed, text) {
			trimmed = append(trimmed, text)
		}
	}
	return trimmed
}

// WithAddresses returns m with more addresses to listen at and to dial.
func (m Mesh) WithAddresses(listen, peers []string) Mesh {
	m.Links.Listen = trimAll(slices.Concat(m.Links.Listen, listen))
	m.Links.Peers = trimAll(slices.Concat(m.Links.Peers, peers))
	return m
}

// WithHome returns m with "~/" at the start of its paths replaced by a home folder.
// Shells do not expand it after "unix:".
func (m Mesh) WithHome(home string) Mesh {
	expand := strings.NewReplacer("unix:~/", "unix:"+home+"/", "file:~/", "file:"+home+"/").Replace
	m.Links.Battery = expand(m.Links.Battery)
	for _, list := range []*[]string{&m.Links.Listen, &m.Links.Peers} {
		var expanded []string
		for _, address := range *list {
			expanded = append(expanded, expand(address))
		}
		*list = expanded
	}
	return m
}

// On reports whether a listener runs the mesh. Custody alone turns it on, because
// only a running node removes expired packets.
func (m Mesh) On() bool {
	return len(m.Links.Listen)+len(m.Links.Peers) > 0 || m.Links.Discover || m.Custody.Enabled
}

const meshHint = "ace help config lists the keys of [mesh] and [custody]"

// Check returns one usage error that names every invalid key with its value and
// bound.
func (m Mesh) Check() error {
	var lines []string
	for _, v := range m.violations() {
		lines = append(lines, v.String())
	}
	if lines == nil {
		return nil
	}
	return apperr.SetHint(apperr.Usagef("%s", strings.Join(lines, "\n")), meshHint)
}

func (m Mesh) violations() []custody.Violation { return m.Links.Violations(m.Custody) }

// checkMesh reports the problems of the mesh and custody keys in one file. They are
// deferred, because a bound can depend on a key that another file sets, and because
// commands that do not use the mesh must keep working.
func (conf *Config) checkMesh(c checker) {
	report := func(table tomlfile.Key, v custody.Violation) {
		key := table.Child(strings.Split(v.Key, ".")...)
		hint := meshHint
		if strings.HasPrefix(v.Key, "custody.") {
			hint += "; ace custody config set changes several keys at once"
		}
		c.report(key, apperr.SetHint(errors.New(v.Text), "%s", hint)).deferred = true
	}
	shared := conf.MeshOf("").violations()
	for _, v := range shared {
		report(nil, v)
	}
	for _, name := range slices.Sorted(maps.Keys(conf.Identities)) {
		for _, v := range conf.MeshOf(name).violations() {
			if !slices.Contains(shared, v) {
				report(tomlfile.Key{"identities", name}, v)
			}
		}
	}
}

// HasOwnCustody reports whether an identity overrides any key of [custody].
func (c *Config) HasOwnCustody(identity string) bool {
	return c.Identities[identity].Custody != custodyConfig{}
}

// withMesh returns c with an identity's mesh and custody keys copied from another
// configuration.
func (c Config) withMesh(of Config, identity string) Config {
	c.Mesh, c.Custody = of.Mesh, of.Custody
	own := c.Identities[identity]
	own.Mesh, own.Custody = of.Identities[identity].Mesh, of.Identities[identity].Custody
	return c.withIdentity(identity, own)
}

// WithoutCustody returns c with custody disabled for an identity.
func (c Config) WithoutCustody(identity string) Config {
	own := c.Identities[identity]
	own.Custody.Enabled = new(false)
	return c.withIdentity(identity, own)
}

// withIdentity returns c with an identity's table replaced. It does not change the
// map that c shares with its copies.
func (c Config) withIdentity(identity string, own identityConfig) Config {
	if !reflect.DeepEqual(own, c.Identities[identity]) {
		others := c.Identities
		c.Identities = map[string]identityConfig{}
		maps.Copy(c.Identities, others)
		c.Identities[identity] = own
	}
	return c
}

// SetCustody writes keys of [custody], or of an identity's own table if identity is
// not "", and keeps all other text. The caller has checked the values.
func SetCustody(path, identity string, values map[string]any) error {
	table := tomlfile.Key{"custody"}
	if identity != "" {
		table = tomlfile.Key{"identities", identity, "custody"}
	}
	_, err := Update(path, func(data []byte) (_ []byte, err error) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if data, err = tomlfile.Set(path, data, table.Child(name), values[name]); err != nil {
				return nil, uneditable(err)
			}
		}
		return data, nil
	})
	return err
}
