package cli

import (
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// wait runs the commands that wait for what has come about: alice has a permit of
// bob's.
func wait(s *clitest.Stage, do func(...string) string, bob string) {
	s.T.Helper()
	do("wait", "relay", "--relay", "dev")
	do("--as", "alice", "wait", "registered")
	do("--as", "alice", "wait", "contact", bob)
	do("--as", "alice", "wait", "peer", bob)
}
