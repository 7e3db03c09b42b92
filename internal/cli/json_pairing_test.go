package cli

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// pairingCommands pairs two new identities.
func pairingCommands(s *clitest.Stage, do func(...string) string) {
	link := s.Must("--as", "inviter", "pair", "joiner", "--yes", "--no-wait", "--relay", "dev")
	do("--as", "inviter", "pair", "joiner", "--no-wait")
	do("--as", "joiner", "join", link, "--yes", "--no-wait")
	do("--as", "inviter", "pair", "joiner")
	do("--as", "inviter", "pair", "--list")
	do("--as", "joiner", "identity", "relay", "trust", "https://relay.example#"+strings.Repeat("0", 64))
}
