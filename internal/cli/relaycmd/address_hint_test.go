package relaycmd

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFailingCommandsNameTheMove(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	operator, ann, bob := clitest.NewStage(t), clitest.NewStage(t), clitest.NewStage(t)
	data, before := filepath.Join(operator.Dir, "relay"), clitest.FreeAddress(t)
	serve := func(address string) *relayProcess {
		return startRelay(t, []string{"ACE_RELAY_TIMEOUTS_SPREAD=1ms"}, nil, "ace", "relay", "serve", "--data", data, "--self-signed", address, "--listen", before, "--registration", "closed")
	}
	first := serve(before)
	key := operator.Must("relay", "status", "--data", data, "--jq", ".certificate.fingerprint")
	codes := ann.Write("codes", operator.Must("relay", "invite", "--data", data, "--count", "2"))
	bob.Must("join", ann.Must("pair", "bob", "--yes", "--no-wait", "--registration-code-file", codes), "--petname", "ann", "--yes", "--no-wait")
	ann.Must("pull")
	bob.Must("pull")
	first.signal(syscall.SIGTERM)
	first.ends(0)

	check := func(host string, send ...string) {
		t.Helper()
		hint := "ace identity move https://" + strings.Replace(before, "127.0.0.1", host, 1) + "#" + key
		for _, args := range [][]string{{"pull"}, {"pair", "to-" + strings.ToLower(host), "--no-wait"}, {"publish"}, {"maintain"}, send} {
			if r := ann.Try(args...); !strings.Contains(r.Out+r.Err, hint) {
				t.Errorf("%s, %s: %+v", host, args, r)
			}
		}
	}
	check("NEW-ADDRESS", "send", "bob", "hello")
	serve(strings.Replace(before, "127.0.0.1", "localhost", 1))
	check("localhost", "send", "bob", "hello", "--wait")
}

func TestDevelopmentIdentityAndSelfSignedRelay(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	data, listen := filepath.Join(s.Dir, "self-signed"), clitest.FreeAddress(t)
	startRelay(t, nil, nil, "ace", "relay", "serve", "--data", data, "--self-signed", listen, "--registration", "open")
	address := "https://" + listen + "#" + s.Must("relay", "status", "--data", data, "--jq", ".certificate.fingerprint")
	if r := s.Try("identity", "relay", "add", address, "--yes"); r.Status == 0 || !strings.Contains(r.Err, "identity move "+address) {
		t.Errorf("add: %+v", r)
	}
	s.Must("identity", "move", address, "--yes")
	// Every loopback address is on this machine, although not every system answers there.
	s.Must("status", "--offline", "--relay", "https://"+strings.Replace(listen, "127.0.0.1", "127.0.0.2", 1))
}
