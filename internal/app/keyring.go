package app

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// keyringFile, in an identity's folder, names the keyring entry of its passphrase.
// Backups omit the file, so a restored identity does not depend on the keyring. The entry
// has a random name, because two data folders would overwrite one that was named by identity.
const keyringFile = "keyring-entry"

// maxKeyringFile limits the size of that file in bytes.
const maxKeyringFile = 4096

func (a *App) keyringPath(identity string) string {
	return filepath.Join(a.IdentityDir(identity), keyringFile)
}

// KeyringEntry returns the entry that holds an identity's passphrase, or "".
func (a *App) KeyringEntry(identity string) keyring.Entry {
	name, _ := userinput.ReadRegular(a.keyringPath(identity), maxKeyringFile) // without the name, other sources apply
	return keyring.Entry(strings.TrimSpace(string(name)))
}

// addToKeyring stores the passphrase of a new identity, and adds the file that names
// the entry to the files of its folder. undo removes the entry again.
func (a *App) addToKeyring(ctx context.Context, identity string, pass []byte, files map[string][]byte) (undo func(), err error) {
	entry, err := a.addEntry(ctx, identity, pass)
	if err != nil {
		return nil, err
	}
	files[keyringFile] = []byte(entry + "\n")
	return func() { a.DeleteKeyringEntry(ctx, identity, entry) }, nil
}

// NewKeyringFile stores the passphrase of keys that replace an identity's, and returns the
// file that names the entry. Without a passphrase, the file names none. undo removes the
// entry again.
func (a *App) NewKeyringFile(ctx context.Context, identity string, pass []byte) (files map[string][]byte, undo func(), err error) {
	files, undo = map[string][]byte{}, func() {}
	switch {
	case pass != nil:
		undo, err = a.addToKeyring(ctx, identity, pass, files)
	case a.KeyringEntry(identity) != "":
		files[keyringFile] = []byte("\n")
	}
	return files, undo, err
}

func (a *App) addEntry(ctx context.Context, identity string, pass []byte) (keyring.Entry, error) {
	entry, err := keyring.Add(ctx, pass, a.ConfiguredSource(identity).KeyringTimeout())
	return entry, apperr.SetHint(fault.Wrap(fault.IdentityUnavailable, err),
		"nothing was changed; %s and try again, or use a passphrase file instead of the keyring", keyring.UnlockHint())
}

// DeleteKeyringEntry removes an entry that is no longer used. A failure is only a
// warning.
func (a *App) DeleteKeyringEntry(ctx context.Context, identity string, entry keyring.Entry) {
	if entry == "" {
		return
	}
	if err := entry.Delete(ctx, a.ConfiguredSource(identity).KeyringTimeout()); err != nil {
		a.Warn("the unused entry %s of the service ace is still in the keyring: %v", entry, err)
	}
}

// PassphraseChange describes a change of an identity's passphrase. Old and New are
// nil for keys that are not encrypted.
type PassphraseChange struct {
	Old, New []byte
	// Keyring stores New in the keyring. Otherwise the identity stops using it.
	Keyring bool
}

// ChangePassphrase encrypts an identity's keys with a new passphrase. If it is
// interrupted, the keys open with the keyring or with a passphrase that the user gave.
func (a *App) ChangePassphrase(ctx context.Context, id *Identity, c PassphraseChange) (err error) {
	previous := a.KeyringEntry(id.Name)
	var entry keyring.Entry
	if c.Keyring {
		if entry, err = a.addEntry(ctx, id.Name, c.New); err != nil {
			return err
		}
	}
	if c.Old == nil { // only then can New be a passphrase that nobody knows yet
		if err := a.setKeyringEntry(id.Name, entry); err != nil {
			return err
		}
	}
	if err := id.Store.ChangePassphrase(c.Old, c.New, a.Options.Command, a.Now()); err != nil {
		if c.Old != nil {
			a.DeleteKeyringEntry(ctx, id.Name, entry)
		}
		return a.WrongPassphrase(id, err, c.Old)
	}
	if err := a.setKeyringEntry(id.Name, entry); err != nil {
		return apperr.SetHint(err, "the keys already have the new passphrase; pass it with --passphrase-file and run the command again")
	}
	a.DeleteKeyringEntry(ctx, id.Name, previous)
	return nil
}

func (a *App) setKeyringEntry(identity string, entry keyring.Entry) error {
	if entry != "" {
		return ownerfile.Write(a.keyringPath(identity), []byte(entry+"\n"))
	}
	if err := os.Remove(a.keyringPath(identity)); !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return nil
}

// WantsKeyring reports whether the configuration puts the passphrase of a new
// identity into the keyring.
func (a *App) WantsKeyring(identity string) bool {
	return a.ConfiguredSource(identity).Source == config.SourceKeyring
}
