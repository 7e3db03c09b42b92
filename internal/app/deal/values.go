package deal

import (
	"errors"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// parseAmount accepts digits with at most one decimal point. It refuses a comma,
// which means a decimal point to some readers and thousands to others.
func parseAmount(text string, _ int64) (wire.Value, error) {
	whole, fraction, point := strings.Cut(text, ".")
	if whole == "" || point && fraction == "" || strings.Trim(whole+fraction, "0123456789") != "" {
		return wire.Value{}, errors.New("must be a number such as 100 or 12.50")
	}
	return wire.NewString(text), nil
}

func parseExpiry(text string, now int64) (wire.Value, error) {
	d, err := span.Parse(text)
	if err != nil || d < time.Second {
		return wire.Value{}, errors.New("must be a duration such as 90m, 2h or 7d")
	}
	return wire.NewInt(now + int64(d/time.Second)), nil
}

func matching(valid func(string) bool, want string) func(string, int64) (wire.Value, error) {
	return func(text string, _ int64) (wire.Value, error) {
		if !valid(text) {
			return wire.Value{}, errors.New("must be " + want)
		}
		return wire.NewString(text), nil
	}
}

// Term is one labelled value of a message. Value is not sanitised.
type Term struct {
	Label, Value string
	At           int64 // the Unix time that Value spells, or 0
}

// Terms lists what a commerce or task message states, in the order of its form. It leaves
// out the reference to an earlier message.
func Terms(messageType string, body wire.Value, zone *time.Location) []Term {
	terms := versionTerms(messageType, body)
	for _, f := range forms {
		if f.Type != messageType {
			continue
		}
		for _, field := range f.Fields {
			value := get(body, field.Path)
			if text, ok := value.AsString(); ok {
				terms = append(terms, Term{Label: field.Label, Value: text})
			} else if at, ok := value.AsInt(); ok {
				terms = append(terms, Term{field.Label, time.Unix(at, 0).In(zone).Format("2006-01-02 15:04 MST"), at})
			}
			body = body.Without(field.Path) // the forms of one type share fields
		}
	}
	if metadata, ok := body.Get("metadata"); ok {
		terms = append(terms, Term{Label: "Metadata", Value: string(metadata.Canonical())})
	}
	return terms
}

// Suggest returns the value that earlier bodies of the thread, newest first, give
// for an amount or a currency, and "" for any other field.
func (f Field) Suggest(earlier []wire.Value) string {
	sources := map[string][]string{"amount": {"amount", "price"}, "currency": {"currency"}}[f.Path]
	for _, body := range earlier {
		for _, path := range sources {
			if text, ok := get(body, path).AsString(); ok {
				return text
			}
		}
	}
	return ""
}

func get(v wire.Value, path string) wire.Value {
	for key := range strings.SplitSeq(path, ".") {
		v, _ = v.Get(key)
	}
	return v
}
