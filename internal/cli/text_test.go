package cli

import (
	"strings"
	"testing"
)

func TestFormatTime(t *testing.T) {
	const now = 1_760_140_800
	for name, c := range map[string]struct {
		t     int64
		style timeStyle
		want  string
	}{
		"none":      {0, timeRelative, "-"},
		"unix":      {now, timeUnix, "1760140800"},
		"rfc3339":   {now, timeRFC3339, "2025-10-11T00:00:00Z"},
		"now":       {now - 4, timeRelative, "now"},
		"past":      {now - 90, timeRelative, "90 s ago"},
		"future":    {now + 7200, timeRelative, "in 2 h"},
		"long past": {now - 10*86400, timeRelative, "10 d ago"},
	} {
		if got := formatTime(c.t, now, c.style, true); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestCompleteID(t *testing.T) {
	ids := []string{"ace:sha256:" + strings.Repeat("a", 64), "ace:sha256:" + strings.Repeat("a", 13) + strings.Repeat("b", 51)}
	for name, c := range map[string]struct {
		typed, want string
		fails       bool
	}{
		"whole":     {ids[0], ids[0], false},
		"start":     {strings.Repeat("a", 14), ids[0], false},
		"shown":     {shortID(ids[1]), ids[1], false},
		"of both":   {strings.Repeat("a", 13), "", true},
		"too short": {strings.Repeat("a", 11), "", true},
		"of none":   {strings.Repeat("c", 12), "", true},
	} {
		got, err := completeID(c.typed, ids)
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestNearest(t *testing.T) {
	for word, want := range map[string]string{"timout": "timeout", "relay": "relay", "zzz": "", "defualt_identity": "default_identity"} {
		if got := nearest(word, configKeys()); got != want {
			t.Errorf("%s: %q, want %q", word, got, want)
		}
	}
}

func TestIsIDPrefix(t *testing.T) {
	for typed, want := range map[string]bool{
		"0123456789ab": true, "0123456789a": false, "ace:sha256:01": true, "ace:sha256:xyz": false, "bob": false, "0123456789xyz": false,
	} {
		if got := isIDPrefix(typed); got != want {
			t.Errorf("%s: %v", typed, got)
		}
	}
}
