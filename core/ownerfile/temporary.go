package ownerfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// temporaryPrefix starts the name of a file that is being written. Its writer locks it.
const temporaryPrefix = ".new-ace-"

// createTemporary creates a locked file with mode 0600 in dir.
func createTemporary(dir string) (*os.File, error) {
	for {
		f, err := os.CreateTemp(dir, temporaryPrefix+"*")
		if err != nil {
			return nil, err
		}
		// Where the file system has no locks, RemoveAbandoned removes nothing.
		busy := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == syscall.EWOULDBLOCK
		if _, err := os.Lstat(f.Name()); !busy && !errors.Is(err, fs.ErrNotExist) {
			return f, nil
		}
		f.Close() // RemoveAbandoned took it before it was locked
	}
}

// RemoveAbandoned deletes the temporary files that killed writers have left in dir. It
// skips files that are still being written, and any that it cannot delete.
func RemoveAbandoned(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), temporaryPrefix) || !e.Type().IsRegular() {
			continue
		}
		f, err := os.OpenFile(filepath.Join(dir, e.Name()), os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
		if err != nil {
			continue
		}
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			_ = os.Remove(f.Name())
		}
		f.Close()
	}
}
