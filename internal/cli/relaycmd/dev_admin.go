package relaycmd

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// selectDevRelay selects a running development relay, unless a flag or a variable names the
// files of a relay. Another relay on this machine goes first, even a stopped one, unless
// --relay names the development relay.
func (t *adminTarget) selectDevRelay(a *command.Invocation) error {
	flag := cmp.Or(t.data, t.socket, t.config)
	variable := cmp.Or(a.IO.Env("ACE_RELAY_DATA"), a.IO.Env("ACE_RELAY_ADMIN_SOCKET"), a.IO.Env(relayconf.FileVariable))
	if flag != "" || variable != "" {
		return nil
	}

	url := a.Options.Relay
	switch {
	case url == app.RelayDev:
		var err error
		if url, err = a.RelayURL(url, true); err != nil {
			return err
		}
	case url == "" && !hasOwnRelay(a):
		nearest, _ := a.DevRelays().Nearest() // without one, the command reports that no relay runs
		url = nearest.URL
	}

	if relay, runs := a.DevRelays().Running(url); runs {
		t.data = relay.Data
		t.socket = relay.Admin
	}
	return nil
}

// hasOwnRelay reports whether a relay is installed or configured on this machine, or has run
// in the default folder.
func hasOwnRelay(a *command.Invocation) bool {
	if installedService(a, "", "", "") != nil || new(relaySettings).path(a) != "" {
		return true
	}
	if a.IO.Env("ACE_RELAY_DATABASE_URL") != "" || a.IO.Env("ACE_RELAY_DATABASE_URL_FILE") != "" {
		return true
	}

	_, err := os.Stat(filepath.Join(a.DataDir(), "relay"))
	return !errors.Is(err, fs.ErrNotExist)
}
