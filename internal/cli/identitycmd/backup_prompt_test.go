package identitycmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestBackupDoesNotOfferAnEmptyPassphrase(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	status, said := typing(p.Stage, "", "", "identity", "backup", "create", "bob", "-o", p.Path("backup"))
	if status == 0 || !strings.Contains(said, "Passphrase for the backup:") || !strings.Contains(said, "must have a passphrase") {
		t.Errorf("status %d: %s", status, said)
	}
}
