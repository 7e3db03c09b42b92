package app

import (
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/keystore"
)

// CheckName refuses a local name that could not be a folder of its own.
func CheckName(name string) error {
	ok := name != "" && len(name) <= 64 && name[0] != '.' && name[0] != '-' && !strings.ContainsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
	})
	if !ok {
		return apperr.Usagef("%q is no name for an identity: letters, digits, '-', '_' and '.', at most 64", name)
	}
	return nil
}

// Identity is a local identity with its settings.
type Identity struct {
	Name     string
	Store    *keystore.Store
	Settings config.Settings
}

// FindIdentity finds the named identity.
func (a *App) FindIdentity(name string) (*Identity, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	store, err := keystore.Open(a.IdentityDir(name))
	if errors.Is(err, keystore.ErrDestroyed) {
		return nil, apperr.Hintf(err, "its public log stays in %s; choose another name for another identity", a.IdentityDir(name))
	}
	if err != nil {
		return nil, err
	}
	// A command may have been killed while it changed the keys.
	if err := store.Settle(a.Options.Command, a.Now()); err != nil {
		a.Warn("the keys of %s are changing, and the files could not be put in their places: %v", name, err)
	}
	s, err := config.ReadSettings(store.Dir())
	if err != nil {
		return nil, err
	}
	return &Identity{Name: name, Store: store, Settings: s}, nil
}

// CurrentIdentity finds the identity to act as: the one of --as, that of the
// configuration, or the only one.
func (a *App) CurrentIdentity() (*Identity, error) {
	name, err := a.IdentityName()
	if err != nil {
		return nil, err
	}
	return a.FindIdentity(name)
}

func (a *App) IdentityName() (string, error) {
	if a.Options.Identity != "" {
		return a.Options.Identity, nil
	}
	if a.Config().DefaultIdentity != "" {
		return a.Config().DefaultIdentity, nil
	}
	names, err := keystore.List(a.IdentitiesDir())
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", apperr.Hintf(fault.New(fault.IdentityUnavailable, "there is no identity in %s", a.DataDir()), "run ace init")
	case len(names) > 1:
		return "", apperr.Usagef("which identity? Name one with --as: %s", strings.Join(names, ", "))
	}
	return names[0], nil
}

// StorePath is the endpoint's store in the folder of an identity.
func (id *Identity) StorePath() string { return filepath.Join(id.Store.Dir(), StoreFile) }

const StoreFile = "store.db"

// settingsPatience is how long a change waits for another process that is
// changing the same identity.
const settingsPatience = 5 * time.Second

// ChangeSettings changes the settings of an identity as they are on disk now,
// under the lock of the identity: two commands at once lose nothing of each other.
// An error of change leaves them as they are. Codes: lock_busy, storage_failed.
func (a *App) ChangeSettings(id *Identity, change func(*config.Settings) error) (err error) {
	lock, err := a.lockIdentity(id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	s, err := config.ReadSettings(id.Store.Dir())
	if err != nil {
		return err
	}
	if err := change(&s); err != nil {
		return err
	}
	if err := s.Write(id.Store.Dir()); err != nil {
		return err
	}
	id.Settings = s
	return nil
}

// lockIdentity takes the lock of an identity, waiting for a while for whoever has
// it: changes are short.
func (a *App) lockIdentity(id *Identity) (*ownerfile.Lock, error) {
	for until := time.Now().Add(settingsPatience); ; time.Sleep(20 * time.Millisecond) {
		lock, err := id.Store.Lock(a.Options.Command, a.Now())
		if !errors.Is(err, fault.LockBusy) || time.Now().After(until) {
			return lock, err
		}
	}
}

// Vocabulary returns the profiles that the identity knows, with it, or the
// official ones and nil where it is not clear which identity is meant.
func (a *App) Vocabulary() (*Identity, config.Vocabulary, error) {
	name, err := a.IdentityName()
	if err != nil {
		return nil, config.Official(), nil
	}
	id, err := a.FindIdentity(name)
	if err != nil {
		return nil, nil, err
	}
	known, err := id.Settings.Vocabulary()
	return id, known, err
}

// Note notes what happens to an identity beside its store. Not being able to is
// no reason for a command to fail.
func (a *App) Note(id *Identity, notes ...core.Note) {
	for i := range notes {
		notes[i].At = a.Now()
	}
	if err := core.NoteAudit(id.StorePath(), notes...); err != nil {
		a.Warn("the audit log could not be told: %v", err)
	}
}

// KeyEndsSoon is how long before its end a signing key is warned of, in seconds.
const KeyEndsSoon = 30 * 86400

// ReceiveLock is the ending of the file beside a store that who receives has locked.
const ReceiveLock = "-receive.lock"

// HandlersLock is the same for who hands messages to a handler.
const HandlersLock = "-handlers.lock"
