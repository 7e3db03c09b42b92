package relaydb

import (
	"errors"
	"os"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

// A checkpoint syncs megabytes at once, and a sync of the packet log would queue behind
// them at the disk. So the checkpointer first writes those pages out in slices, and sends
// wait for one slice at most. Durability still comes from SQLite's own syncs.
const (
	// minSlice is the smallest slice, in bytes.
	minSlice = 128 << 10
	// maxSlices limits the system calls for a large file.
	maxSlices = 256
	// writeBackTime limits one pass, so that a slow disk does not delay checkpoints.
	writeBackTime = 250 * time.Millisecond
)

// databaseFiles are the database and its write-ahead log, opened beside SQLite. Close
// them after all connections: closing a descriptor drops the process's locks on its file.
type databaseFiles struct{ main, wal *os.File }

// openDatabaseFiles opens the files of a database that a connection has read.
func openDatabaseFiles(path string) (files databaseFiles, err error) {
	if files.wal, err = os.Open(path + "-wal"); err != nil {
		return files, fault.Wrap(fault.StorageFailed, err)
	}
	if files.main, err = os.Open(path); err != nil {
		return files, fault.Wrap(fault.StorageFailed, errors.Join(err, files.wal.Close()))
	}
	return files, nil
}

func (f databaseFiles) close() error {
	return fault.Wrap(fault.StorageFailed, errors.Join(f.main.Close(), f.wal.Close()))
}

// writeBack writes the changed pages of f to the disk, one slice at a time. It fails
// only if the disk has lost a write. Code: storage_failed.
func writeBack(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return nil // the checkpoint's sync writes the pages
	}
	slice, start := max(minSlice, info.Size()/maxSlices), time.Now()
	for at := int64(0); at < info.Size() && time.Since(start) < writeBackTime; at += slice {
		if err := writeRange(f, at, slice); err != nil {
			return fault.Wrapf(fault.StorageFailed, err, "writing %s", f.Name())
		}
	}
	return nil
}
