package cli

import (
	"maps"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// leaves returns the answers of every command of the tree, by path.
func leaves(t *testing.T) map[string][]any {
	t.Helper()
	a := command.NewInvocation(clitest.NewStage(t).IO(""))
	root(a, nil)
	all := map[string][]any{}
	for c, answers := range a.Answers {
		all[c.CommandPath()] = answers
	}
	if len(all) < 30 {
		t.Fatalf("only %d commands found: %v", len(all), slices.Sorted(maps.Keys(all)))
	}
	return all
}
