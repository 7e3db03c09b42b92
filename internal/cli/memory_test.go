package cli

import (
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// The tests run thousands of commands in one process, and would slow down as its heap grows.
func TestFinishedCommandIsNotKeptInMemory(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	run := func() weak.Pointer[strings.Builder] {
		o, out := s.IO(""), new(strings.Builder)
		o.Out = out
		if status := Run(t.Context(), []string{"help", "--all"}, o); status != 0 {
			t.Fatalf("status %d", status)
		}
		return weak.Make(out)
	}
	out := run()
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its values for one collection
	if out.Value() != nil {
		t.Error("a global variable still refers to the command's output")
	}
}
