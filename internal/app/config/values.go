package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
)

// OriginDefault is the origin of a key that no file sets.
const OriginDefault = "default"

// Value is the effective value of one key.
type Value struct {
	Key    tomlfile.Key
	Value  any    // nil if the key is unset and has no default
	Origin string // OriginDefault or "file PATH:LINE"
	Flag   string // the global flag that overrides the key, or ""
}

// Values merges the valid keys of the files and returns every key's value, in the
// order of the fields of Config.
func Values(paths ...string) []Value {
	var c Config
	set := map[string]Value{}
	for _, path := range paths {
		newLayer(tomlfile.Load(path)).mergeInto(&c, set)
	}
	return tableValues(nil, reflect.TypeFor[Config](), set)
}

func tableValues(table tomlfile.Key, t reflect.Type, set map[string]Value) (values []Value) {
	if t.Kind() == reflect.Map {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if table.Contains(set[name].Key) {
				values = append(values, set[name])
			}
		}
		return values
	}
	for _, field := range tomlfile.Fields(t) {
		key := table.Child(field.Name)
		if tomlfile.IsTable(field.Type) {
			values = append(values, tableValues(key, field.Type, set)...)
			continue
		}
		v, ok := set[key.String()]
		if !ok {
			v = Value{Key: key, Value: defaultOf(field), Origin: OriginDefault}
		}
		v.Flag = field.Tag.Get("flag")
		values = append(values, v)
	}
	return values
}

func defaultOf(field reflect.StructField) any {
	text, ok := field.Tag.Lookup("default")
	if !ok {
		return nil
	}
	value, err := tomlfile.ParseValue(field.Type, text)
	if err != nil {
		panic(fmt.Sprintf("ace: internal error: default of %s: %v", field.Name, err))
	}
	return value
}

// plain converts a field to scalars, slices and maps, for TOML and JSON output.
func plain(v reflect.Value) any {
	v = reflect.Indirect(v)
	if text, ok := v.Interface().(fmt.Stringer); ok {
		return text.String()
	}
	switch v.Kind() {
	case reflect.Int64:
		return v.Int()
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = plain(v.Index(i))
		}
		return list
	case reflect.Struct:
		table := map[string]any{}
		for _, field := range tomlfile.Fields(v.Type()) {
			if value := v.FieldByIndex(field.Index); !value.IsZero() {
				table[field.Name] = plain(value)
			}
		}
		return table
	}
	return v.Interface()
}

// TypeOf returns the Go type of a key, or a usage error for an unknown key.
func TypeOf(key tomlfile.Key) (reflect.Type, error) {
	t, err := tomlfile.TypeAt(reflect.TypeFor[Config](), key)
	if err != nil {
		return nil, newProblem(&tomlfile.Error{Key: key, Err: err}).refusal()
	}
	return t, nil
}

// ParseValue converts command-line arguments to a value for key. Several
// arguments are the elements of a list.
func ParseValue(key tomlfile.Key, args ...string) (any, error) {
	t, err := TypeOf(key)
	switch {
	case err != nil:
		return nil, err
	case len(args) != 1 && t.Kind() == reflect.Slice:
		return args, nil
	case len(args) != 1:
		return nil, apperr.SetHint(apperr.Usagef("%s takes one value", key), "put a value with spaces in quotes")
	}
	value, err := tomlfile.ParseValue(t, args[0])
	if q, ok := quantityOf(t); ok {
		value, err = parseQuantity(q, args[0], value)
	}
	if err != nil {
		return nil, newProblem(&tomlfile.Error{Key: key, Err: err}).refusal()
	}
	return value, nil
}
