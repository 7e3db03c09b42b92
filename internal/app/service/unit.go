package service

import (
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Unit returns a systemd unit for the listener: a user unit if user is "", and otherwise
// a system unit that runs as that user. It uses only what systemd 249 supports.
func (l Listener) Unit(user string) (string, error) {
	var settings strings.Builder
	// A user's manager has no more access to the file than the listener, and the listener
	// waits for a file that is missing.
	passphraseFile := l.PassphraseFile
	if user != "" {
		passphraseFile = credentialWord
	}
	line, err := execStart(l.command(passphraseFile, l.daemonArgs()))
	if err != nil {
		return "", err
	}
	if l.Dir != "" {
		dir := l.Dir
		if strings.HasSuffix(dir, " ") || strings.HasSuffix(dir, `\`) {
			dir += "/" // see unitPath
		}
		dir, err := unitPath(dir)
		if err != nil {
			return "", err
		}
		settings.WriteString("WorkingDirectory=-" + dir + "\n") // "-" tolerates a missing folder
	}
	for _, v := range l.Env {
		setting, err := unitVariable(v)
		if err != nil {
			return "", err
		}
		settings.WriteString(setting)
	}
	if l.PassphraseFile != "" && user != "" {
		source, err := unitPath(l.PassphraseFile)
		if err != nil {
			return "", err
		}
		settings.WriteString("LoadCredential=passphrase:" + source + "\n")
	}
	sandbox, target := userSandbox, "default.target"
	if user != "" {
		settings.WriteString("User=" + user + "\n")
		sandbox, target = systemSandbox, "multi-user.target"
	}
	if l.RunsProgram {
		sandbox = noSandbox
	}
	fmt.Fprintf(&settings, "UMask=%04o\n", l.umask())
	if l.Server != nil {
		return fmt.Sprintf(serverUnit, strings.Join(l.Server, " "), l.Identity, l.Server[0], line, settings.String(), sandbox, target), nil
	}
	return fmt.Sprintf(listenUnit, l.Identity, line, settings.String(), sandbox, target), nil
}

// credentialWord is the file in which systemd provides the passphrase. The NUL
// byte tells unitLine not to escape it. The specifier %d would need systemd 251.
const credentialWord = "\x00${CREDENTIALS_DIRECTORY}/passphrase"

// unitQuote escapes text for use between double quotes.
var unitQuote = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`, "\n", `\n`, "\r", `\r`, "\t", `\t`)

// unitVariable returns the line that sets a variable, given as NAME=VALUE.
func unitVariable(v string) (string, error) {
	if !representable(v) {
		return "", apperr.Usagef("%q contains characters that a systemd unit cannot represent", v)
	}
	return `Environment="` + unitQuote.Replace(v) + "\"\n", nil
}

// execStart returns the value of ExecStart for a program and its arguments.
func execStart(words []string) (string, error) {
	if strings.ContainsAny(words[0], `"'\$`) { // systemd refuses or misreads these in the first word
		words = append([]string{"/bin/sh", "-c", execProgram}, words...)
	}
	return unitLine(words)
}

// unitLine quotes a command line so that systemd expands nothing in it.
func unitLine(words []string) (string, error) {
	var quoted []string
	for _, w := range words {
		if w == credentialWord {
			quoted = append(quoted, w[1:])
			continue
		}
		if !representable(w) {
			return "", apperr.Usagef("%q contains characters that a systemd unit cannot represent", w)
		}
		plain := w != "" && !strings.ContainsFunc(w, func(r rune) bool { return r > 0x7e || strings.ContainsRune(" \t\n\r\"'\\;$%", r) })
		if !plain {
			w = `"` + strings.ReplaceAll(unitQuote.Replace(w), "$", "$$") + `"`
		}
		quoted = append(quoted, w)
	}
	return strings.Join(quoted, " "), nil
}

// unitPath escapes a path for a setting that does not support quotes. systemd
// would drop a trailing space and treat a trailing backslash as a line
// continuation.
func unitPath(path string) (string, error) {
	if path != termtext.Line(path) || path != strings.TrimRight(path, " \t\\") {
		return "", apperr.Usagef("%q contains characters that a systemd unit cannot represent", path)
	}
	return strings.ReplaceAll(path, "%", "%%"), nil
}

// listenUnit is formatted with the identity's name, the command line, the optional
// settings, the sandbox and the target.
const listenUnit = `[Unit]
Description=ACE messages of %s
Documentation=man:ace-listen(1)
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
NotifyAccess=main
ExecStart=%s
%sWatchdogSec=60
# A running handler gets 10 seconds to finish, then SIGTERM and 5 more seconds.
KillMode=mixed
TimeoutStopSec=30
` + unitEnd

// serverUnit is formatted with the server's command, the identity's name and the manual page,
// and then as listenUnit from the command line on.
const serverUnit = `[Unit]
Description=ace %s for %s
Documentation=man:ace-%s(1)
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
NotifyAccess=main
ExecStart=%s
%sTimeoutStopSec=30
` + unitEnd

const unitEnd = `# ace exits with 0 if the journal closes its output, so restart then too.
Restart=always
RestartSec=10
# A restart cannot fix invalid usage (2), a refused identity (12), a failed
# verification (13) or missing keys (32).
RestartPreventExitStatus=2 12 13 32
# Go also exits with 2 on a panic or the watchdog's SIGABRT. This makes it die
# by signal instead, so that it is restarted. A core dump would contain keys.
Environment=GOTRACEBACK=crash
LimitCORE=0

%s
[Install]
WantedBy=%s
`

// noSandbox replaces the restrictions if the listener runs a program of the user.
const noSandbox = `# There is no sandbox, because it would also confine your handler or passphrase command.
`

// userSandbox has the restrictions that a user's service manager can apply without
// user namespaces, which some systems disable.
const userSandbox = `NoNewPrivileges=yes
MemoryDenyWriteExecute=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM
`

// systemSandbox has the restrictions of a system unit. The unit runs under a
// person's account, so it leaves home folders accessible and omits RemoveIPC,
// which would delete the shared memory of that person's other programs.
const systemSandbox = userSandbox + `CapabilityBoundingSet=
ProtectSystem=full
PrivateTmp=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
`
