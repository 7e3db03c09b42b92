package mailbox

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxFilterBytes bounds the text of a filter.
const maxFilterBytes = 4096

// FilterKeys lists the conditions of the filter language, written KEY:VALUE.
var FilterKeys = []string{"from", "to", "with", "type", "thread", "in", "is", "since", "before"}

// IsValues lists the values of the condition "is".
var IsValues = []string{
	"unread", "read", "unhandled", "damaged", "received", "outgoing", core.StatePendingApproval,
	core.StateQueued, core.StateRelayed, core.StateDelivered, core.StateRejected, core.StateExpired, core.StateAbandoned,
}

// ParseFolder returns the folder that the user typed as the value of what.
func ParseFolder(what, typed string) (Folder, error) {
	return userinput.Enum(what, typed, Inbox, Archive, Trash, All)
}

// ParseFilter parses a filter such as `from:bob is:unread before:2d "next week"`.
// It leaves Peer, Type and Thread as they were typed, for the caller to resolve.
// Errors have the code invalid_argument.
func ParseFilter(text string, now time.Time) (f Filter, warnings []string, err error) {
	if len(text) > maxFilterBytes {
		return f, nil, fault.New(fault.InvalidArgument, "the query has %d bytes; the limit is %d", len(text), maxFilterBytes)
	}
	for _, term := range splitTerms(text) {
		key, value, hasColon := strings.Cut(term, ":")
		if key = userinput.Word(key); hasColon && slices.Contains(FilterKeys, key) {
			if err := f.set(key, unquote(value), now); err != nil {
				return Filter{}, nil, err
			}
			continue
		}
		if looksLikeCondition(key, value) {
			warnings = append(warnings, fmt.Sprintf("searching for %.80q as text; the conditions are %s:", term, strings.Join(FilterKeys, ": ")))
		}
		if word := unquote(term); word != "" {
			f.Words = append(f.Words, word)
		}
	}
	return f, warnings, nil
}

// looksLikeCondition is true for "form:bob", but not for a time, a URL or an ACE ID.
func looksLikeCondition(key, value string) bool {
	return key != "" && strings.TrimFunc(key, unicode.IsLetter) == "" && value != "" && !strings.ContainsAny(value, "/:")
}

func isQuote(r rune) bool { return r == '"' || r == '“' || r == '”' }

func unquote(term string) string { return userinput.Trim(strings.TrimFunc(term, isQuote)) }

// splitTerms splits text at white space outside quotes. An unclosed quote runs to
// the end, so that a filter can be applied while it is being typed.
func splitTerms(text string) (terms []string) {
	start, quoted := 0, false
	for i, r := range text {
		if isQuote(r) {
			quoted = !quoted
		}
		if unicode.IsSpace(r) && !quoted {
			terms, start = append(terms, userinput.Trim(text[start:i])), i
		}
	}
	return append(terms, userinput.Trim(text[start:]))
}

func (f *Filter) set(key, value string, now time.Time) error {
	if value == "" {
		return fault.New(fault.InvalidArgument, "%s: needs a value directly after the colon", key)
	}
	switch key {
	case "from", "to", "with":
		f.Received, f.Sent = f.Received || key == "from", f.Sent || key == "to"
		return setOnce("peer", &f.Peer, value)
	case "type":
		return setOnce("type", &f.Type, value)
	case "thread":
		return setOnce("thread", &f.Thread, value)
	case "in":
		folder, err := ParseFolder("in:", value)
		if err != nil {
			return err
		}
		return setOnce("folder", &f.Folder, folder)
	case "is":
		return f.setIs(value)
	}
	t, err := userinput.Since(key+":", value, now)
	switch {
	case err != nil:
		return err
	case key == "since":
		return setOnce("start time", &f.Since, t.Unix())
	}
	return setOnce("end time", &f.Before, max(t.Unix(), 1)) // 0 would mean no bound
}

func (f *Filter) setIs(typed string) error {
	value, err := userinput.Enum("is:", typed, IsValues...)
	if err != nil {
		return err
	}
	flags := map[string]*bool{
		"unread": &f.Unseen, "read": &f.Seen, "unhandled": &f.Unhandled,
		"damaged": &f.Damaged, "received": &f.Received, "outgoing": &f.Sent,
	}
	if flag, ok := flags[value]; ok {
		*flag = true
		return nil
	}
	return setOnce("state", &f.State, value)
}

// setOnce refuses a second, different value instead of dropping the first.
func setOnce[T comparable](what string, field *T, value T) error {
	var unset T
	if *field != unset && *field != value {
		return fault.New(fault.InvalidArgument, "a query can name only one %s", what)
	}
	*field = value
	return nil
}
