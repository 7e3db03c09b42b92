package peercmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestKnownKeyAtNewAddressOffersTheMove(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	operator, before := clitest.NewStage(t), clitest.FreeAddress(t)
	stop := serve(operator, "--self-signed", before, "--registration", "closed")
	member := func() *clitest.Stage {
		s := clitest.NewStage(t)
		s.Env["ACE_ALLOW_LOOPBACK"] = "1"
		s.Must("init", "--yes", "--registration-code-file", s.Write("code", operator.Must("relay", "invite")))
		return s
	}
	ann, bob, carol, oldCode := member(), member(), member(), operator.Must("relay", "invite")
	after := clitest.FreeAddress(t)
	stop()
	serve(operator, "--self-signed", after)
	address := "https://" + after + "#" + operator.Must("relay", "status", "--jq", ".certificate.fingerprint")
	ann.Must("identity", "move", address, "--yes")

	// join runs ace join on a terminal, answers its question and checks the home relay.
	join := func(s *clitest.Stage, text, answer string, status int, home string) {
		t.Helper()
		o, said := s.IO(answer+"\n"), &clitest.LockedBuffer{}
		o.InTTY, o.ErrTTY, o.Err = true, true, said
		got := clitest.Run(t.Context(), []string{"join", text, "--no-wait", "--petname", "ann"}, o)
		if relay := s.Must("status", "--offline", "--jq", ".relay"); got != status || relay != "https://"+home {
			t.Fatalf("status %d at %s: %s", got, relay, said)
		}
	}
	for s, text := range map[*clitest.Stage]string{bob: ann.Must("pair", "bob", "--no-wait"), carol: operator.Must("relay", "invite")} {
		s.Says(apperr.ExitUsage, "ace identity move "+address, "join", text, "--yes", "--no-wait")
		join(s, text, "n", apperr.ExitUsage, before)
		join(s, text, "y", apperr.ExitOK, after)
	}
	ann.Must("pull")
	bob.Must("pull")
	bob.Says(0, "relayed", "send", "ann", "hello")
	ann.Says(0, "relayed", "send", "bob", "hello")

	if r := carol.Try("join", oldCode); strings.Contains(r.Err, "identity move") {
		t.Errorf("an old code leads away from a working relay: %+v", r)
	}
}
