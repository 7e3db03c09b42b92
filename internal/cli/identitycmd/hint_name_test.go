package identitycmd

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestHintsNameAnIdentityOnlyAmongSeveral(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "ann", "--relay", "dev")
	check := func(ace string) {
		t.Helper()
		s.Says(apperr.ExitUsage, ace+" identity move URL", "identity", "relay", "remove", s.Must("status", "--jq", ".relay"), "--yes")
		s.Must("unpublish", "--yes")
		s.Says(apperr.ExitOK, ace+" publish", "doctor", "--offline")
		s.Must("publish")
	}
	check("ace")
	s.Must("init", "--yes", "--name", "bob", "--no-publish")
	check("ace --as ann")
}
