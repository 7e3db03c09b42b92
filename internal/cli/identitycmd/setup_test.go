package identitycmd_test

import (
	"encoding/json"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestPairUsesTheKeyringUnasked(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	d.startKeyring()
	d.extendTimeout()
	var relay struct{ URL string }
	clitest.Must(t, json.Unmarshal([]byte(clitest.NewStage(t).Relay()), &relay))
	d.says(apperr.ExitOK, "/join#", "pair", "bob", "--yes", "--no-wait", "--relay", relay.URL, "--allow-loopback")
	if n := d.entries(); n != 1 || !d.encrypted(defaultKeys) {
		t.Errorf("%d entries in the keyring, or the keys are not encrypted", n)
	}
	d.says(apperr.ExitOK, `"reconnect":true`, "card", "show", "--json")
}
