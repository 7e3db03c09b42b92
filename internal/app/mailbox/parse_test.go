package mailbox

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

var parseTime = time.Unix(start, 0).UTC()

var validFilters = map[string]Filter{
	"":                                      {},
	"from:bob type:rfq is:unread before:2d": {Peer: "bob", Received: true, Type: "rfq", Unseen: true, Before: start - 2*86400},
	" TO:Bob\u00a0In:TRASH is:Pending-Approval\r\n": {Peer: "Bob", Sent: true, Folder: Trash, State: "pending_approval"},
	`with:@bob@host:8443 thread:"job 7"`:            {Peer: "@bob@host:8443", Thread: "job 7"},
	`since:2020-01-01 before:"2 h ago"`:             {Since: 1577836800, Before: start - 7200},
	`"from:bob" “next week” don't "still open`:      {Words: []string{"from:bob", "next week", "don't", "still open"}},
	`https://example.com 12:30 re: ""`:              {Words: []string{"https://example.com", "12:30", "re:"}},
}

func TestParseFilter(t *testing.T) {
	t.Parallel()
	for text, want := range validFilters {
		got, warnings, err := ParseFilter(text, parseTime)
		equal(t, text, err, nil)
		equal(t, text, got, want)
		equal(t, text, warnings, nil)
	}
	for text, want := range map[string]string{
		"from: bob": "after the colon", "is:new": "unread", "in:spam": "archive", "before:soon": "before:",
		"from:bob from:carol": "only one peer", strings.Repeat("x", maxFilterBytes+1): "limit",
	} {
		if _, _, err := ParseFilter(text, parseTime); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: error %v does not mention %q", text, err, want)
		}
	}
	f, warnings, _ := ParseFilter("form:bob", parseTime)
	equal(t, "misspelt key", f.Words, []string{"form:bob"})
	equal(t, "warnings", len(warnings), 1)
}

func FuzzParseFilter(f *testing.F) {
	for text := range validFilters {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, _, err := ParseFilter(text, parseTime)
		if err != nil {
			equal(t, "code", fault.CodeOf(err), fault.InvalidArgument)
			return
		}
		equal(t, "empty word", slices.Contains(got.Words, ""), false)
		for _, part := range append(got.Words, got.Peer, got.Type, got.Thread) {
			equal(t, part+" is part of the input", strings.Contains(text, part), true)
		}
		if padded := " " + text + "\r\n"; len(padded) <= maxFilterBytes {
			again, _, _ := ParseFilter(padded, parseTime)
			equal(t, "with white space around it", again, got)
		}
	})
}
