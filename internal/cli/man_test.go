package cli

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestManualPageOfSubcommand(t *testing.T) {
	t.Parallel()
	stage := clitest.NewStage(t)
	stage.Says(apperr.ExitOK, ".TH ACE-RELAY 1", "man", "relay", "serve")
	stage.Says(apperr.ExitUsage, `no manual page "relay sever"`, "man", "relay", "sever")
}
