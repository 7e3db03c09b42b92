package testsize

import (
	"os"
	"runtime/debug"
	"syscall"
)

// Tune makes a test binary faster at the cost of memory. Call it at the start of
// TestMain. GOGC and TMPDIR override it.
//
// It keeps temporary files in memory where there is room. No test depends on a real
// sync, because power loss is simulated.
func Tune() {
	CollectLess()
	const memory, room = "/dev/shm", 4 << 30
	const noExec, writable = 8, 2 // ST_NOEXEC, W_OK
	var st syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(memory, &st) == nil && uint64(st.Bavail)*uint64(st.Bsize) >= room &&
		st.Flags&noExec == 0 && syscall.Access(memory, writable) == nil {
		os.Setenv("TMPDIR", memory)
	}
}

// CollectLess makes the garbage collector run a quarter as often, unless GOGC is set.
// Tests have small heaps and make much garbage.
func CollectLess() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
