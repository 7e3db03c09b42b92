package secretscan

import (
	"bytes"
	"fmt"

	"github.com/ace-toolkit/ace/core/wire"
)

// Describe says what was found and where, as in "a GitHub token in line 3 of the text".
// It returns "" for the zero value.
func (f Finding) Describe(place string) string {
	if f.Kind == "" {
		return ""
	}
	return fmt.Sprintf("%s in line %d of %s", f.Kind, f.Line, place)
}

// DescribeAll describes every secret in the strings of a value, in order. place is what a
// description calls the value. None quotes a member's name, which could itself be a secret.
func DescribeAll(value wire.Value, place string) (secrets []string) {
	if text, ok := value.AsString(); ok {
		for _, found := range findAll([]byte(text)) {
			secrets = append(secrets, found.Describe(place))
		}
		return secrets
	}

	const unnamedPlace = "a string in the body"
	for _, member := range value.Members() {
		memberPlace := unnamedPlace
		switch member.Key {
		case "message":
			memberPlace = "the text"
		case "caption":
			memberPlace = "the caption"
		}
		secrets = append(secrets, DescribeAll(member.Value, memberPlace)...)
	}

	for _, item := range value.Items() {
		secrets = append(secrets, DescribeAll(item, unnamedPlace)...)
	}
	return secrets
}

// findAll returns the secrets in a UTF-8 text.
func findAll(text []byte) (findings []Finding) {
	line := int64(1)
	previous := 0 // where the last secret starts
	for from := 0; ; {
		kind, start, end := credentials().find(text, from, len(text))
		if kind == "" {
			return findings
		}

		line += int64(bytes.Count(text[previous:start], []byte("\n")))
		findings = append(findings, Finding{Kind: kind, Line: line})
		previous = start
		from = end
	}
}
