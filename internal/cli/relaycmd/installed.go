package relaycmd

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// serviceName is the name under which the output of ace relay unit is installed.
const serviceName = "ace-relay.service"

// installedRelay is a relay's service. Its variables include its flags.
type installedRelay struct {
	*systemd.Service
	system bool // it is not a service of the user
}

// installedService returns the service of the relay that a command is about, or nil. Each of
// data, socket and config that is set must be the service's. If none is, the relay in the user's
// data folder goes first, then the system's, and then the only one that the user has installed.
func installedService(a *command.Invocation, data, socket, config string) *installedRelay {
	given := map[string]string{"ACE_RELAY_DATA": data, "ACE_RELAY_ADMIN_SOCKET": socket, relayconf.FileVariable: config}
	for variable, flag := range given {
		if given[variable] = cmp.Or(flag, a.IO.Env(variable)); given[variable] == "" {
			delete(given, variable)
		}
	}
	if own := filepath.Join(a.DataDir(), "relay"); len(given) == 0 {
		if service.Installed(a.Services().Relay(own)) {
			given["ACE_RELAY_DATA"] = own
		} else if _, err := os.Stat(filepath.Join(own, devDatabase+lockEnding)); err == nil {
			return nil
		}
	}
	matches := func(s *systemd.Service) bool {
		s.Env = service.RelayVariables(s.Args, s.Env)
		for variable, value := range given {
			if !samePath(value, s.Env[variable]) {
				return false
			}
		}
		return len(s.Args) > 0 // a masked service has no command
	}
	if s := systemd.FindService(serviceName, a.IO.Env("SYSTEMD_UNIT_PATH")); s != nil && matches(s) {
		return &installedRelay{s, true}
	}
	var found []*systemd.Service
	for _, s := range a.Services().Installed("") {
		if unit := s.Effective(); s.Role == service.RoleRelay && matches(unit) {
			found = append(found, unit)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return &installedRelay{found[0], false}
}

// isSystem reports whether r, which may be nil, is the system's service.
func (r *installedRelay) isSystem() bool { return r != nil && r.system }

func samePath(a, b string) bool {
	one, err := os.Stat(a)
	other, otherErr := os.Stat(b)
	if err != nil || otherErr != nil {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	return os.SameFile(one, other)
}

// lookupEnv returns a lookup in the command's environment and then in that of the
// service, which may be nil.
func lookupEnv(a *command.Invocation, relay *installedRelay) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := a.IO.Getenv(name)
		if value == "" && relay != nil && relay.Env[name] != "" {
			return relay.Env[name], true
		}
		return value, ok
	}
}
