package tuicmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/tui"
)

// createIdentity runs ace init, so that the first run has all of its checks. It returns
// what that printed. The passphrase goes through standard input, and the registration
// code through the environment.
func createIdentity(ctx context.Context, o app.Options, id tui.NewIdentity) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	arguments := []string{"init", "--yes", "--no-input", "--reconnect"}
	for flag, value := range map[string]string{
		"home": o.Home, "config": o.ConfigFile, "name": id.Name, "relay": id.Relay, "handle": id.Handle, "next-root-out": id.RecoveryFile,
	} {
		if value != "" {
			arguments = append(arguments, "--"+flag+"="+value)
		}
	}
	if o.AllowLoopback {
		arguments = append(arguments, "--allow-loopback")
	}
	if len(id.Passphrase) > 0 {
		arguments = append(arguments, "--passphrase-fd=0")
	}
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, self, arguments...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(id.Passphrase), &stdout, &stderr
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { // the TUI has read those sources
		return strings.HasPrefix(variable, "ACE_PASSPHRASE_") || strings.HasPrefix(variable, "ACE_REGISTRATION_CODE")
	})
	if code := id.Code.Text(); code != "" {
		cmd.Env = append(cmd.Env, "ACE_REGISTRATION_CODE="+code)
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it cleans up first
	if err := cmd.Run(); err != nil {
		problem := strings.NewReplacer("ace: ", "", "\nhint: ", "\nHint: ").Replace(strings.TrimSpace(stderr.String()))
		return stdout.String(), errors.New(cmp.Or(problem, "ace init failed: "+err.Error()))
	}
	return stdout.String(), nil
}
