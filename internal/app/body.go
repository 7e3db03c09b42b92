package app

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
)

func TextBody(text string) (wire.Value, error) {
	if text == "" {
		return wire.Value{}, apperr.Usagef("the text is empty")
	}
	if strings.ToValidUTF8(text, "") != text {
		return wire.Value{}, apperr.Usagef("the text is not valid UTF-8")
	}
	return profile.TextBody(text), nil
}

func ParseBody(option string, data []byte) (wire.Value, error) {
	v, err := wire.Parse(data, wire.MaxJSONDepth)
	if err != nil {
		return v, apperr.Usagef("%s: %v", option, err)
	}
	return v, nil
}

// SetMember sets one member of an object, or of an object inside it. name is
// what is left of full. Inside an object that takes any member, where schema is
// nil, values are text.
func SetMember(object wire.Value, schema *profile.Schema, full, name, text string) (wire.Value, error) {
	first, rest, nested := strings.Cut(name, ".")
	var member *profile.Schema
	if schema != nil {
		var listed bool
		if member, listed = schema.Property(first); !listed && !schema.Open() {
			return object, unknownMember(schema, full, first)
		}
	}
	held, set := object.Get(first)
	if !nested {
		if set {
			return object, apperr.Usagef("%s is set twice", full)
		}
		v, err := valueOf(member, full, text)
		return object.With(first, v), err
	}
	switch {
	case member != nil && member.Kind() != wire.Object, set && held.Kind() != wire.Object:
		return object, apperr.Usagef("%s: %s is no object", full, first)
	case !set:
		held = wire.NewObject()
	}
	held, err := SetMember(held, member, full, rest, text)
	return object.With(first, held), err
}

func unknownMember(schema *profile.Schema, full, name string) error {
	err := apperr.Usagef("%s: the message has no member %q there", full, name)
	if near := config.Nearest(name, schema.Properties()); near != "" {
		return apperr.Hintf(err, "did you mean %s?", near)
	}
	return apperr.Hintf(err, "there are %s", strings.Join(schema.Properties(), ", "))
}

// valueOf reads text as the schema of a member says: an object or an array is
// JSON.
func valueOf(schema *profile.Schema, name, text string) (wire.Value, error) {
	if !utf8.ValidString(text) {
		return wire.Value{}, apperr.Usagef("%s is not valid UTF-8", name)
	}
	if schema == nil || schema.Kind() == wire.String {
		return wire.NewString(text), nil
	}
	switch schema.Kind() {
	case wire.Number:
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n > wire.MaxInt || n < -wire.MaxInt {
			return wire.Value{}, apperr.Usagef("%s is an integer, not %q", name, text)
		}
		return wire.NewInt(n), nil
	case wire.Bool:
		if text != "true" && text != "false" {
			return wire.Value{}, apperr.Usagef("%s is true or false, not %q", name, text)
		}
		return wire.NewBool(text == "true"), nil
	}
	return ParseBody(name, []byte(text))
}
