package profile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/wire"
)

// ParseSchema validates a schema node as 08#schema-dialect defines it. The error has
// no code. It has one line for each fault, which names the place and the correction.
func ParseSchema(v wire.Value) (*Schema, error) {
	var parser schemaParser
	schema := parser.parse(v, "schema", 0)
	if err := parser.err(); err != nil {
		return nil, err
	}
	return schema, nil
}

// schemaParser continues after a fault, so that an author sees all faults in one run.
type schemaParser struct {
	faults []error
}

func (p *schemaParser) fail(path, format string, args ...any) {
	p.faults = append(p.faults, fmt.Errorf("%s: %s", path, fmt.Sprintf(format, args...)))
}

func (p *schemaParser) err() error { return errors.Join(p.faults...) }

// parse reads the node at the given number of edges below the root. The result is
// never nil, but it is incomplete if the node has a fault.
func (p *schemaParser) parse(node wire.Value, path string, edges int) *Schema {
	s := &Schema{value: node, max: noBound, minimum: -wire.MaxInt, maximum: wire.MaxInt}
	if edges > maxSchemaEdges {
		p.fail(path, "nested more than %d levels deep; move it nearer to the top", maxSchemaEdges)
		return s
	}
	if node.Kind() != wire.Object {
		p.fail(path, `is %s, not an object; write one schema, such as {"type": "string"}`, node.Kind())
		return s
	}

	earlierFaults := len(p.faults)
	typeName := p.readType(node, path)
	switch typeName {
	case "object":
		s.kind = wire.Object
		p.readProperties(s, path, edges)
		p.readRequired(s, path)
		p.readOpen(s, path)
	case "array":
		s.kind = wire.Array
		s.max = p.readBound(node, path, "maxItems", 0, noBound)
		if items, ok := p.require(node, path, "items", `{"type": "string"}, or the schema of your elements`); ok {
			s.items = p.parse(items, path+".items", edges+1)
		}
	case "string":
		s.kind = wire.String
		s.max = p.readBound(node, path, "maxLength", 0, noBound)
	case "integer":
		s.kind = wire.Number
		s.minimum = p.readBound(node, path, "minimum", -wire.MaxInt, -wire.MaxInt)
		s.maximum = p.readBound(node, path, "maximum", -wire.MaxInt, wire.MaxInt)
		if s.minimum > s.maximum {
			p.fail(path, "minimum is greater than maximum")
		}
	case "boolean":
		s.kind = wire.Bool
	case "null":
		s.kind = wire.Null
	}

	if len(p.faults) == earlierFaults { // only a complete schema can match the enum's members
		p.readEnum(s, path)
	}
	p.checkKeywords(node, path, typeName)
	return s
}

// readType returns the name of the node's type. After a fault, it returns the type that
// the author probably means, so that the rest of the node is checked too, or else "".
func (p *schemaParser) readType(node wire.Value, path string) string {
	names := []string{"object", "array", "string", "integer", "boolean", "null"}
	value, present := node.Get("type")
	name, _ := value.AsString()
	path += ".type"

	switch {
	case slices.Contains(names, name):
		return name
	case name == "number":
		p.fail(path, `"number" is not supported; write "integer" and count in a small unit such as cents, or "string" for a decimal`)
		return "integer"
	case value.Kind() == wire.Array:
		p.fail(path, `a list of types is not supported; name one type, and leave an optional member out of "required"`)
	case !present:
		p.fail(path, `missing; add "type" with %s`, listWords(names, "or"))
	default:
		p.fail(path, "must be %s, not %.40q", listWords(names, "or"), valueText(value))
	}

	for _, member := range node.Members() {
		if owner := typeOfKeyword(member.Key); owner != "" {
			return owner
		}
	}
	return ""
}

// require returns a keyword that the node must have. example is the value to suggest.
func (p *schemaParser) require(node wire.Value, path, keyword, example string) (wire.Value, bool) {
	value, ok := node.Get(keyword)
	if !ok {
		p.fail(path+"."+keyword, "missing; add %q: %s", keyword, example)
	}
	return value, ok
}

// readBound reads an optional bound, an integer in [low, 2^53-1].
func (p *schemaParser) readBound(node wire.Value, path, keyword string, low, absent int64) int64 {
	value, ok := node.Get(keyword)
	if !ok {
		return absent
	}

	n, ok := value.AsSignedInt()
	if !ok || n < low {
		p.fail(path+"."+keyword, "must be an integer from %d to 2^53-1", low)
		return absent
	}
	return n
}

func (p *schemaParser) readProperties(s *Schema, path string, edges int) {
	properties, ok := p.require(s.value, path, "properties", "{}")
	if !ok {
		return
	}

	path += ".properties"
	if properties.Kind() != wire.Object {
		p.fail(path, "is %s, not an object; map each member's name to its schema", properties.Kind())
	}
	if n := len(properties.Members()); n > maxProperties {
		p.fail(path, "%d names, more than %d; group some of them in a nested object", n, maxProperties)
	}

	for _, member := range properties.Members() {
		schema := p.parse(member.Value, path+step(member.Key), edges+1)
		s.properties = append(s.properties, property{name: member.Key, schema: schema})
	}
}

func (p *schemaParser) readRequired(s *Schema, path string) {
	required, ok := p.require(s.value, path, "required", "[], and list the members that every message must have")
	if !ok {
		return
	}

	path += ".required"
	if required.Kind() != wire.Array {
		p.fail(path, "is %s, not an array; list the names of the required members", required.Kind())
	}

	for i, item := range required.Items() {
		name, isString := item.AsString()
		listed := s.property(name)
		switch {
		case !isString:
			p.fail(path, "element %d is not a string; write a member's name", i)
		case listed == nil:
			p.fail(path, "%.40q is not in properties; add it there", name)
		case listed.required:
			p.fail(path, "%.40q is a duplicate; list it once", name)
		default:
			listed.required = true
		}
	}
}

func (p *schemaParser) readOpen(s *Schema, path string) {
	const choices = "false, or true to allow any other members"
	value, ok := p.require(s.value, path, "additionalProperties", choices)
	if !ok {
		return
	}

	s.open, ok = value.AsBool()
	if !ok {
		p.fail(path+".additionalProperties", "is %s, not a boolean; write %s", value.Kind(), choices)
	}
}

// readEnum reads the optional enum, whose members match the node without it.
// 08 does not ask that they differ.
func (p *schemaParser) readEnum(s *Schema, path string) {
	enum, ok := s.value.Get("enum")
	if !ok {
		return
	}

	path += ".enum"
	members := enum.Items()
	if len(members) == 0 || len(members) > maxEnum {
		p.fail(path, "must be an array of 1 to %d values", maxEnum)
		return
	}

	for i, member := range members {
		for _, mismatch := range s.matchType(member) {
			p.fail(path, "element %d%s: %s", i, mismatch.Path, mismatch.Rule)
		}
	}
	s.enum = members
}

// checkKeywords reports the members that a node of the given type may not have.
func (p *schemaParser) checkKeywords(node wire.Value, path, typeName string) {
	for _, member := range node.Members() {
		keyword := member.Key
		switch owner := typeOfKeyword(keyword); {
		case keyword == "type", keyword == "enum":
		case owner == "":
			p.fail(path, "unknown member %.40q; %s", keyword, replacementFor(keyword))
		case owner != typeName:
			p.fail(path, "unknown member %q; remove it, because only the type %s has it", keyword, owner)
		}
	}
}

// typeOfKeyword returns the one type that has a keyword of the dialect, or "".
func typeOfKeyword(keyword string) string {
	switch keyword {
	case "properties", "required", "additionalProperties":
		return "object"
	case "items", "maxItems":
		return "array"
	case "maxLength":
		return "string"
	case "minimum", "maximum":
		return "integer"
	}
	return ""
}

// replacementFor says what to write in place of a keyword of JSON Schema that the dialect lacks.
func replacementFor(keyword string) string {
	switch keyword {
	case "title", "description", "examples", "example", "$comment", "deprecated":
		return "remove it, and keep the text in your documentation"
	case "pattern", "format":
		return `write "enum" or "maxLength", and check the rest in your program`
	case "minLength", "minItems", "uniqueItems", "contains", "multipleOf", "minProperties", "maxProperties",
		"dependentRequired", "not", "if", "then", "else":
		return "remove it, and check this in your program"
	case "default":
		return "remove it, and let your program supply the value"
	case "const":
		return `write "enum" with that one value`
	case "exclusiveMinimum":
		return `write "minimum" with the lowest allowed integer`
	case "exclusiveMaximum":
		return `write "maximum" with the highest allowed integer`
	case "$ref", "$defs", "definitions", "allOf":
		return "write the whole schema in each place that uses it"
	case "oneOf", "anyOf":
		return "define an optional member, or a message type, for each alternative"
	case "nullable":
		return `remove it, and leave the member out of "required"`
	case "patternProperties", "propertyNames":
		return `write "additionalProperties": true, and check the names in your program`
	}
	return "remove it"
}
