package keystore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// ReplaceStoreOptions configures [Store.ReplaceStore].
type ReplaceStoreOptions struct {
	// Snapshot is the store that [ReadBackup] unpacked and synced. It is moved, so it
	// must be on the file system of the identity's folder.
	Snapshot string
	BackupAt int64 // when the backup was created
	// Unsettled makes [Store.Restored] report the identity as pending.
	Unsettled bool
	Command   string // describes the caller to processes that find the lock busy
}

// ReplaceStore atomically replaces store.db in the identity's folder with the store
// from a backup. The keys, log and settings stay. The previous store is kept in a new
// subfolder, whose path is returned; it is "" if there was no store. No endpoint may
// have the store open.
//
// Codes: lock_busy, storage_failed.
func (s *Store) ReplaceStore(o ReplaceStoreOptions, now int64) (kept string, err error) {
	lock, err := s.Lock(o.Command, now)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	if o.Unsettled {
		if err := ownerfile.Write(filepath.Join(s.dir, restoredFile), encodeRestored(o.BackupAt, now)); err != nil {
			return "", err
		}
	}
	if kept, err = s.keepStore(now); err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	if err := os.Rename(o.Snapshot, filepath.Join(s.dir, storeFile)); err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	return kept, ownerfile.SyncDir(s.dir)
}

// keepStore saves the store's files in a new subfolder. The database is linked, so
// that it is never missing. Its log is moved, because SQLite would apply it to the next
// database.
func (s *Store) keepStore(now int64) (dir string, err error) {
	if !s.has(storeFile) && !s.has(storeFile+"-wal") {
		return "", nil
	}
	dir, err = os.MkdirTemp(s.dir, "old-store-"+time.Unix(now, 0).UTC().Format(time.DateOnly)+"-*")
	if err != nil {
		return "", err
	}
	for _, name := range []string{storeFile, storeFile + "-wal", storeFile + "-shm"} {
		keep := os.Rename
		if name == storeFile {
			keep = os.Link
		}
		if err := keep(filepath.Join(s.dir, name), filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return dir, errors.Join(ownerfile.SyncDir(dir), ownerfile.SyncDir(s.dir))
}
