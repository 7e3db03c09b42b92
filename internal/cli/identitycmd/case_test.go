package identitycmd

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// The refusal comes before the folder is opened, so it does not depend on the disk.
func TestNameMustMatchItsFolderInCase(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "Alice", "--no-publish", "--relay", "https://relay.example")
	s.Says(32, "case-sensitive; use Alice", "--as", "alice", "identity", "show")
}
