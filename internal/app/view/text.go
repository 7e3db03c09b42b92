package view

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// ShortID abbreviates an ACE ID to a prefix that commands accept for a known peer.
func ShortID(id string) string {
	digest, ok := strings.CutPrefix(id, "ace:sha256:")
	if !ok || len(digest) < 16 {
		return id
	}
	return "ace:sha256:" + digest[:16] + "…"
}

// TimeStyle is how text shows a time.
type TimeStyle string

// The values of --time.
const (
	TimeRFC3339  TimeStyle = "rfc3339"
	TimeUnix     TimeStyle = "unix"
	TimeRelative TimeStyle = "relative"
)

// formatTime shows Unix seconds t in the given style; 0 is "-".
func formatTime(t, now int64, style TimeStyle, utc bool) string {
	switch {
	case t == 0:
		return "-"
	case style == TimeUnix:
		return fmt.Sprint(t)
	case style == TimeRelative:
		return Relative(t - now)
	}
	at := time.Unix(t, 0)
	if utc {
		at = at.UTC()
	}
	return at.Format(time.RFC3339)
}

// UTC is the form of a time in the sentences of warnings and errors.
func UTC(t int64) string { return time.Unix(t, 0).UTC().Format(time.RFC3339) }

// OrNull returns nil, which encodes as JSON null, for "".
func OrNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// TimeOrNull returns nil, which encodes as JSON null, for 0.
func TimeOrNull(t int64) *int64 {
	if t == 0 {
		return nil
	}
	return &t
}

// OrDash returns *s, or "-" for nil.
func OrDash(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

// YesNo returns "yes" or "no".
func YesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// Count says how many there are of something: "1 message", "2 messages".
func Count[N int | int64](n N, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// ShellQuote is [advice.ShellQuote].
func ShellQuote(word string) string { return advice.ShellQuote(word) }

// Relative is [span.Relative].
func Relative(seconds int64) string { return span.Relative(seconds) }

// Capitalize puts the first letter of a clause in upper case.
func Capitalize(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + text[size:]
}
