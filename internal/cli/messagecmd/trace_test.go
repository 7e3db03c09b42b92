package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A handler's final failure stays in the timeline after its attempts are deleted.
func TestTraceOfAMessageGivenUp(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.FailHandler("1")
	p.Must("--as", "bob", "ack", id)
	if got := p.Must("--as", "bob", "trace", id); strings.Count(got, "given up after 1 handler failure") != 1 {
		t.Errorf("trace:\n%s", got)
	}
}
