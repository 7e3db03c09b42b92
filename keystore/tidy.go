package keystore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
)

// Interrupted reports whether the identity in dir has an unfinished key change,
// either in progress or left by a crash. See [Store.Settle].
func Interrupted(dir string) bool {
	s := &Store{dir: dir}
	return s.has(stagingDir) || s.has(changeDir)
}

// Unfinished returns the temporary folders in parent of identities that are
// being created, or whose creation was interrupted.
//
// Code: storage_failed.
func Unfinished(parent string) (paths []string, err error) {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), unfinished) && e.IsDir() {
			paths = append(paths, filepath.Join(parent, e.Name()))
		}
	}
	return paths, nil
}

// RemoveUnfinished deletes the folders that [Unfinished] returns. They never
// became usable identities.
//
// Codes: lock_busy, which names the holder, if an identity is being created;
// storage_failed.
func RemoveUnfinished(parent, command string, now int64) (err error) {
	lock, err := lockNames(parent, command, now)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	return removeUnfinished(parent)
}
