package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/ace-toolkit/ace/internal/text/tomlfile"
)

// layer is one decoded and checked configuration file.
type layer struct {
	file     *tomlfile.File // nil if the file cannot be read or parsed
	values   Config
	problems []*Problem // unknown keys and wrong types first, since they can cause the others
}

// Files returns the configuration files in rising order of precedence. The file
// given with --config, extra, may be empty.
func Files(configDir, extra string) []string {
	files := []string{"/etc/ace/config.toml", filepath.Join(configDir, "ace", "config.toml")}
	if extra != "" {
		files = append(files, extra)
	}
	return files
}

// Read merges one more file into c, key by key, and returns the file's first
// problem. Valid keys are merged even then, so that ace doctor can use them.
func (c *Config) Read(path string) error {
	l := newLayer(tomlfile.Load(path))
	l.mergeInto(c, map[string]Value{})
	c.TUI.Problems = append(c.TUI.Problems, l.values.TUI.Problems...)
	for _, p := range l.problems {
		if !p.deferred {
			return p.usage()
		}
	}
	return nil
}

// Check returns the problems in the content of a configuration file.
func Check(name string, data []byte) []*Problem {
	return newLayer(tomlfile.Parse(name, data)).problems
}

func newLayer(file *tomlfile.File, err error) *layer {
	if err != nil {
		return &layer{problems: []*Problem{newProblem(err)}}
	}
	l := &layer{file: file}
	replaceMistypedNotifyURL(file.Tree)
	for _, err := range file.DecodeValid(&l.values) {
		l.problems = append(l.problems, newProblem(err))
	}
	if slices.ContainsFunc(l.problems, func(p *Problem) bool { return p.Key == nil }) {
		return &layer{problems: l.problems} // decoding stopped part-way
	}
	checker{l, nil, file.Tree}.walk(reflect.ValueOf(&l.values).Elem())
	return l
}

// mergeInto copies the keys that the file sets to c and records them in set.
func (l *layer) mergeInto(c *Config, set map[string]Value) {
	if l.file != nil {
		merger{l.file, set}.merge(nil, l.file.Tree, reflect.ValueOf(c).Elem(), reflect.ValueOf(l.values))
	}
}

type merger struct {
	file *tomlfile.File
	set  map[string]Value // by key
}

func (m merger) merge(key tomlfile.Key, written any, dst, src reflect.Value) {
	table, isTable := written.(map[string]any)
	if !isTable {
		dst.Set(src)
		m.set[key.String()] = Value{Key: key, Value: plain(src), Origin: fmt.Sprintf("file %s:%d", m.file.Name, m.file.Line(key))}
		return
	}
	switch target := dst.Addr().Interface().(type) {
	case *PassphraseSource: // replaced as a whole: keys of two sources do not combine
		if table["source"] == nil {
			return
		}
		*target = PassphraseSource{}
		for _, field := range tomlfile.Fields(dst.Type()) {
			delete(m.set, key.Child(field.Name).String())
		}
	case *policyConfig:
		if table["rules"] != nil {
			target.Origin = fmt.Sprintf("%s: %s", m.file.Name, key.Child("rules"))
		}
	}
	for name, inner := range table {
		update(dst, name, func(field reflect.Value) { m.merge(key.Child(name), inner, field, member(src, name)) })
	}
}

// member returns the value of a key in a struct or map. The result is the zero
// reflect.Value if there is none.
func member(table reflect.Value, name string) reflect.Value {
	if table.Kind() == reflect.Map {
		return table.MapIndex(reflect.ValueOf(name))
	}
	for _, field := range tomlfile.Fields(table.Type()) {
		if field.Name == name {
			return table.FieldByIndex(field.Index)
		}
	}
	return reflect.Value{}
}

// update calls change with the settable value of a key in a struct or map.
func update(table reflect.Value, name string, change func(reflect.Value)) {
	old := member(table, name)
	if table.Kind() != reflect.Map {
		change(old)
		return
	}
	value := reflect.New(table.Type().Elem()).Elem()
	if old.IsValid() {
		value.Set(old)
	}
	change(value)
	if table.IsNil() {
		table.Set(reflect.MakeMap(table.Type()))
	}
	table.SetMapIndex(reflect.ValueOf(name), value)
}
