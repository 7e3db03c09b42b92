package messagecmd

import (
	"io"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestOpenPipeMentionsLines(t *testing.T) {
	t.Parallel()
	pair := clitest.NewPair(t)
	reader, writer := io.Pipe()
	defer writer.Close()

	var stderr clitest.LockedBuffer
	streams := pair.IO("")
	streams.In = io.MultiReader(strings.NewReader("disk full\n"), reader)
	streams.Err = &stderr
	streams.ErrTTY = true

	status := make(chan int, 1)
	go func() { status <- clitest.Run(t.Context(), []string{"--as", "alice", "send", pair.Bob}, streams) }()
	pair.Eventually("it mentions --lines", func() bool { return strings.Contains(stderr.String(), "--lines") })

	writer.Close()
	if got := <-status; got != 0 {
		t.Errorf("exit status %d: %s", got, &stderr)
	}
}
