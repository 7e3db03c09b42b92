// Package service runs the listener, the API and the web page of an identity, or a relay, in
// the background. It writes systemd units, launchd agents and cron lines, and installs the first
// two for the current user. The installed files are the only record of the services and their
// flags. Start with [User.Service] and [User.Services].
package service

import "slices"

// Listener describes a run of ace listen, or of a server, that another program starts. It holds no secret.
type Listener struct {
	Identity       string   // local name
	Program        string   // the ace binary
	Global         []string // flags that select the identity and its configuration
	PassphraseFile string   // absolute path, or ""
	Server         []string // the command to run instead of ace listen, such as api serve; not for cron
	Options        []string // flags of the command
	Handler        []string // the flags and the command of a handler, or nil
	RunsProgram    bool     // it runs a program of the user: a handler or a passphrase command
	Umask          *int     // nil for 077
	Dir            string   // working folder, or ""
	Env            []string // NAME=VALUE
}

// command returns the command line that runs args. passphraseFile is the path by which
// the process reads Listener.PassphraseFile.
func (l Listener) command(passphraseFile string, args []string) []string {
	words := append([]string{l.Program}, l.Global...)
	if l.PassphraseFile != "" {
		words = append(words, "--passphrase-file", passphraseFile)
	}
	return append(words, args...)
}

func (l Listener) umask() int {
	if l.Umask == nil {
		return 0o077
	}
	return *l.Umask
}

func (l Listener) daemonArgs() []string {
	if l.Server != nil {
		return slices.Concat(l.Server, l.Options)
	}
	return slices.Concat([]string{"listen", "--json", "--no-content", "--forever"}, l.Options, l.Handler)
}

// ProgramVariables names the variables by which a handler or a passphrase command finds its
// programs, locale and data. Other variables may hold secrets, which a service manager would show.
func ProgramVariables() []string {
	return []string{
		"PATH", "LANG", "LC_ALL", "LC_CTYPE", "TZ", "VIRTUAL_ENV", "GNUPGHOME", "PASSWORD_STORE_DIR",
		"XDG_DATA_HOME", "ACE_HOME", "ACE_CONFIG", "ACE_AS", "ACE_ALLOW_LOOPBACK",
	}
}
