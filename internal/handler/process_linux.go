package handler

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// processGroup makes a run the leader of a group of its own, and ends it with this
// process: what dies with it is run again, and must not run twice at a time.
func processGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// lockedToThread runs f on a thread that lives at least as long as f runs.
func lockedToThread(f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	f()
}

// sealProcess keeps the memory of this process from the runs, and with it the
// environment of its start, which /proc shows whatever was unset since. A run does
// not inherit that.
func sealProcess() {
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // messages are handled also where a filter forbids it
}
