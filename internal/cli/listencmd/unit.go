package listencmd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
)

func newListenUnitCmd(a *command.Invocation) *cobra.Command {
	var o unitOptions
	c := &cobra.Command{
		Use:   "unit [--exec -- COMMAND...]",
		Short: "Print a systemd unit that runs ace listen",
		Long: `Print a systemd user unit that runs ace listen for this identity, or a system
unit with --system. The unit includes the flags and the handler that you give.

The unit never contains the passphrase. With --passphrase-file, systemd passes
that file as a credential. --passphrase-command also works. With the keyring,
the service waits until you have logged in. Handlers and passphrase commands run
in the current folder, so use a permanent one.

The unit keeps your proxy and certificate variables; see ace help network.

Events go to the journal without message content (--no-content). Handler output
goes there too.

The unit sandboxes the service. The same restrictions apply to the handler,
which cannot gain privileges.`,
		Example: `  ace listen unit --exec -- ./answer >~/.config/systemd/user/ace-listen.service
  systemctl --user daemon-reload && systemctl --user enable --now ace-listen
  loginctl enable-linger`,
	}
	f := c.Flags()
	f.BoolVar(&o.system, "system", false, "print a system unit that runs as the current user")
	f.StringVar(&o.program, "program", "", "run the ace binary at `PATH` (default: this program)")
	command.SecondsVar(f, &o.poll, "poll", pollUsage)
	f.StringSliceVar(&o.types, "types", nil, "print and handle only these message `TYPES`")
	o.handlerOptions.addFlags(c)
	return a.Leaf(c, 0, -1, nil, func(_ context.Context, args []string) error {
		if err := o.handlerOptions.check(a, args, c.ArgsLenAtDash()); err != nil {
			return err
		}
		return runListenUnit(a, o, args)
	})
}

type unitOptions struct {
	system  bool
	program string
	poll    int
	types   []string
	handlerOptions
}

func runListenUnit(a *command.Invocation, o unitOptions, command []string) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	if a.Options.Passphrase.FD != nil {
		return apperr.Usagef("a unit cannot use --passphrase-fd; use --passphrase-file or --passphrase-command")
	}
	if err := checkPoll(o.poll); err != nil {
		return err
	}
	if o.types, err = messageTypes(a, o.types); err != nil {
		return err
	}
	words, credential, err := o.words(a, id.Name, command)
	if err != nil {
		return err
	}
	line, err := unitLine(words)
	if err != nil {
		return err
	}
	environment, err := unitEnvironment(a)
	if err != nil {
		return err
	}
	folder, err := unitFolder(a, command)
	if err != nil {
		return err
	}
	if err := warnIfNoPassphrase(a, id); err != nil {
		return err
	}
	owner, target := "", "default.target"
	if o.system {
		u, err := user.Current()
		if err != nil {
			return err
		}
		owner, target = "User="+u.Username+"\n", "multi-user.target"
	}
	sandbox := userSandbox
	if o.system {
		sandbox = systemSandbox
	}
	if len(command) == 0 {
		sandbox += "MemoryDenyWriteExecute=yes\n"
	}
	_, err = fmt.Fprintf(a.IO.Out, listenUnit, id.Name, line, folder, environment, credential, owner, sandbox, target)
	return err
}

// words returns the unit's command line and its LoadCredential setting.
func (o unitOptions) words(a *command.Invocation, name string, handler []string) (words []string, credential string, err error) {
	program := o.program
	switch {
	case program == "":
		program, err = command.Program()
	case strings.Contains(program, "/"): // systemd looks up a bare name but refuses a relative path
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return nil, "", err
	}
	home, err := filepath.Abs(a.DataDir())
	if err != nil {
		return nil, "", err
	}
	words = []string{program, "--home", home, "--as", name}
	if a.Options.ConfigFile != "" {
		path, err := filepath.Abs(a.Options.ConfigFile)
		if err != nil {
			return nil, "", err
		}
		words = append(words, "--config", path)
	}
	if a.Options.Relay != "" {
		words = append(words, "--relay", a.Options.Relay)
	}
	if a.Options.AllowLoopback {
		words = append(words, "--allow-loopback")
	}
	switch p := a.Options.Passphrase; {
	case p.File != "":
		path, err := filepath.Abs(p.File)
		if err != nil {
			return nil, "", err
		}
		source, err := unitPath(path)
		if err != nil {
			return nil, "", err
		}
		credential = "LoadCredential=passphrase:" + source + "\n"
		words = append(words, "--passphrase-file", credentialWord)
	case p.Shell != "":
		words = append(words, "--passphrase-command", p.Shell)
	}
	words = append(words, "listen", "--json", "--no-content", "--forever")
	if o.poll > 0 {
		words = append(words, "--poll", strconv.Itoa(o.poll))
	}
	if len(o.types) > 0 {
		words = append(words, "--types", strings.Join(o.types, ","))
	}
	more, err := o.handlerWords(a, handler)
	return append(words, more...), credential, err
}

// handlerWords returns the flags of the handler. It uses an absolute path, because
// systemd gives units a different PATH.
func (o handlerOptions) handlerWords(a *command.Invocation, argv []string) ([]string, error) {
	if o.webhook.url != "" {
		return o.webhookWords(a)
	}
	if len(argv) == 0 {
		return nil, nil
	}
	how := "--exec"
	if o.execJSON {
		how = "--exec-json"
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return nil, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	return slices.Concat([]string{how}, o.limitWords(), []string{"--", path}, argv[1:]), nil
}

// credentialWord is the file in which systemd provides the passphrase. The NUL
// byte tells unitLine not to escape it.
const credentialWord = "\x00%d/passphrase"

// unitLine quotes a command line so that systemd expands nothing in it.
func unitLine(words []string) (string, error) {
	var quoted []string
	for _, w := range words {
		if w == credentialWord {
			quoted = append(quoted, w[1:])
			continue
		}
		if w != termtext.Line(w) {
			return "", apperr.Usagef("%q contains characters that a systemd unit cannot represent", w)
		}
		plain := w != "" && !strings.ContainsFunc(w, func(r rune) bool { return r > 0x7e || strings.ContainsRune(" \t\"'\\;$%", r) })
		if !plain {
			w = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `$$`, `%`, `%%`).Replace(w) + `"`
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

// unitFolder makes the unit's commands run in the current folder, because their
// arguments may be relative paths.
func unitFolder(a *command.Invocation, command []string) (string, error) {
	if len(command) == 0 && a.Options.Passphrase.Shell == "" {
		return "", nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", apperr.Usagef("the current folder: %v", err)
	}
	if dir, err = unitPath(dir); err != nil {
		return "", err
	}
	return "WorkingDirectory=" + dir + "\n", nil
}

// warnIfNoPassphrase warns if the unit cannot unlock the keys, or cannot at boot. The
// unit is still printed, because a source may be configured later.
func warnIfNoPassphrase(a *command.Invocation, id *app.Identity) error {
	switch s := a.ConfiguredSource(id.Name); {
	case a.Options.Passphrase.Given():
		return nil
	case s.Entry != "":
		a.Warn("the passphrase of %s is in your keyring, so after a reboot this unit receives nothing until you log in; "+
			"to start at boot, set a passphrase with ace identity passphrase and pass --passphrase-file", id.Name)
		return nil
	case s.Given() || len(s.Command) > 0:
		return nil
	}
	sealed, err := id.Store.Encrypted()
	if sealed {
		a.Warn("this unit cannot start: the keys of %s need a passphrase, and a service cannot prompt or read your ACE_PASSPHRASE; "+
			"pass --passphrase-file or --passphrase-command, or configure a [passphrase] source", id.Name)
	}
	return err
}

// listenUnit is formatted with the identity's name, the command line, the working
// folder, the environment, the credential, the user, the sandbox and the target.
const listenUnit = `[Unit]
Description=ACE messages of %s
Documentation=man:ace-listen(1)
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
NotifyAccess=main
ExecStart=%s
%s%s%s%sWatchdogSec=60
# A running handler gets 10 seconds to finish, then SIGTERM and 5 more seconds.
KillMode=mixed
TimeoutStopSec=30
# ace exits with 0 if the journal closes its output, so restart then too.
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

// userSandbox has the restrictions that a user's service manager can apply without
// user namespaces, which some systems disable.
const userSandbox = `UMask=0077
NoNewPrivileges=yes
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
