package service

import (
	"encoding/xml"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	sd "github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// The shell scripts with which a definition may start ace.
const (
	execProgram  = `exec "$0" "$@"`
	execInFolder = `cd "$0"; exec "$@"`
)

// Definition is what the file of a service says.
type Definition struct {
	Role      Role     // "" if it runs another command
	Command   []string // the ace binary and its arguments
	Env       map[string]string
	Dir       string // the working folder, or ""
	NeedsDir  bool   // the service does not start without Dir
	Sandboxed bool

	flags   []setting
	handler []string // the arguments after --
}

// setting is a flag or another part of a definition.
type setting struct {
	name, value string
	shown       string // the name and the value for a terminal, without what may be private
}

// Read returns the definition of a service, which is zero if the file cannot be read.
func Read(m Manager) Definition {
	text, _ := os.ReadFile(m.Path())
	return m.Parse(string(text))
}

func (systemd) Parse(text string) (d Definition) {
	for line := range strings.Lines(text) {
		switch name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "="); name {
		case "WorkingDirectory":
			dir, optional := strings.CutPrefix(value, "-")
			d.Dir, d.NeedsDir = strings.ReplaceAll(dir, "%%", "%"), !optional
		case "NoNewPrivileges":
			d.Sandboxed = value == "yes"
		}
	}
	unit := sd.ParseService(text)
	d.Env = unit.Env
	d.setCommand(unit.Args)
	return d
}

func (launchd) Parse(text string) (d Definition) {
	var plist struct {
		Args   []string `xml:"dict>array>string"`
		Names  []string `xml:"dict>dict>key"`
		Values []string `xml:"dict>dict>string"`
	}
	if xml.Unmarshal([]byte(text), &plist) != nil {
		return d
	}
	d.Env = map[string]string{}
	for i := range min(len(plist.Names), len(plist.Values)) {
		d.Env[plist.Names[i]] = plist.Values[i]
	}
	d.setCommand(plist.Args)
	return d
}

// setCommand splits a command line into the role, the flags and the handler.
func (d *Definition) setCommand(words []string) {
	if len(words) > 4 && words[0] == "/bin/sh" && words[2] == execProgram {
		words = words[3:]
	} else if len(words) > 4 && words[0] == "/bin/sh" && words[2] == execInFolder {
		d.Dir, words = words[3], words[4:]
	}
	d.Command = words
	var command []string
	for i := 1; i < len(words); i++ {
		name, value, joined := strings.Cut(words[i], "=")
		if name == "--" {
			d.handler = words[i+1:]
			break
		}
		if !strings.HasPrefix(name, "--") {
			command = append(command, words[i])
			continue
		}
		// --allow-loopback is the only flag without a value that can precede the command.
		if !joined && name != "--allow-loopback" && i+1 < len(words) && !strings.HasPrefix(words[i+1], "--") {
			i++
			value = words[i]
		}
		d.flags = append(d.flags, setting{name, value, showFlag(name, value)})
	}
	d.Role = map[string]Role{"listen": RoleListener, "api serve": RoleAPI, "web": RoleWeb, "relay serve": RoleRelay}[strings.Join(command, " ")]
}

func showFlag(name, value string) string {
	switch {
	case value == "":
		return termtext.Line(name)
	case name == "--passphrase-command":
		return name + " (hidden)"
	case name == "--webhook":
		return name + " " + termtext.Line(hideURL(value))
	}
	return showWords(name, value)
}

// hideURL returns a URL without its credentials, its path and its query.
func hideURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") { // the host may be a part of a password
		return "(hidden)"
	}
	return u.Scheme + "://" + u.Host + "/xxxxx"
}

// hideSecrets returns an argument of a handler without what its URLs may contain. It hides all of
// an argument that has an Authorization header or a known kind of secret.
func hideSecrets(word string) string {
	word = regexp.MustCompile(`\w+://[^\s'"]+`).ReplaceAllStringFunc(word, hideURL)
	if strings.Contains(strings.ToLower(word), "authorization:") || secretscan.First([]byte(word)).Kind != "" {
		return "(hidden)"
	}
	return word
}

func showWords(words ...string) string {
	var quoted []string
	for _, w := range words {
		quoted = append(quoted, view.ShellQuote(w))
	}
	return termtext.Line(strings.Join(quoted, " "))
}

// Program returns the ace binary, or "".
func (d Definition) Program() string {
	if len(d.Command) == 0 {
		return ""
	}
	return d.Command[0]
}

func (d Definition) find(names ...string) (setting, bool) {
	i := slices.IndexFunc(d.flags, func(f setting) bool { return slices.Contains(names, f.name) })
	if i < 0 {
		return setting{}, false
	}
	return d.flags[i], true
}

// Flag returns the value of a flag such as --http, or "".
func (d Definition) Flag(name string) string {
	f, _ := d.find(name)
	return f.value
}

// RunsProgram reports whether the flags name a handler program or a passphrase command.
func (d Definition) RunsProgram() bool {
	_, ok := d.find("--exec", "--exec-json", "--passphrase-command")
	return ok
}

// HasOwnSource reports whether the flags name a passphrase source.
func (d Definition) HasOwnSource() bool {
	_, ok := d.find("--passphrase-file", "--passphrase-command")
	return ok
}

// Handler returns the handler's command or webhook for a terminal, or "".
func (d Definition) Handler() string {
	if webhook, ok := d.find("--webhook"); ok {
		return webhook.shown
	}
	var words []string
	for _, word := range d.handler {
		words = append(words, hideSecrets(word))
	}
	return showWords(words...)
}

// Flags returns the flags that the user has chosen and the handler, for a terminal.
func (d Definition) Flags() string {
	var shown []string
	for _, f := range d.flags {
		if !slices.Contains([]string{"--home", "--as", "--json", "--no-content", "--forever", "--no-link"}, f.name) {
			shown = append(shown, f.shown)
		}
	}
	if len(d.handler) > 0 {
		shown = append(shown, "--", d.Handler())
	}
	return strings.Join(shown, " ")
}

// settings returns what a new installation can change. Without details, it omits what comes
// with a handler: its limits, its folder and the variables of its programs.
func (d Definition) settings(details bool) []setting {
	all := []setting{{"program", d.Program(), "the program " + showWords(d.Program())}}
	for _, f := range d.flags {
		if f.name != "--webhook" && (details || !strings.HasPrefix(f.name, "--exec") && !strings.HasPrefix(f.name, "--webhook")) {
			all = append(all, f)
		}
	}
	if h := d.Handler(); h != "" {
		all = append(all, setting{"handler", d.Flag("--webhook") + strings.Join(d.handler, "\x00"), "the handler " + h})
	}
	if d.Dir != "" && details {
		all = append(all, setting{"folder", d.Dir, "the working folder " + showWords(d.Dir)})
	}
	for _, name := range slices.Sorted(maps.Keys(d.Env)) {
		if details || !slices.Contains(ProgramVariables(), name) {
			all = append(all, setting{"$" + name, d.Env[name], "the variable " + termtext.Line(name)})
		}
	}
	return all
}

// Changes describes each difference from d to next, as in "removes --notify".
func (d Definition) Changes(next Definition) (changes []string) {
	details := (d.Handler() == "") == (next.Handler() == "")
	before, after := d.settings(details), next.settings(details)
	for _, old := range before {
		i := slices.IndexFunc(after, func(s setting) bool { return s.name == old.name })
		switch {
		case i < 0:
			changes = append(changes, "removes "+old.shown)
			continue
		case after[i].value == old.value:
		case after[i].shown == old.shown:
			changes = append(changes, "changes "+old.shown)
		default:
			changes = append(changes, "replaces "+old.shown+" with "+after[i].shown)
		}
		after = slices.Delete(after, i, i+1)
	}
	for _, s := range after {
		changes = append(changes, "adds "+s.shown)
	}
	return changes
}
