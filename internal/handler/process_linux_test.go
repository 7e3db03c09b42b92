package handler

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A handler could read ACE_PASSPHRASE in /proc/$PPID/environ. Root still can, and may
// be who runs the tests, so the kernel is asked.
func TestProcessIsClosedToRuns(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	New(Config{})
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 0 || err != nil {
		t.Errorf("dumpable %d: %v", dumpable, err)
	}
}
