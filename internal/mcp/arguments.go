package mcp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// parameter declares an argument. The declaration yields both the JSON Schema that
// clients get and the check of a value.
type parameter struct {
	name, about string
	details     []clause // the sentences after about
	kind        wire.Kind
	required    bool
	least, most int         // bounds of an integer; most also limits a string or a list
	choices     []string    // of a string; nil allows any
	items       []parameter // the members of the objects in a list
}

func text(name string, most int, about string) parameter {
	return parameter{name: name, about: about, kind: wire.String, most: most}
}

func choice(name, about string, choices ...string) parameter {
	return parameter{name: name, about: about, kind: wire.String, choices: choices}
}

func integer(name string, least, most int, about string) parameter {
	return parameter{name: name, about: about, kind: wire.Number, least: least, most: most}
}

func boolean(name, about string) parameter {
	return parameter{name: name, about: about, kind: wire.Bool}
}

func document(name, about string) parameter {
	return parameter{name: name, about: about, kind: wire.Object}
}

func required(p parameter) parameter {
	p.required = true
	return p
}

// see adds a sentence that refers to a tool.
func (p parameter) see(format string, tool toolRef) parameter {
	p.details = []clause{say(format, tool)}
	return p
}

func (p parameter) description() string { return addSentences(p.about, p.details) }

// invalid returns the error for a bad value. Its hint is the description.
func (p parameter) invalid(format string, args ...any) error {
	clauses := slices.Clone(p.details)
	if p.about != "" || len(clauses) == 0 {
		clauses = slices.Insert(clauses, 0, clause{text: p.about})
	}
	clauses[0].text = p.name + ": " + clauses[0].text

	parts := &hintParts{error: fault.New(fault.InvalidArgument, format, args...), clauses: clauses, separator: " "}
	return parts.hinted()
}

// schemaOf returns the JSON Schema of an object with the given members.
func schemaOf(parameters []parameter) object {
	properties, needed := object{}, []string{}
	for _, p := range parameters {
		properties[p.name] = p.schema()
		if p.required {
			needed = append(needed, p.name)
		}
	}
	return object{"type": "object", "properties": properties, "required": needed, "additionalProperties": false}
}

func (p parameter) schema() object {
	switch {
	case p.choices != nil:
		return object{"description": p.description(), "type": "string", "enum": p.choices}
	case p.kind == wire.String:
		return object{"description": p.description(), "type": "string", "maxLength": p.most}
	case p.kind == wire.Number:
		return object{"description": p.description(), "type": "integer", "minimum": p.least, "maximum": p.most}
	case p.kind == wire.Bool:
		return object{"description": p.description(), "type": "boolean"}
	case p.kind == wire.Array:
		return object{"description": p.description(), "type": "array", "maxItems": p.most, "items": schemaOf(p.items)}
	}
	return object{"description": p.description(), "type": "object"}
}

// accepts reports whether v is valid, and describes the valid values.
func (p parameter) accepts(v wire.Value) (ok bool, valid string) {
	s, isString := v.AsString()
	switch {
	case p.choices != nil:
		return slices.Contains(p.choices, s), "one of " + strings.Join(p.choices, ", ")
	case p.kind == wire.String:
		return isString && utf8.RuneCountInString(s) <= p.most, fmt.Sprintf("a string of at most %d characters", p.most)
	case p.kind == wire.Number:
		n, isInteger := v.AsInt()
		return isInteger && n >= int64(p.least) && n <= int64(p.most), fmt.Sprintf("an integer from %d to %d", p.least, p.most)
	case p.kind == wire.Bool:
		return v.Kind() == wire.Bool, "true or false"
	case p.kind == wire.Array:
		return v.Kind() == wire.Array && len(v.Items()) <= p.most, fmt.Sprintf("a list of at most %d objects", p.most)
	}
	return v.Kind() == wire.Object, "a JSON object"
}

// arguments is a checked JSON object.
type arguments struct{ wire.Value }

// clientArgument is an argument that Gemini CLI adds to every tool for its own
// scheduling, and passes on.
const clientArgument = "wait_for_previous"

// parseArguments parses and checks the arguments of a call. Code: invalid_argument.
func parseArguments(raw []byte, parameters []parameter) (arguments, error) {
	if len(raw) > MaxRequestBytes {
		return arguments{}, badArgument("split the content into several messages", "the arguments have %d bytes, and the limit is %d", len(raw), MaxRequestBytes)
	}
	if raw = bytes.TrimSpace(raw); len(raw) == 0 || string(raw) == "null" {
		raw = []byte("{}")
	}
	shape := userinput.ShapeOf(raw)
	if err := checkShape(shape); err != nil {
		return arguments{}, err
	}
	v, err := wire.Parse(raw, wire.MaxJSONDepth+1) // a document is one level down
	if err != nil {
		return arguments{}, badArgument("give one valid JSON object without duplicate members; a JSON encoder such as jq writes any text correctly",
			"the arguments are not valid: %v", userinput.JSONError("the JSON", raw, err))
	}
	if v.Kind() == wire.Object {
		v = v.Without(clientArgument)
	}
	if v, err = unquoteMembers(v, shape, parameters); err != nil {
		return arguments{}, err
	}
	return arguments{v}, checkObject("", v, parameters)
}

func checkShape(shape userinput.Shape) error {
	return apperr.SetHint(shape.Check("the JSON of the arguments"), "send large data as a file")
}

// unquoteMembers parses the members that are not strings but arrive as JSON text, as
// some clients send them. It leaves other text for the check to refuse. Their elements
// count together with those of v, which has the given shape.
func unquoteMembers(v wire.Value, shape userinput.Shape, parameters []parameter) (wire.Value, error) {
	for _, p := range parameters {
		if text := (arguments{v}).text(p.name); text != "" && p.kind != wire.String {
			quoted := []byte(strings.TrimSpace(text))
			shape.Elements += userinput.ShapeOf(quoted).Elements
			if err := checkShape(shape); err != nil {
				return v, err
			}
			if parsed, err := wire.Parse(quoted, wire.MaxJSONDepth); err == nil && parsed.Kind() == p.kind {
				v = v.With(p.name, parsed)
			}
		}
	}
	return v, nil
}

// checkObject checks the members of v. prefix locates v in errors.
func checkObject(prefix string, v wire.Value, parameters []parameter) error {
	var names []string
	for _, p := range parameters {
		names = append(names, p.name)
	}
	valid := "the valid members are " + strings.Join(names, ", ")
	if v.Kind() != wire.Object {
		return badArgument(valid, "arguments%s must be a JSON object", strings.TrimSuffix("."+prefix, "."))
	}
	for _, m := range v.Members() {
		if slices.Contains(names, m.Key) {
			continue
		}
		if near := config.Nearest(fmt.Sprintf("%.80s", m.Key), names); near != "" {
			valid = "did you mean " + near + "? " + valid
		}
		return badArgument(valid, "unknown argument %.80q", prefix+m.Key)
	}
	for _, p := range parameters {
		if err := p.check(prefix, arguments{v}); err != nil {
			return err
		}
	}
	return nil
}

func (p parameter) check(prefix string, in arguments) error {
	v := in.value(p.name)
	ok, valid := p.accepts(v)
	switch {
	case !in.has(p.name) && !p.required:
		return nil
	case !in.has(p.name):
		return p.invalid("%s%s is missing; it must be %s", prefix, p.name, valid)
	case !ok:
		return p.invalid("%s%s must be %s", prefix, p.name, valid)
	}
	for i, item := range v.Items() {
		if err := checkObject(fmt.Sprintf("%s[%d].", p.name, i), item, p.items); err != nil {
			return err
		}
	}
	return nil
}

func badArgument(hint, format string, args ...any) error {
	return apperr.SetHint(fault.New(fault.InvalidArgument, format, args...), "%s", hint)
}

func (a arguments) value(name string) wire.Value {
	v, _ := a.Get(name)
	return v
}

// has reports whether an argument is given. Models often write null or "" for an
// argument that they mean to omit.
func (a arguments) has(name string) bool {
	v := a.value(name)
	s, isString := v.AsString()
	return v.Kind() != wire.Null && (!isString || s != "")
}

func (a arguments) text(name string) string {
	s, _ := a.value(name).AsString()
	return s
}

func (a arguments) integer(name string, byDefault int) int {
	if n, ok := a.value(name).AsInt(); ok {
		return int(n)
	}
	return byDefault
}

func (a arguments) boolean(name string, byDefault bool) bool {
	if b, ok := a.value(name).AsBool(); ok {
		return b
	}
	return byDefault
}
