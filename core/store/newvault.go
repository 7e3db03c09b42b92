package store

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// vaultTables returns the tables whose rows are useless without the vault key: those with a
// sealed column, and the threads, whose rules read their messages.
func (tx *Tx) vaultTables() ([]string, error) {
	return rows(tx, scanText, `SELECT name FROM sqlite_schema AS t WHERE type = 'table'
		AND (name = 'thread' OR EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE name = 'sealed'))`)
}

// LeaveVault prepares the store for a new vault key, when the old one is lost. It saves a
// [Store.Snapshot] and the stored files in the folder dir, and then deletes everything that
// the old key encrypts. Contacts, pins, names, permits and blocks stay. The store may be
// open with any key.
//
// Codes: lock_busy, storage_failed.
func (s *Store) LeaveVault(ctx context.Context, dir string, now int64) error {
	path := filepath.Join(dir, filepath.Base(s.path))
	if err := ownerfile.Create(path, nil); err != nil {
		return err
	}
	if err := s.Snapshot(ctx, path, now); err != nil {
		return err
	}
	if err := os.Rename(s.blobDir(), filepath.Join(dir, filepath.Base(s.blobDir()))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if err := ownerfile.SyncDir(dir); err != nil {
		return err
	}
	return s.Update(ctx, func(tx *Tx) error {
		tables, err := tx.vaultTables()
		if err != nil {
			return err
		}
		for _, table := range tables {
			if err := tx.script("DELETE FROM " + table); err != nil {
				return err
			}
		}
		return nil
	})
}
