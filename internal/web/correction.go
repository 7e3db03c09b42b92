package web

import (
	"slices"
	"strings"
)

// applyCorrection returns a held text with the owner's changes. A browser cannot return every
// text as it was: it turns CRLF and CR into LF, and NUL into U+FFFD. typed is what it returned.
func applyCorrection(held, typed string) string {
	if !strings.ContainsAny(held, "\r\x00") {
		return typed
	}
	if !strings.Contains(held, "\ufffd") && strings.Contains(held, "\x00") {
		typed = strings.ReplaceAll(typed, "\ufffd", "\x00")
	}
	asTyped := func(line string) string { return strings.ReplaceAll(line, "\x00", "\ufffd") }
	old, ends := splitLines(held)
	places := map[string][]int{}
	for i, line := range old {
		places[asTyped(line)] = append(places[asTyped(line)], i)
	}
	var b strings.Builder
	lines, next := strings.Split(typed, "\n"), 0
	for i, line := range lines {
		deleted := len(old) - next - (len(lines) - i) // negative if lines are still to be inserted
		found := places[asTyped(line)]
		at, _ := slices.BinarySearch(found, next)
		unchanged := at < len(found) && found[at] <= next+max(deleted, 0)
		if unchanged {
			next = found[at]
			line = old[next]
		}
		b.WriteString(line)
		if i < len(lines)-1 {
			b.WriteString(lineEnd(ends, next))
		}
		if unchanged || deleted >= 0 {
			next++
		}
	}
	return b.String()
}

// splitLines returns the lines of a text, and the line break after each but the last.
func splitLines(text string) (lines, ends []string) {
	for {
		i := strings.IndexAny(text, "\r\n")
		if i < 0 {
			return append(lines, text), ends
		}
		end := text[i : i+1]
		if strings.HasPrefix(text[i:], "\r\n") {
			end = "\r\n"
		}
		lines, ends, text = append(lines, text[:i]), append(ends, end), text[i+len(end):]
	}
}

// lineEnd returns the line break after line i, or the nearest one.
func lineEnd(ends []string, i int) string {
	if len(ends) == 0 {
		return "\n"
	}
	return ends[min(i, len(ends)-1)]
}
