package cli

import (
	"path/filepath"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// keep runs the commands that keep an identity and end it. alice is one of two
// that are published at the relay of the stage, and is still there afterwards.
func keep(s *clitest.Stage, do func(...string) string, alice string) {
	s.T.Helper()
	pass := s.Write("pass", "correct horse\n")
	do("identity", "new", "spare", "--yes", "--relay", "dev")
	do("identity", "use", "alice")
	do("identity", "rename", "spare", "rest")
	do("identity", "export", "--public")
	do("identity", "export", "--public", "--descriptor", "-o", filepath.Join(s.Dir, "alice.json"))
	home := s.Must("identity", "show", "rest", "--jq", ".relay")
	do("--as", "rest", "identity", "move", home, "--dry-run")
	do("--as", "rest", "identity", "move", home, "--yes")
	do("identity", "next-root", "-o", filepath.Join(s.Dir, "offline.next-root"))
	export := filepath.Join(s.Dir, "export.json")
	do("identity", "export", "--secret", "--yes", "-o", export)
	do("--home", filepath.Join(s.Dir, "third"), "identity", "import", export)
	do("identity", "safety")
	do("--as", "bob", "identity", "safety", alice)
	do("identity", "passphrase", "rest", "--new-passphrase-file", pass)
	backup := filepath.Join(s.Dir, "alice.backup")
	do("identity", "backup", "create", "-o", backup, "--include", "store", "--backup-passphrase-file", pass)
	do("identity", "backup", "verify", backup, "--backup-passphrase-file", pass)
	do("--home", filepath.Join(s.Dir, "second"), "identity", "backup", "restore", backup, "--backup-passphrase-file", pass)
	do("--as", "rest", "unpublish", "--dry-run")
	do("--as", "rest", "unpublish", "--yes", "--passphrase-file", pass)
	do("identity", "destroy", "rest", "--dry-run")
	do("identity", "destroy", "rest", "--yes", "--confirm", "rest")
}
