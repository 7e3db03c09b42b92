package cli

import (
	"strings"
	"testing"
)

// The timeline tells of a message that was given up when its attempts are forgotten.
func TestTraceOfAMessageGivenUp(t *testing.T) {
	p := newPair(t)
	id := p.failHandler("1")
	p.must("--as", "bob", "ack", id)
	if got := p.must("--as", "bob", "trace", id); strings.Count(got, "given up at failure 1 of the handler") != 1 {
		t.Errorf("trace:\n%s", got)
	}
}
