package relaysvc

import (
	"cmp"
	"syscall"
)

// freeBytes returns the space available to ordinary users. Linux counts blocks in
// Frsize; Bsize is the preferred transfer size and can be much larger.
func freeBytes(st *syscall.Statfs_t) uint64 { return st.Bavail * uint64(cmp.Or(st.Frsize, st.Bsize)) }
