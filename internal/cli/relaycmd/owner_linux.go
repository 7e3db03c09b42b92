package relaycmd

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// keepReadAccess lets a process that has left root still read all folders. systemd
// keeps the data of a dynamic user below /var/lib/private, which only root can enter.
// If this fails, so does the access that needs it, with an error that names the file.
//
// A program with cgo, as go install builds it, can change only the calling thread. The
// caller must therefore lock its thread.
func keepReadAccess() {
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := new([2]unix.CapUserData)
	if unix.Capget(header, &sets[0]) != nil {
		return
	}
	sets[0].Effective |= sets[0].Permitted & (1 << unix.CAP_DAC_READ_SEARCH)
	if _, _, err := syscall.AllThreadsSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(header)), uintptr(unsafe.Pointer(sets)), 0); err != 0 {
		_ = unix.Capset(header, &sets[0])
	}
}
