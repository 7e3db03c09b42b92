package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// The timeline tells of a message that was given up when its attempts are forgotten.
func TestTraceOfAMessageGivenUp(t *testing.T) {
	p := clitest.NewPair(t)
	id := p.FailHandler("1")
	p.Must("--as", "bob", "ack", id)
	if got := p.Must("--as", "bob", "trace", id); strings.Count(got, "given up at failure 1 of the handler") != 1 {
		t.Errorf("trace:\n%s", got)
	}
}
