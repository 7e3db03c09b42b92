package rekey

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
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

// WarnIfUnrestorable warns of an intact backup that [RestoreBackup] would refuse on a new machine.
// It uses only what this machine knows.
func WarnIfUnrestorable(a *app.App, c *keystore.BackupContents) {
	settings, err := config.ParseSettings(config.SettingsFile, c.Settings())
	if err != nil {
		a.Warn("this release cannot restore the backup, because it cannot read its settings: %v; update ace", err)
	}

	id := findByID(a, c.ACEID)
	if id == nil {
		a.Say("this machine does not have the identity, so ace cannot tell whether its keys have changed since the backup; if they have, a restore is refused")
		return
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		a.Warn("cannot compare the backup with the current keys: %v", err)
		return
	}
	if log.Seq() <= c.Seq && c.Log().Events()[log.Seq()].Hash == log.LastHash() {
		return
	}

	effect := "is refused once the relay has the new keys"
	if settings.Relay == "" {
		effect = "would bring back the replaced keys"
	}
	a.Warn("the keys have changed since this backup, so a restore on another machine %s; create a new backup: %s",
		effect, a.CommandLine(id.Name, "identity backup create -o FILE --include store"))
}

// WithBackupHint adds a hint to the error for a wrong backup passphrase.
func WithBackupHint(err error) error {
	if errors.Is(err, fault.IdentityUnavailable) {
		return apperr.DefaultHint(err, "pass the backup's own passphrase with --backup-passphrase-file, -fd or -command")
	}
	return err
}
