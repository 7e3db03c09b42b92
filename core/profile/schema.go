package profile

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
)

const (
	maxSchemaEdges = 8
	maxProperties  = 64
	maxEnum        = 64
	noBound        = -1
)

// Schema is a validated schema node (08#schema-dialect). It is immutable.
type Schema struct {
	value wire.Value
	kind  wire.Kind // Number stands for "integer"
	enum  []wire.Value

	properties []property // of an object, in the order of their names
	open       bool       // of an object: additionalProperties
	items      *Schema    // of an array
	max        int64      // maxItems or maxLength, or noBound

	minimum, maximum int64 // of an integer
}

type property struct {
	name     string
	required bool
	schema   *Schema
}

// Value returns the JSON of the schema.
func (s *Schema) Value() wire.Value { return s.value }

// property returns the listed property of that name, or nil.
func (s *Schema) property(name string) *property {
	i, ok := slices.BinarySearchFunc(s.properties, name, func(p property, name string) int {
		return strings.Compare(p.name, name)
	})
	if !ok {
		return nil
	}
	return &s.properties[i]
}
