package relayconf

import (
	"fmt"
	"reflect"
	"strings"
)

// Setting is the effective value of one key.
type Setting struct {
	Key    string
	Value  string // in TOML syntax
	Origin Origin
}

// Values returns the value of every key. A secret is replaced by a placeholder.
func (l *Loaded) Values() []Setting {
	var all []Setting
	for _, k := range Keys() {
		all = append(all, Setting{k.Name, k.format(&l.Settings), l.Origin(k.Name)})
	}
	return all
}

// TOML returns the whole configuration as a file that has the same effect, with
// the origin of each value. Secrets are left out.
func (l *Loaded) TOML() string {
	var b strings.Builder
	table := ""
	for _, v := range l.Values() {
		name := v.Key
		if t, last, ok := strings.Cut(v.Key, "."); ok {
			if t != table {
				table = t
				fmt.Fprintf(&b, "\n[%s]\n", t)
			}
			name = last
		}
		if v.Value == `""` || v.Key == "registration" && v.Origin == FromDefault {
			// An empty string would count as a value, and "open" would reopen a private relay.
			fmt.Fprintf(&b, "# %s is not set\n", name)
			continue
		}
		if k, _ := keyNamed(v.Key); k.Kind == KindSecret {
			fmt.Fprintf(&b, "# %s is set but not shown # %s\n", name, v.Origin)
			continue
		}
		fmt.Fprintf(&b, "%s = %s # %s\n", name, v.Value, v.Origin)
	}
	return b.String()
}

// Changes returns the keys that differ between two configurations: those that a
// running relay can apply, and those that need a restart.
func Changes(before, after *Loaded) (live, restart []string) {
	for _, k := range Keys() {
		was, is := k.at(&before.Settings), k.at(&after.Settings)
		switch {
		case reflect.DeepEqual(was, is):
		case k.Live:
			live = append(live, k.Name)
		default:
			restart = append(restart, k.Name)
		}
	}
	return live, restart
}

// placeholders replaces the value names of flag help with words for the
// reference page.
var placeholders = strings.NewReplacer("`DIR`", "folder", "`ADDRESS`", "address", "`PATH`", "path", "`FILE`", "file", "`MODE`", "mode", "`SIZE`", "size", "`LEVEL`", "level", "`FORMAT`", "format", "`", "")

// Reference returns a table of every setting, as Markdown.
func Reference() string {
	defaults, _ := Load(Source{
		Env:    func(string) (string, bool) { return "", false },
		Flags:  map[string]string{"public_url": "https://relay.example"},
		Listen: DefaultListen, Data: "<ace data folder>/relay",
	})
	defaults.PublicURL = ""
	var b strings.Builder
	b.WriteString("| key | variable | option | default | what it does |\n|---|---|---|---|---|\n")
	for _, k := range Keys() {
		option, value := "", k.format(&defaults.Settings)
		if k.Flag != "" {
			option = "`--" + k.Flag + "`"
		}
		if value == `""` {
			value = ""
		}
		if value != "" {
			value = "`" + value + "`"
		}
		doc := placeholders.Replace(k.Doc)
		if k.Live {
			doc += ". *Live*"
		}
		fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s | %s |\n", k.Name, EnvName(k.Name), option, value, doc)
	}
	return b.String()
}
