package profile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/spelling"
)

// MatchError says why a value does not match a schema.
type MatchError struct {
	// Path locates the value, as in settlement.method or items[2]. It is empty
	// for the top-level value.
	Path string
	// Rule says what is wrong with that value.
	Rule string
	// Missing lists all required members that the object at Path lacks.
	Missing []string
	// More lists the further faults of the same top-level value, at most 19.
	More []*MatchError

	unknown string // the path step of a member that the object at Path may not have
}

// maxMismatches limits the faults that are collected from one untrusted value.
const maxMismatches = 20

// Error returns the path and the rule of each fault.
func (e *MatchError) Error() string {
	faults := []string{strings.TrimSpace(e.Path + " " + e.Rule)}
	for _, next := range e.More {
		faults = append(faults, next.Error())
	}
	return strings.Join(faults, "; ")
}

// Member returns the path of the first member that is missing, unknown or invalid.
// Unlike Rule, it quotes no value.
func (e *MatchError) Member() string {
	last := e.unknown
	if len(e.Missing) > 0 {
		last = step(e.Missing[0])
	}
	return strings.TrimPrefix(e.Path+last, ".")
}

// Match returns a *MatchError if v does not match the schema
// (08#schema-dialect). The error has no code.
func (s *Schema) Match(v wire.Value) error {
	faults := s.match(v)
	if len(faults) == 0 {
		return nil
	}

	for _, mismatch := range faults {
		mismatch.Path = strings.TrimPrefix(mismatch.Path, ".")
	}
	first := faults[0]
	first.More = faults[1:min(len(faults), maxMismatches)]
	return first
}

func broken(format string, args ...any) []*MatchError {
	return []*MatchError{{Rule: fmt.Sprintf(format, args...)}}
}

// below prepends a step to each path. Paths are built while returning, so a value
// that matches allocates none.
func below(step string, faults []*MatchError) []*MatchError {
	for _, mismatch := range faults {
		mismatch.Path = step + mismatch.Path
	}
	return faults
}

// maxShown limits the characters of an untrusted name or value in an error.
const maxShown = 40

// isPlainWord reports whether untrusted text can be shown without quotes.
func isPlainWord(s string) bool {
	return s != "" && len(s) <= maxShown && strings.Trim(wire.LowerASCII(s), "abcdefghijklmnopqrstuvwxyz0123456789_-") == ""
}

// step writes a member name as a step of a path.
func step(name string) string {
	if isPlainWord(name) {
		return "." + name
	}
	return fmt.Sprintf("[%.*q]", maxShown, name)
}

// listWords lists names or values, quoting those that are not plain words.
func listWords(words []string, conjunction string) string {
	shown := slices.Clone(words)
	for i, word := range words {
		if !isPlainWord(word) {
			shown[i] = fmt.Sprintf("%.*q", maxShown, word)
		}
	}
	return spelling.List(shown, conjunction)
}

// expected describes the matching values by the enum, or else by the type.
func (s *Schema) expected() string {
	if s.enum == nil {
		return s.typeName()
	}

	var allowed []string
	for _, member := range s.enum {
		allowed = append(allowed, valueText(member))
	}
	return listWords(allowed, "or")
}

func valueText(v wire.Value) string {
	if text, ok := v.AsString(); ok {
		return text
	}
	return string(v.Canonical())
}

func (s *Schema) unknownMember(name string) *MatchError {
	known := cmp.Or(listWords(s.Properties(), "or"), "none")
	return &MatchError{
		Rule:    fmt.Sprintf("has an unknown member %.*q; expected %s", maxShown, name, known),
		unknown: step(name),
	}
}

func (s *Schema) match(v wire.Value) []*MatchError {
	if f := s.matchType(v); f != nil {
		return f
	}
	if s.enum != nil && !slices.ContainsFunc(s.enum, v.Equal) {
		return broken("must be %s, not %.*q", s.expected(), maxShown, valueText(v))
	}
	return nil
}

// matchType matches v with the node as if it had no enum.
func (s *Schema) matchType(v wire.Value) []*MatchError {
	if v.Kind() != s.kind {
		return broken("must be %s, not %s", s.typeName(), v.Kind())
	}
	switch s.kind {
	case wire.Object:
		return s.matchObject(v)
	case wire.Array:
		return s.matchArray(v)
	case wire.String:
		text, _ := v.AsString()
		if s.max != noBound && int64(utf8.RuneCountInString(text)) > s.max {
			return broken("must be at most %d characters", s.max)
		}
	case wire.Number:
		if n, ok := v.AsSignedInt(); !ok || n < s.minimum || n > s.maximum {
			return broken("must be an integer from %d to %d", s.minimum, s.maximum)
		}
	}
	return nil
}

func (s *Schema) typeName() string {
	if s.kind == wire.Number {
		return "an integer"
	}
	return s.kind.String()
}

func (s *Schema) matchObject(v wire.Value) []*MatchError {
	faults := s.missingMembers(v)
	for _, member := range v.Members() {
		if len(faults) >= maxMismatches {
			break
		}

		listed := s.property(member.Key)
		if listed == nil {
			if !s.open {
				faults = append(faults, s.unknownMember(member.Key))
			}
			continue
		}
		if nested := listed.schema.match(member.Value); nested != nil {
			faults = append(faults, below(step(member.Key), nested)...)
		}
	}
	return faults
}

// missingMembers reports the required members that v lacks, and then the members that
// those require in turn.
func (s *Schema) missingMembers(v wire.Value) []*MatchError {
	var names, described []string
	var nested []*MatchError
	for _, p := range s.properties {
		if _, present := v.Get(p.name); present || !p.required {
			continue
		}
		names = append(names, p.name)
		described = append(described, fmt.Sprintf("%s (%s)", strings.TrimPrefix(step(p.name), "."), p.schema.expected()))
		nested = append(nested, below(step(p.name), p.schema.missingMembers(wire.Value{}))...)
	}
	if names == nil {
		return nil
	}

	own := &MatchError{Rule: "must have " + spelling.List(described, "and"), Missing: names}
	return append([]*MatchError{own}, nested...)
}

func (s *Schema) matchArray(v wire.Value) []*MatchError {
	if s.max != noBound && int64(len(v.Items())) > s.max {
		return broken("must have at most %d elements", s.max)
	}

	var faults []*MatchError
	for i, item := range v.Items() {
		if len(faults) >= maxMismatches {
			break
		}
		if nested := s.items.match(item); nested != nil {
			faults = append(faults, below(fmt.Sprintf("[%d]", i), nested)...)
		}
	}
	return faults
}
