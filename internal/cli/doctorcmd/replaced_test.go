package doctorcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// After a recovery on another machine, no command that signs with the old keys helps.
func TestDoctorOffersNoFixWithReplacedKeys(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for _, i := range []scenario{
		{name: "overdue descriptor", code: "descriptor", cause: func(s *clitest.Stage) { s.Ahead.Store(4 * clitest.Day) }},
		{name: "removed store", code: "descriptor", cause: func(s *clitest.Stage) { clitest.Must(s.T, os.Remove(s.At("store.db"))) }},
		{name: "expired key", code: "signing_key", cause: func(s *clitest.Stage) { s.Ahead.Store(6 * clitest.Day) }},
	} {
		t.Run(i.name, func(t *testing.T) {
			t.Parallel()
			s := clitest.NewStage(t)
			s.Relay()
			root := filepath.Join(s.Dir, "next-root")
			s.Must("init", "--yes", "--relay", "dev", "--next-root-out", root)
			s.Must("identity", "delegate", "--not-after", "5d")
			s.Must("--home", filepath.Join(s.Dir, "second"), "identity", "recover", "--yes", "--next-root", root, "--from-relay", "dev")
			i.cause(s)

			found, reported := examine(s), false
			if f := found.has("registration", severityProblem); f == nil || !strings.Contains(f.Message, "replaced on another machine") {
				t.Fatalf("%+v", found.Findings)
			}
			for _, f := range found.Findings {
				reported = reported || f.Code == i.code && f.Advice != nil
				if f.Fix != nil && strings.HasPrefix(*f.Fix, "ace ") {
					t.Errorf("%s: %s", f.Code, *f.Fix)
				}
			}
			if !reported {
				t.Errorf("no finding %s: %+v", i.code, found.Findings)
			}
		})
	}
}
