package service

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	sd "github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// RelayConfigFile is the default configuration file of a relay. It is optional.
const RelayConfigFile = "/etc/ace/relay.toml"

// DefaultRelayConfig returns [RelayConfigFile], or "" if that does not exist.
func DefaultRelayConfig() string {
	if _, err := os.Stat(RelayConfigFile); err != nil {
		return ""
	}
	return RelayConfigFile
}

// RelayVariables returns the variables of a relay that runs with the given arguments and
// environment. It converts each flag to its variable, and names the configuration file.
func RelayVariables(args []string, env map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, env)
	for _, k := range append(relayconf.Keys(), relayconf.Key{Name: "config", Flag: "config"}) {
		var values []string
		for i, arg := range args {
			if value, ok := strings.CutPrefix(arg, "--"+k.Flag+"="); ok {
				values = append(values, value)
			} else if k.Flag != "" && arg == "--"+k.Flag && i+1 < len(args) {
				values = append(values, args[i+1])
			}
		}
		if len(values) == 0 {
			continue
		}
		if k.Kind != relayconf.KindList {
			values = values[len(values)-1:]
		}
		all[relayconf.EnvName(k.Name)] = strings.Join(values, ",")
	}
	all[relayconf.FileVariable] = cmp.Or(all[relayconf.FileVariable], DefaultRelayConfig())
	return all
}

// Effective returns the command line and the environment with which an installed service
// runs. Unlike [Read], it includes the drop-in and environment files of systemd.
func (s Service) Effective() *sd.Service {
	if _, ok := s.Manager.(systemd); ok {
		if unit := sd.FindService(filepath.Base(s.Path()), filepath.Dir(s.Path())); unit != nil {
			return unit
		}
	}
	d := Read(s)
	return &sd.Service{File: s.Path(), Args: d.Command, Env: d.Env}
}

// RelaySettings returns the settings of the relay that d runs. Invalid ones have their defaults.
func (d Definition) RelaySettings() *relayconf.Loaded {
	variables := RelayVariables(d.Command, d.Env)
	env := func(name string) (string, bool) { return variables[name], variables[name] != "" }
	l, _ := relayconf.Load(relayconf.Source{File: variables[relayconf.FileVariable], Env: env, Listen: relayconf.DefaultListen})
	return l
}

// RelayStopTimeout returns how long a manager waits for a relay to exit before it kills it.
// The relay finishes its requests first, and then closes its store.
func RelayStopTimeout(l *relayconf.Loaded) time.Duration {
	return max(time.Minute, l.Timeouts.Drain+30*time.Second)
}
