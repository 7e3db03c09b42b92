package store

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
)

// Opening a store a second time dropped the lock by which other processes see that it
// is in use: the next of them to close it removed the write-ahead log, and what this
// one committed from then on was in no file.
func TestSecondOpenKeepsTheLock(t *testing.T) {
	path, key := filepath.Join(t.TempDir(), "ace", "store.db"), suite.NewSeed()
	for range 2 {
		s, err := Open(t.Context(), path, key)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const getOwnToo = 36 // F_OFD_GETLK, which also sees the locks of this process
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if err := syscall.FcntlFlock(f.Fd(), getOwnToo, &lock); err != nil || lock.Type != syscall.F_RDLCK {
		t.Errorf("lock %+v: %v", lock, err)
	}
}
