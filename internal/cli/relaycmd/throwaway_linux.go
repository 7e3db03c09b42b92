package relaycmd

import (
	"os/exec"
	"syscall"
)

// ownGroup shields a child from the terminal's signals and makes the kernel kill
// it when this process exits.
func ownGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
