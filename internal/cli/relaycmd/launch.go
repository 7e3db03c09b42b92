package relaycmd

import (
	"bytes"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

const (
	// launchFile, in the data folder of a relay, holds the [launch] of its last start.
	launchFile    = "last-start.json"
	maxLaunchFile = 64 << 10
)

// launch is what it takes to start a relay again from any working folder. It omits the data
// folder, which may have moved since.
type launch struct {
	Config string            `json:"config,omitempty"`
	Flags  map[string]string `json:"flags"` // by the name of the setting
	Env    map[string]string `json:"env"`   // by the name of the variable
	// Secrets names the variables that were set, but whose values must not be stored.
	Secrets []string `json:"secrets,omitempty"`
}

// newLaunch returns the flags and variables of this command.
func newLaunch(a *command.Invocation, o *relaySettings) launch {
	absolute := func(typed string) string {
		path, err := a.Path(typed)
		if err == nil && path != "" {
			path, err = filepath.Abs(path)
		}
		if err != nil {
			return typed // loading the settings reports it
		}
		return path
	}
	source := o.source(a)
	l := launch{Config: absolute(source.File), Flags: map[string]string{}, Env: map[string]string{}}
	for _, k := range relayconf.Keys() {
		variable := relayconf.EnvName(k.Name)
		value, isFlag := source.Flags[k.Name]
		if !isFlag {
			value = a.IO.Env(variable)
		}
		switch k.Name {
		case "admin_socket", "database.url_file", "tls.cert", "tls.key", "acme.ca_file":
			value = absolute(value)
		}
		switch {
		case k.Name == "data":
		case isFlag:
			l.Flags[k.Name] = value
		case value == "":
		case k.Kind == relayconf.KindSecret:
			l.Secrets = append(l.Secrets, variable)
		default:
			l.Env[variable] = value
		}
	}
	return l
}

// lastLaunch returns how the relay in a folder was last started.
func lastLaunch(data string) (l launch, found bool) {
	text, err := ownerfile.Read(filepath.Join(data, launchFile), maxLaunchFile)
	found = err == nil && json.Unmarshal(text, &l) == nil
	return l, found
}

// save records the launch, unless the file already has it.
func (l launch) save(data string) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	path := filepath.Join(data, launchFile)
	if old, _ := ownerfile.Read(path, maxLaunchFile); bytes.Equal(old, text) {
		return nil
	}
	return ownerfile.Write(path, text)
}

// settings returns the settings that the relay would have.
func (l launch) settings(data string) (*relayconf.Loaded, []relayconf.Problem) {
	flags := map[string]string{}
	maps.Copy(flags, l.Flags)
	flags["data"] = data
	env := func(name string) (string, bool) { return l.Env[name], l.Env[name] != "" }
	return relayconf.Load(relayconf.Source{File: l.Config, Env: env, Flags: flags, Listen: relayconf.DefaultListen})
}

// relay returns the command that serves a data folder with these settings.
func (l launch) relay(program, data string) service.Relay {
	r := service.Relay{Command: []string{program, "relay", "serve", "--data", data}}
	if l.Config != "" {
		r.Command = append(r.Command, "--config", l.Config)
	}
	for _, k := range relayconf.Keys() {
		if value, ok := l.Flags[k.Name]; ok && k.Flag != "" {
			r.Command = append(r.Command, "--"+k.Flag, value)
		}
		if name := relayconf.EnvName(k.Name); l.Env[name] != "" {
			r.Env = append(r.Env, name+"="+l.Env[name])
		}
	}
	return r
}

// shellLine returns the command for a person to run.
func (l launch) shellLine(data string) string {
	r := l.relay("ace", data)
	words := r.Command
	if len(r.Env) > 0 {
		words = slices.Concat([]string{"env"}, r.Env, words)
	}
	for i, w := range words {
		words[i] = view.ShellQuote(w)
	}
	return strings.Join(words, " ")
}

// startAdvice says how to start the selected relay, which is stopped. It returns "" if that
// is unknown.
func (t *adminTarget) startAdvice(a *command.Invocation) string {
	data, err := filepath.Abs(t.data)
	if err != nil {
		return ""
	}
	if m := a.Services().Relay(data); service.Installed(m) {
		return "start its service: " + m.Restart() + "; to see why it is not running: " + m.Logs()
	}
	install := "ace relay install --data " + view.ShellQuote(data)
	switch l, found := lastLaunch(data); {
	case found && len(l.Secrets) > 0:
		return "set " + strings.Join(l.Secrets, " and ") + " again, then start it as before: " + l.shellLine(data)
	case found:
		return "start it as before: " + l.shellLine(data) + "; or keep it running across reboots: " + install
	}
	// A relay of an older version has recorded at most its address.
	address := readAddress(data)
	if address.URL == "" {
		return ""
	}
	l := launch{Flags: map[string]string{"tls.self_signed": address.URL}}
	return "start it, with any other flags that it had: " + l.shellLine(data)
}
