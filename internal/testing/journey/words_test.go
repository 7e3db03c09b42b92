package journey

import (
	"regexp"
	"slices"
	"strings"
)

// everydayCommands are those that a member of a team runs without knowing the protocol.
var everydayCommands = []string{
	"init", "join", "pair", "status", "pull", "send", "ask", "reply", "read", "search", "inbox", "outbox", "room", "file", "tui",
	"archive", "trash", "restore", "ack", "unack", "contact", "why", "agent", "token", "publish", "listen", "identity backup",
	"doctor", "maintain", "identity show", "identity delegate",
}

var (
	// jargon matches the words that a person should not meet. "default" counts as the user's name,
	// but not in a path, a command or the phrase "by default".
	jargon    = regexp.MustCompile(`(?i)\b(descriptor|packet|prekey|upkeep|next root|dlg|seq|key event log|admin socket|draining|default)s?\b`)
	notJargon = regexp.MustCompile(`\S*/default\S*|--as default|(?i:by|the) default|\(default \S+\)`)
)

// checkWords checks what a command has printed at a terminal.
func (w *world) checkWords(args []string, text string) {
	name := commandOf(args)
	if !slices.ContainsFunc(everydayCommands, func(prefix string) bool { return strings.HasPrefix(name+" ", prefix+" ") }) {
		return
	}
	for line := range strings.Lines(text) {
		if word := jargon.FindString(notJargon.ReplaceAllString(line, "")); word != "" {
			w.report("words", "ace "+name+" prints "+strings.ToLower(word), "%s", strings.TrimSpace(line))
		}
	}
}
