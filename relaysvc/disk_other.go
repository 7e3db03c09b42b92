//go:build !linux

package relaysvc

import "syscall"

// freeBytes returns the space available to ordinary users. On some systems, Bavail
// is negative while only root has space left.
func freeBytes(st *syscall.Statfs_t) uint64 { return uint64(max(0, st.Bavail)) * uint64(st.Bsize) }
