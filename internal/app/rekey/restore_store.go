package rekey

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/keystore"
)

// findByID returns the local identity with an ACE ID, or nil. It skips identities that
// cannot be read; [keystore.Restore] reports those.
func findByID(a *app.App, aceID string) *app.Identity {
	names, _ := a.Identities()
	for _, name := range names {
		id, err := a.FindIdentity(name)
		if err != nil {
			continue
		}
		if log, err := id.Store.Log(a.Now()); err == nil && log.ACEID() == aceID {
			return id
		}
	}
	return nil
}

// restoreStore replaces the store of an existing identity with the backup's. The local
// keys and settings stay, because they may be newer.
func (r *Restore) restoreStore(ctx context.Context, backup io.Reader, id *app.Identity) (*keystore.BackupContents, error) {
	release, err := r.app.LockListeners(id)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := r.checkReplaceable(ctx, id); err != nil {
		return nil, err
	}
	work, remove, err := r.app.Scratch()
	if err != nil {
		return nil, err
	}
	defer remove()
	snapshot := filepath.Join(work, app.StoreFile)
	c, err := UnpackBackup(backup, r.Passphrase, snapshot, r.now)
	if err != nil {
		return nil, err
	}
	defer c.Destroy()
	if r.Contents, err = CheckCopy(ctx, c, snapshot); err != nil {
		return nil, err
	}
	if err := r.checkDecrypts(ctx, id, snapshot); err != nil {
		return nil, err
	}
	log, err := id.Store.Log(r.now)
	if err != nil {
		return nil, err
	}
	r.settings = id.Settings
	if r.RelayCheck, err = r.compare(ctx, log); err != nil {
		return nil, err
	}
	r.OldStore, err = id.Store.ReplaceStore(keystore.ReplaceStoreOptions{
		Snapshot: snapshot, BackupAt: c.CreatedAt, Unsettled: r.RelayCheck != CheckNone, Command: r.app.Options.Command,
	}, r.now)
	return c, err
}

// checkReplaceable refuses to replace a store that may be intact, unless
// --replace-store is given.
func (r *Restore) checkReplaceable(ctx context.Context, id *app.Identity) error {
	if r.ReplaceStore {
		return nil
	}
	s, err := store.Examine(ctx, id.StorePath(), r.now, 0, 0)
	if err != nil || !s.Exists || s.Emptied || s.Damage != "" {
		return err
	}
	return apperr.SetHint(apperr.Usagef("the identity in the backup already exists as %s, and its store is not known to be damaged", id.Name),
		"to replace its messages and contacts with the backup's, pass --replace-store; the current store is kept in a subfolder")
}

// checkDecrypts checks that the local keys decrypt the backup's store. A recovery on a
// new machine creates a different vault key.
func (r *Restore) checkDecrypts(ctx context.Context, id *app.Identity, snapshot string) error {
	const wholeBackup = "to restore the backup's keys too, first move the folder %s out of the ace data folder"
	pass, err := r.app.PassphraseIfEncrypted(ctx, id)
	if err != nil {
		return apperr.DefaultHint(err, wholeBackup, id.Store.Dir())
	}
	defer clear(pass)
	keys, err := id.Store.Unlock(pass, r.now)
	if err != nil {
		return apperr.DefaultHint(r.app.WrongPassphrase(id, err, pass), wholeBackup, id.Store.Dir())
	}
	defer keys.Destroy()
	db, err := store.Open(ctx, snapshot, keys.Vault)
	if err != nil {
		return err
	}
	var damaged int64
	err = db.View(ctx, func(tx *store.Tx) (err error) {
		damaged, err = tx.CountDamaged()
		return err
	})
	if err := errors.Join(err, db.Close()); err != nil || damaged == 0 {
		return err
	}
	return apperr.SetHint(fault.New(fault.StorageFailed, "the keys of %s cannot decrypt the messages in the backup", id.Name), wholeBackup, id.Store.Dir())
}
