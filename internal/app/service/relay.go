package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// Relay describes a run of ace relay serve as a service of the user. It holds no secret.
type Relay struct {
	Command []string // the ace binary and its arguments
	Env     []string // NAME=VALUE
	// StopTimeout is the result of [RelayStopTimeout] for the relay's settings.
	StopTimeout time.Duration
}

func (s systemd) RelayText(r Relay) (string, error) {
	line, err := execStart(r.Command)
	if err != nil {
		return "", err
	}
	var variables strings.Builder
	for _, v := range r.Env {
		setting, err := unitVariable(v)
		if err != nil {
			return "", err
		}
		variables.WriteString(setting)
	}
	return fmt.Sprintf(relayUnit, line, variables.String(), r.StopTimeout/time.Second, userSandbox), nil
}

func (s systemd) StartAtBoot(ctx context.Context) error {
	uid := strconv.Itoa(os.Getuid())
	// The query needs no privilege, whereas the change may.
	if out, _ := s.run(ctx, "loginctl", "show-user", "--property=Linger", uid); properties(out)["Linger"] == "yes" {
		return nil
	}
	if _, err := s.run(ctx, "loginctl", "--no-ask-password", "enable-linger", uid); err != nil {
		return fmt.Errorf("%w; to change that, run sudo loginctl enable-linger %s", err, uid)
	}
	return nil
}

func (d launchd) RelayText(r Relay) (string, error) {
	return d.agent(r.Command, r.Env, 0o077, r.StopTimeout)
}

func (d launchd) StartAtBoot(context.Context) error {
	return errors.New("launchd starts a user's agents at login")
}

// relayUnit is formatted with the command line, the variables, the stop timeout and the sandbox.
const relayUnit = `[Unit]
Description=ACE relay
Documentation=man:ace-relay(8)
# A user unit cannot wait for the network, so keep restarting until its address exists.
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=%s
ExecReload=/bin/kill -HUP $MAINPID
%sWatchdogSec=30
# Must be longer than timeouts.drain.
TimeoutStopSec=%d
Restart=on-failure
RestartSec=5
UMask=0077
# A core dump would contain the TLS key and queued packets.
LimitCORE=0

%s
[Install]
WantedBy=default.target
`
