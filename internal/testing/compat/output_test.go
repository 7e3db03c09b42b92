package compat_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// replay runs the recorded commands whose command line contains filter and
// compares their output with the release's.
func (s *sandbox) replay(transcript, filter string) {
	s.t.Helper()
	ran := 0
	for _, file := range txtar.Parse([]byte(transcript)).Files {
		if !strings.Contains(file.Name, filter) {
			continue
		}
		ran++
		got := s.run(strings.Fields(file.Name)...)
		if strings.Contains(file.Name, "profile list") {
			got = withoutNewProfiles(got, string(file.Data))
		}
		want := string(file.Data)
		if strings.Contains(file.Name, "outbox list") {
			want = withLifetimeOfPosts(want)
		}
		if !extends(got, want) {
			s.t.Errorf("ace %s printed\n%sbut the release printed\n%s", file.Name, got, want)
		}
	}
	if ran == 0 {
		s.t.Errorf("no recorded command contains %q", filter)
	}
}

// withoutNewProfiles removes the profiles that the release did not bundle from the
// output of "profile list".
func withoutNewProfiles(output, released string) string {
	var profiles []map[string]any
	if json.Unmarshal([]byte(output), &profiles) == nil {
		kept, _ := json.Marshal(slices.DeleteFunc(profiles, func(p map[string]any) bool {
			return !strings.Contains(released, fmt.Sprintf("%q", p["id"]))
		}))
		return string(kept)
	}
	return strings.Join(slices.DeleteFunc(rows(output), func(row string) bool {
		id, _, _ := strings.Cut(row, "\t")
		return !strings.Contains(released, id+"\t")
	}), "\n")
}

// withLifetimeOfPosts sets the expiry of the unsettled text posts in the released output of
// "outbox list" to 90 days, as the upgrade does.
func withLifetimeOfPosts(released string) string {
	var messages []map[string]any
	if json.Unmarshal([]byte(released), &messages) != nil {
		return released
	}
	for _, m := range messages {
		if m["room"] != nil && m["type"] == "ace:text:1" && m["settled_at"] == nil {
			m["expires_at"] = m["queued_at"].(float64) + 90*86400
		}
	}
	upgraded, _ := json.Marshal(messages)
	return string(upgraded)
}

// extends reports whether output equals the released output, apart from new
// JSON members, new trailing columns, and lines of prose.
func extends(output, released string) bool {
	var got, want any
	if json.Unmarshal([]byte(released), &want) == nil {
		return json.Unmarshal([]byte(output), &got) == nil && extendsJSON(got, want)
	}
	return slices.EqualFunc(rows(output), rows(released), func(got, want string) bool {
		return strings.HasPrefix(got+"\t", want+"\t")
	})
}

func rows(text string) []string {
	return slices.DeleteFunc(lines(text), func(line string) bool { return !strings.Contains(line, "\t") })
}

func extendsJSON(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			if value, has := object[name]; !has || !extendsJSON(value, member) {
				return false
			}
		}
		return ok
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(array, want, extendsJSON)
	}
	return got == want
}

func TestOutputAllowsOnlyAdditions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		output, released string
		want             bool
	}{
		{"a\tb\tc\nnew prose\n", "a\tb\nold prose\n", true},
		{"a\tc\tb\n", "a\tb\n", false},
		{"a\tbc\n", "a\tb\n", false},
		{"", "a\tb\n", false},
		{`[{"a":1,"b":2}]`, `[{"a":1}]`, true},
		{`[{"a":"1"}]`, `[{"a":1}]`, false},
		{`[{}]`, `[{"a":null}]`, false},
		{`[]`, `[{"a":1}]`, false},
	} {
		if got := extends(c.output, c.released); got != c.want {
			t.Errorf("extends(%q, %q) = %v", c.output, c.released, got)
		}
	}
}
