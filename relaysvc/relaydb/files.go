package relaydb

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// prepareFiles creates the store's folder and file if needed, and checks their
// permissions. SQLite gives its journal files the mode of the database.
func prepareFiles(path string) error {
	if err := ownerfile.EnsureDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := ownerfile.CheckFile(path); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return fault.Wrap(fault.StorageFailed, f.Close())
}

// sidecars are the suffixes of SQLite's journal files. SQLite would apply
// leftover ones to a different database with the same name.
var sidecars = []string{"-journal", "-wal", "-shm"}

// removeStore removes an unfinished database and its journal files.
func removeStore(path string) error {
	for _, ending := range append([]string{""}, sidecars...) {
		if err := os.Remove(path + ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.StorageFailed, err)
		}
	}
	return nil
}

// follow resolves symlinks in path, because the lock and the journal files must
// be next to the real file. A missing path is returned unchanged.
func follow(path string) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	return real, ownerfile.CheckDir(filepath.Dir(real))
}

// linkNew gives the file from the name to, which must not exist. A hard link never
// replaces a file. Where link fails for another reason, as on FAT and many network
// and FUSE file systems, linkNew reserves the name and renames the file instead.
func linkNew(link func(from, to string) error, from, to string) error {
	err := link(from, to)
	if err == nil || errors.Is(err, fs.ErrExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	f, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if err = f.Close(); err == nil {
		err = os.Rename(from, to)
	}
	if err != nil {
		os.Remove(to)
	}
	return fault.Wrap(fault.StorageFailed, err)
}
