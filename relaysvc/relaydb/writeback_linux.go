package relaydb

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// writeRange writes the changed pages in a range of f and waits for the disk. It
// returns a lost write, which the kernel may not report again. It ignores a sandbox or a
// file system that refuses the call.
func writeRange(f *os.File, offset, size int64) error {
	err := unix.SyncFileRange(int(f.Fd()), offset, size, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.ENOSPC) {
		return err
	}
	return nil
}
