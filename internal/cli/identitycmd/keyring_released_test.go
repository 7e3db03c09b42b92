package identitycmd_test

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestKeyringEntryOfRelease unlocks an identity with the keyring that a release filled.
func TestKeyringEntryOfRelease(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	archive, err := filepath.Abs("../../../testdata/compat/835bee1/private/keyring.tar.bz2")
	clitest.Must(t, err)
	clitest.Must(t, d.command("tar", "-xjf", archive, "--no-same-owner").Run())
	d.says(exitNoIdentityKey, "keyring", "contact", "list")
	d.startKeyring()
	d.extendTimeout()
	d.says(apperr.ExitOK, "", "contact", "list")
}
