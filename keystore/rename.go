package keystore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// Rename renames an identity's folder. from and to are paths with the same
// parent.
//
// Codes: invalid_argument for a name that is taken, identity_unavailable,
// lock_busy, storage_failed.
func Rename(from, to, command string, now int64) (renamed *Store, err error) {
	s, err := Open(from)
	if err != nil {
		return nil, err
	}
	parent := filepath.Dir(to)
	names, err := lockNames(parent, command, now)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, names.Release()) }()
	lock, err := s.Lock(command, now)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	if err := checkFree(to); err != nil {
		return nil, err
	}
	if err := os.Rename(from, to); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := ownerfile.SyncDir(parent); err != nil {
		return nil, err
	}
	return Open(to)
}

// lockNames acquires the lock for creating and renaming identities in parent.
func lockNames(parent, command string, now int64) (*ownerfile.Lock, error) {
	return ownerfile.Acquire(filepath.Join(parent, ".create.lock"), command, now)
}

// checkFree fails if dir exists. The caller holds the lock from lockNames.
func checkFree(dir string) error {
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.InvalidArgument, "%s already exists: choose another name for the identity", dir)
	}
	return nil
}
