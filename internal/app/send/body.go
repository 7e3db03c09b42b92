package send

import (
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// TextBody returns the body of a text message. It rejects empty or invalid text.
func TextBody(text string) (wire.Value, error) {
	if text == "" {
		return wire.Value{}, apperr.Usagef("the text is empty")
	}
	if err := userinput.CheckUTF8(text); err != nil {
		return wire.Value{}, app.AsUsage(fault.Wrapf(fault.InvalidArgument, err, "the text is not valid UTF-8"))
	}
	return profile.TextBody(text), nil
}

// ParseBody parses JSON that the user wrote. Errors name source and the line.
func ParseBody(source string, data []byte) (wire.Value, error) {
	v, err := userinput.JSON(source, data, wire.MaxJSONDepth)
	if err != nil {
		return v, apperr.Usagef("%v", err)
	}
	return v, nil
}

// SetMember sets a member of an object, which may be nested. full is the member's
// dotted path, and name is the part of it relative to object. Without a schema,
// values are strings.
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
		return object, apperr.Usagef("%s: %s is not an object", full, first)
	case !set:
		held = wire.NewObject()
	}
	held, err := SetMember(held, member, full, rest, text)
	return object.With(first, held), err
}

func unknownMember(schema *profile.Schema, full, name string) error {
	err := apperr.Usagef("%s: unknown member %q", full, name)
	if near := config.Nearest(name, schema.Properties()); near != "" {
		return apperr.SetHint(err, "did you mean %s?", near)
	}
	return apperr.SetHint(err, "valid members: %s", strings.Join(schema.Properties(), ", "))
}

// valueOf converts text to the type that schema requires. Objects and arrays are
// written as JSON.
func valueOf(schema *profile.Schema, name, text string) (wire.Value, error) {
	if err := userinput.CheckUTF8(text); err != nil {
		return wire.Value{}, app.AsUsage(fault.Wrapf(fault.InvalidArgument, err, "%s is not valid UTF-8", name))
	}
	if schema == nil || schema.Kind() == wire.String {
		return wire.NewString(text), nil
	}
	switch schema.Kind() {
	case wire.Number:
		n, err := strconv.ParseInt(userinput.Trim(text), 10, 64)
		if n > wire.MaxInt || n < -wire.MaxInt { // ParseInt returns the nearest int64 after an overflow
			tooLarge := apperr.Usagef("%s must be an integer from %d to %d", name, int64(-wire.MaxInt), int64(wire.MaxInt))
			return wire.Value{}, apperr.SetHint(tooLarge, "a larger number needs a member of the type string")
		}
		if err != nil {
			return wire.Value{}, apperr.Usagef("%s must be an integer, not %q", name, text)
		}
		return wire.NewInt(n), nil
	case wire.Bool:
		b, err := userinput.Bool(name, text)
		return wire.NewBool(b), app.AsUsage(err)
	}
	return ParseBody(name, []byte(text))
}
