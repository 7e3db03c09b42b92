//go:build !linux

package handler

import "syscall"

// processGroup gives a handler its own process group.
func processGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// lockedToThread runs f.
func lockedToThread(f func()) { f() }

// sealProcess does nothing here.
func sealProcess() {}
