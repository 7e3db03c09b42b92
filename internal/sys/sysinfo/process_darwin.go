package sysinfo

import (
	"golang.org/x/sys/unix"
)

// ParentOf returns the parent of a process, or 0 if the system does not say.
func ParentOf(pid int) int {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return 0
	}
	return int(info.Eproc.Ppid)
}

// StartOf returns a number that distinguishes a process from an earlier one with its ID, or 0 if
// the system does not say.
func StartOf(pid int) int64 {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return 0
	}
	return info.Proc.P_starttime.Nano()
}

// ArgumentsOf returns the command line of a process, or one empty word if the system does not say.
func ArgumentsOf(pid int) []string {
	line, _ := unix.SysctlRaw("kern.procargs2", pid)
	return parseProcArgs(line)
}
