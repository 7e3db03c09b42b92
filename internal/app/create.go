package app

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/keystore"
)

// signingKeyLifetime is the lifetime of a new identity's signing key, in seconds.
const signingKeyLifetime = 180 * 86400

// creationTimeout limits the wait for other processes that create identities in the same
// data folder. Each may spend seconds on its passphrase.
const creationTimeout = 2 * time.Minute

// NewIdentity describes the folder of an identity that is not on this machine yet.
type NewIdentity struct {
	Name           string
	Settings       config.Settings
	Passphrase     []byte // nil leaves the keys unencrypted
	Keyring        bool   // store Passphrase in the keyring
	NextRootPath   string // the file to create for the recovery key
	NextRootDigest string // instead of NextRootPath: commit to a recovery key that is held elsewhere
	NextPassphrase []byte // nil leaves the recovery key unencrypted
}

// CreateIdentity creates an identity and its recovery key. It publishes nothing. If another
// process takes the default file for the recovery key first, it uses the next one, which
// Settings.NextRoot of the result names.
func (a *App) CreateIdentity(ctx context.Context, n NewIdentity) (*Identity, error) {
	usesDefaultFile := n.NextRootPath != "" && n.NextRootPath == n.Settings.NextRoot
	for {
		id, err := a.createFolder(ctx, n, func(o keystore.CreateOptions) (*keystore.Store, error) {
			o.Lifetime = signingKeyLifetime
			return keystore.Create(o, a.Now())
		})
		if !usesDefaultFile || !errors.Is(err, fault.InvalidArgument) {
			return id, err
		}

		free := a.RecoveryPath(n.Name)
		if free == n.NextRootPath {
			return nil, err
		}
		n.NextRootPath = free
		n.Settings.NextRoot = free
	}
}

// RecoveredKeys is what [App.CreateRecovered] needs to continue an existing log.
type RecoveredKeys struct {
	Log           *kel.State
	NextRoot      *suite.Seed
	Now, NotAfter int64 // the time of the new events, and when the new signing key expires
	ExtraKeys     int   // see [keystore.Rotation.ExtraDelegations]
}

// CreateRecovered recovers an identity into a new folder. It publishes nothing.
func (a *App) CreateRecovered(ctx context.Context, n NewIdentity, k RecoveredKeys) (*Identity, error) {
	return a.createFolder(ctx, n, func(o keystore.CreateOptions) (*keystore.Store, error) {
		o.Lifetime = k.NotAfter - k.Now
		o.ExtraDelegations = k.ExtraKeys
		return keystore.CreateRecovered(o, k.Log, k.NextRoot, k.Now)
	})
}

func (a *App) createFolder(ctx context.Context, n NewIdentity, create func(keystore.CreateOptions) (*keystore.Store, error)) (*Identity, error) {
	if err := a.KeepDefault(n.Name); err != nil {
		return nil, err
	}
	files, undo := map[string][]byte{}, func() {}
	a.keepRelayKeys(&n.Settings, nil)
	a.keepCode(&n.Settings, files)
	var err error
	if files[config.SettingsFile], err = n.Settings.Encode(); err != nil {
		return nil, err
	}
	if n.Keyring {
		if undo, err = a.addToKeyring(ctx, n.Name, n.Passphrase, files); err != nil {
			return nil, err
		}
	}

	options := keystore.CreateOptions{
		Dir: a.IdentityDir(n.Name), NextRootPath: n.NextRootPath, NextRootDigest: n.NextRootDigest, Files: files,
		Passphrase: n.Passphrase, NextPassphrase: n.NextPassphrase, Command: a.Options.Command,
	}
	var store *keystore.Store
	_, err = ownerfile.Wait(ctx, creationTimeout, func() (_ *ownerfile.Lock, err error) {
		store, err = create(options) // it takes and releases the lock
		return nil, err
	})
	if err != nil {
		if a.KeyringEntry(n.Name) == "" { // an error after the folder appeared must not lock its keys
			undo()
		}
		return nil, err
	}
	return &Identity{Name: n.Name, Store: store, Settings: n.Settings}, nil
}
