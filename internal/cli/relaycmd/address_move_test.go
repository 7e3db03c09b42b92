package relaycmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMembersFollowRelayToNewAddress(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, name := range []string{"the old address is gone", "the old address still answers"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			operator, ann, bob := clitest.NewStage(t), clitest.NewStage(t), clitest.NewStage(t)
			ann.Env["ACE_ALLOW_LOOPBACK"], bob.Env["ACE_ALLOW_LOOPBACK"] = "1", "1"
			data, before := filepath.Join(operator.Dir, "relay"), clitest.FreeAddress(t)
			serve := func(address string) *relayProcess {
				return startRelay(t, []string{"ACE_RELAY_TIMEOUTS_SPREAD=1ms"}, nil, "ace", "relay", "serve", "--data", data, "--self-signed", address, "--registration", "closed")
			}
			first := serve(before)
			key := operator.Must("relay", "status", "--data", data, "--jq", ".certificate.fingerprint")
			codes := ann.Write("codes", operator.Must("relay", "invite", "--data", data, "--count", "2"))
			bob.Must("join", ann.Must("pair", "bob", "--yes", "--no-wait", "--registration-code-file", codes), "--petname", "ann", "--yes", "--no-wait")
			ann.Must("pull")
			bob.Must("pull")
			ann.Must("send", "bob", "waiting")
			first.signal(syscall.SIGTERM)
			first.ends(0)

			after := clitest.FreeAddress(t)
			if name == "the old address still answers" {
				after = strings.Replace(before, "127.0.0.1", "localhost", 1)
				clitest.Must(t, os.Remove(filepath.Join(data, addressFile))) // as after a restore
			}
			address := "https://" + after + "#" + key
			serve(after).logs("ace identity move " + address)
			hint := "identity move https://" + strings.Replace(before, "127.0.0.1", "NEW-ADDRESS", 1) + "#" + key
			for _, args := range [][]string{{"status"}, {"why", "bob"}, {"doctor"}} {
				if r := ann.Try(args...); !strings.Contains(r.Out, hint) {
					t.Errorf("%s: %+v", args, r)
				}
			}
			ann.Must("identity", "move", address, "--yes")
			bob.Must("identity", "move", address, "--yes")
			ann.Must("pull")
			ann.Says(0, "relayed", "send", "bob", "hello")
			bob.Says(0, "relayed", "send", "ann", "answer")
			ann.Must("pull")
			bob.Must("pull")
			ann.Says(0, "answer", "inbox")
			bob.Says(0, "hello", "inbox")
			bob.Says(0, "waiting", "inbox")
			if out := ann.Must("status"); strings.Contains(out, "identity move") {
				t.Errorf("status still advises a move:\n%s", out)
			}
		})
	}
}
