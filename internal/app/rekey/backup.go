package rekey

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/keystore"
)

// UnpackBackup verifies a backup and durably writes its store, if any, to a new file.
func UnpackBackup(backup io.Reader, pass []byte, storePath string, now int64) (*keystore.BackupContents, error) {
	f, err := os.OpenFile(storePath, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	c, err := keystore.ReadBackup(backup, pass, f, now)
	written := errors.Join(f.Sync(), f.Close())
	if err != nil {
		return nil, WithBackupHint(err)
	}
	if written != nil {
		c.Destroy()
		return nil, fault.Wrap(fault.StorageFailed, written)
	}
	return c, nil
}

// CheckCopy checks the store in a backup. It returns nil if there is none.
func CheckCopy(ctx context.Context, c *keystore.BackupContents, path string) (*store.Contents, error) {
	if !c.Store {
		return nil, nil
	}
	held, err := store.CheckSnapshot(ctx, path, c.ACEID)
	return &held, err
}

// WithBackupHint adds a hint to the error for a wrong backup passphrase.
func WithBackupHint(err error) error {
	if errors.Is(err, fault.IdentityUnavailable) {
		return apperr.DefaultHint(err, "pass the backup's own passphrase with --backup-passphrase-file, -fd or -command")
	}
	return err
}
