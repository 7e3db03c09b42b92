package cli

import (
	"strings"
	"testing"
)

// To read a message that a handler had failed at took it away without a word.
func TestMarkReadWarnsOfTheHandler(t *testing.T) {
	p := newPair(t)
	for _, command := range []string{"read ID", "inbox list"} {
		id := p.failHandler("0")
		args := strings.Fields("--as bob " + strings.ReplaceAll(command, "ID", id) + " --mark-read")
		if r := p.try(args...); r.status != exitOK || !strings.Contains(r.err, "ace unack "+id) {
			t.Errorf("%s: status %d: %s", command, r.status, r.err)
		}
		if r := p.try(args...); r.err != "" {
			t.Errorf("%s, again: %s", command, r.err)
		}
	}
}
