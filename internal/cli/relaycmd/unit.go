package relaycmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// unitOptions holds the flags of ace relay unit.
type unitOptions struct {
	socket, backup, timer bool
	program, config       string
	domain, registration  string
	selfSigned            string
}

func newRelayUnitCmd(a *command.Invocation) *cobra.Command {
	var o unitOptions
	c := &cobra.Command{
		Use:   "unit [--domain NAME | --self-signed HOST] [--registration MODE] [--socket | --backup | --timer]",
		Short: "Print a systemd unit for the relay",
		Long: `Print a systemd service that runs the relay as a dedicated, restricted user.
That relay has its own data folder, /var/lib/ace-relay. To keep a relay that you
have started by hand, with its key and members, use ace relay install instead.

--domain, --self-signed and --registration are passed on to ace relay serve.
With one of the first two, the relay needs no configuration file. With --domain
or acme.domain in the file, the service may open port 443.

--socket prints a socket unit instead. systemd then opens the port, so the relay
can use a port below 1024 and restart without refusing connections.

--backup prints a service that saves a backup in /var/backups/ace-relay and
keeps the newest 14. --timer prints the timer that starts it daily.`,
		Example: `  ace relay unit --domain relay.example > /etc/systemd/system/ace-relay.service
  ace relay unit > /etc/systemd/system/ace-relay.service
  ace relay unit --socket > /etc/systemd/system/ace-relay.socket
  ace relay unit --backup > /etc/systemd/system/ace-relay-backup.service
  ace relay unit --timer > /etc/systemd/system/ace-relay-backup.timer`,
	}
	f := c.Flags()
	f.BoolVar(&o.socket, "socket", false, "print the socket unit instead of the service")
	f.BoolVar(&o.backup, "backup", false, "print the backup service instead")
	f.BoolVar(&o.timer, "timer", false, "print the daily timer of the backup service instead")
	f.StringVar(&o.program, "program", "", "`PATH` of the ace program (default: the running program)")
	f.StringVar(&o.config, "config", relayConfigFile, "relay configuration `FILE`")
	f.StringVar(&o.domain, "domain", "", "serve https://`NAME` with automatic TLS")
	f.StringVar(&o.selfSigned, "self-signed", "", "serve TLS at `HOST[:PORT]` with the relay's own key")
	f.StringVar(&o.registration, "registration", "", "`MODE` of registration: open or closed")
	command.OwnEnv(f, "config", relayconf.FileVariable)
	command.OwnEnv(f, "domain", relayconf.EnvName("acme.domain"))
	command.OwnEnv(f, "self-signed", relayconf.EnvName("tls.self_signed"))
	command.OwnEnv(f, "registration", relayconf.EnvName("registration"))
	return a.Leaf(c, 0, 0, nil, func(context.Context, []string) error {
		unit, err := o.text(a)
		if err != nil {
			return err
		}
		data := filepath.Join(a.DataDir(), "relay")
		if _, err := os.Stat(filepath.Join(data, devDatabase)); err == nil && !o.socket && !o.backup && !o.timer {
			a.Warn("this unit does not use your relay in %s, so that relay's members could not use it; to keep that relay running, run ace relay install instead", data)
		}
		_, err = fmt.Fprint(a.IO.Out, unit)
		return err
	})
}

// text returns the unit that the flags ask for.
func (o unitOptions) text(a *command.Invocation) (unit string, err error) {
	o.domain = cmp.Or(o.domain, a.IO.Env(relayconf.EnvName("acme.domain")))
	o.registration = cmp.Or(o.registration, a.IO.Env(relayconf.EnvName("registration")))
	o.selfSigned = cmp.Or(o.selfSigned, a.IO.Env(relayconf.EnvName("tls.self_signed")))
	address, sandbox := relayconf.DefaultListen, unprivileged
	if o.selfSigned != "" {
		l, _ := o.settings() // commandLine reports the problems
		address = strings.TrimPrefix(l.Listen, ":")
		if port, err := strconv.Atoi(address); err == nil && port < 1024 {
			sandbox = privilegedPorts
		}
	}
	if o.domain != "" || o.fileHasDomain() {
		address, sandbox = "443", privilegedPorts
	}
	switch {
	case o.socket && o.backup || o.socket && o.timer || o.backup && o.timer:
		return "", apperr.Usagef("each unit is a file of its own: pass only one of --socket, --backup and --timer")
	case o.socket:
		return fmt.Sprintf(socketUnit, address), nil
	case o.timer:
		return backupTimer, nil
	}
	if o.program == "" {
		if o.program, err = services.Program(); err != nil {
			return "", err
		}
	}
	start, err := o.commandLine()
	if o.backup {
		return fmt.Sprintf(backupUnit, o.program), err
	}
	return fmt.Sprintf(serviceUnit, start, sandbox), err
}

func noEnv(string) (string, bool) { return "", false }

// fileHasDomain reports whether the configuration file, which may not exist yet,
// turns on automatic TLS.
func (o unitOptions) fileHasDomain() bool {
	l, _ := relayconf.Load(relayconf.Source{File: o.config, Env: noEnv})
	return l.ACME.Domain != ""
}

// settings returns the relay's settings as far as the flags decide them.
func (o unitOptions) settings() (*relayconf.Loaded, []relayconf.Problem) {
	flags := map[string]string{"registration": cmp.Or(o.registration, relayconf.RegistrationOpen), "acme.domain": o.domain, "tls.self_signed": o.selfSigned}
	return relayconf.Load(relayconf.Source{Env: noEnv, Flags: flags, Development: o.domain+o.selfSigned == "", Listen: relayconf.DefaultListen, Data: "/"})
}

// commandLine returns the service's ExecStart. No part of it needs quoting.
func (o unitOptions) commandLine() (line string, err error) {
	for _, path := range []string{o.program, o.config} {
		if !filepath.IsAbs(path) || strings.ContainsAny(path, " \t\n\"'\\%$") {
			return "", apperr.Usagef("a unit needs an absolute path without spaces, quotes, backslashes, %% or $, not %q", path)
		}
	}
	l, problems := o.settings()
	if err := relayProblems(problems); err != nil {
		return "", err
	}
	line = o.program + " relay serve"
	if o.domain+o.selfSigned == "" || o.config != relayConfigFile { // the default file is read if it exists
		line += " --config " + o.config
	}
	if o.domain != "" {
		line += " --domain " + l.ACME.Domain
	}
	if o.selfSigned != "" {
		line += " --self-signed " + l.SelfSigned
	}
	if o.registration != "" {
		line += " --registration " + l.Registration
	}
	return line, nil
}

// The privileges of the service. A capability has no effect on the host's ports
// inside a user namespace, so privilegedPorts omits PrivateUsers.
const (
	unprivileged = `CapabilityBoundingSet=
PrivateUsers=yes`
	privilegedPorts = `# Automatic TLS needs port 443.
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE`
)

// serviceUnit is a format for the command line and the privileges. The store and
// the admin socket must be in the folders that systemd creates, because all others
// are read-only.
const serviceUnit = `[Unit]
Description=ACE relay
Documentation=man:ace-relay(8)
Wants=network-online.target
After=network-online.target
# Keep restarting for as long as the disk or the database is unavailable.
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=%s
ExecReload=/bin/kill -HUP $MAINPID
Environment=ACE_RELAY_DATA=%%S/ace-relay
Environment=ACE_RELAY_ADMIN_SOCKET=%%t/ace-relay/admin.sock
# Crash with SIGABRT. By default Go exits with 2, which would prevent a restart.
Environment=GOTRACEBACK=crash
WatchdogSec=30
# Must be longer than timeouts.drain.
TimeoutStopSec=60
Restart=on-failure
RestartSec=1
# A restart cannot fix invalid settings (2), a permanent error (10) or a store
# that another relay has open (31).
RestartPreventExitStatus=2 10 31

# To serve your own certificate, uncomment these lines and remove tls.cert and
# tls.key from the configuration. Restart the relay after each renewal.
#LoadCredential=tls.cert:/etc/ace/relay.crt
#LoadCredential=tls.key:/etc/ace/relay.key
#Environment=ACE_RELAY_TLS_CERT=%%t/credentials/%%n/tls.cert
#Environment=ACE_RELAY_TLS_KEY=%%t/credentials/%%n/tls.key

DynamicUser=yes
StateDirectory=ace-relay
StateDirectoryMode=0700
RuntimeDirectory=ace-relay
RuntimeDirectoryMode=0700
UMask=0077
LimitNOFILE=65536
# A core dump would contain the TLS key and queued packets.
LimitCORE=0

NoNewPrivileges=yes
%s
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
RemoveIPC=yes
LockPersonality=yes
MemoryDenyWriteExecute=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
`

// socketUnit makes systemd open the relay's port. It is a format for the address.
const socketUnit = `[Unit]
Description=ACE relay socket

[Socket]
# This address overrides the relay's listen setting.
ListenStream=%s
FileDescriptorName=relay
Backlog=4096

[Install]
WantedBy=sockets.target
`

// backupUnit is a format for the program. The service runs as root, so that the
// relay's user can neither read nor delete the backups.
const backupUnit = `[Unit]
Description=Backup of the ACE relay
After=ace-relay.service

[Service]
Type=oneshot
ExecStart=%s relay backup --admin-socket %%t/ace-relay/admin.sock -o /var/backups/ace-relay --keep 14
UMask=0077
Nice=10
NoNewPrivileges=yes
ProtectSystem=full
ProtectHome=read-only
PrivateDevices=yes
`

const backupTimer = `[Unit]
Description=Daily backup of the ACE relay

[Timer]
OnCalendar=daily
RandomizedDelaySec=1h
# Catch up on a backup that was due while the machine was off.
Persistent=true

[Install]
WantedBy=timers.target
`
