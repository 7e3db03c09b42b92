package cli

import (
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/keystore"
)

// checkName refuses a local name that could not be a folder of its own.
func checkName(name string) error {
	ok := name != "" && len(name) <= 64 && name[0] != '.' && name[0] != '-' && !strings.ContainsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
	})
	if !ok {
		return usagef("%q is no name for an identity: letters, digits, '-', '_' and '.', at most 64", name)
	}
	return nil
}

// identity is a local identity with its settings.
type identity struct {
	name     string
	store    *keystore.Store
	settings settings
}

// openIdentity finds the named identity.
func (a *App) openIdentity(name string) (*identity, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	store, err := keystore.Open(a.identityDir(name))
	if errors.Is(err, keystore.ErrDestroyed) {
		return nil, hintf(err, "its public log stays in %s; choose another name for another identity", a.identityDir(name))
	}
	if err != nil {
		return nil, err
	}
	// A command may have been killed while it changed the keys.
	if err := store.Settle(a.Options.Command, a.Now()); err != nil {
		a.warn("the keys of %s are changing, and the files could not be put in their places: %v", name, err)
	}
	s, err := readSettings(store.Dir())
	if err != nil {
		return nil, err
	}
	return &identity{name: name, store: store, settings: s}, nil
}

// identity finds the identity to act as: the one of --as, that of the
// configuration, or the only one.
func (a *App) identity() (*identity, error) {
	name, err := a.identityName()
	if err != nil {
		return nil, err
	}
	return a.openIdentity(name)
}

func (a *App) identityName() (string, error) {
	if a.Options.Identity != "" {
		return a.Options.Identity, nil
	}
	if a.Config().DefaultIdentity != "" {
		return a.Config().DefaultIdentity, nil
	}
	names, err := keystore.List(a.identitiesDir())
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", hintf(fault.New(fault.IdentityUnavailable, "there is no identity in %s", a.dataDir()), "run ace init")
	case len(names) > 1:
		return "", usagef("which identity? Name one with --as: %s", strings.Join(names, ", "))
	}
	return names[0], nil
}

// storePath is the endpoint's store in the folder of an identity.
func (id *identity) storePath() string { return filepath.Join(id.store.Dir(), storeFile) }

const storeFile = "store.db"

// settingsPatience is how long a change waits for another process that is
// changing the same identity.
const settingsPatience = 5 * time.Second

// changeSettings changes the settings of an identity as they are on disk now,
// under the lock of the identity: two commands at once lose nothing of each other.
// An error of change leaves them as they are. Codes: lock_busy, storage_failed.
func (a *App) changeSettings(id *identity, change func(*settings) error) (err error) {
	lock, err := a.lockIdentity(id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	s, err := readSettings(id.store.Dir())
	if err != nil {
		return err
	}
	if err := change(&s); err != nil {
		return err
	}
	if err := s.write(id.store.Dir()); err != nil {
		return err
	}
	id.settings = s
	return nil
}

// lockIdentity takes the lock of an identity, waiting for a while for whoever has
// it: changes are short.
func (a *App) lockIdentity(id *identity) (*ownerfile.Lock, error) {
	for until := time.Now().Add(settingsPatience); ; time.Sleep(20 * time.Millisecond) {
		lock, err := id.store.Lock(a.Options.Command, a.Now())
		if !errors.Is(err, fault.LockBusy) || time.Now().After(until) {
			return lock, err
		}
	}
}

// vocabulary returns the profiles that the identity knows, with it, or the
// official ones and nil where it is not clear which identity is meant.
func (a *App) vocabulary() (*identity, vocabulary, error) {
	name, err := a.identityName()
	if err != nil {
		return nil, official(), nil
	}
	id, err := a.openIdentity(name)
	if err != nil {
		return nil, nil, err
	}
	known, err := id.settings.vocabulary()
	return id, known, err
}

// note notes what happens to an identity beside its store. Not being able to is
// no reason for a command to fail.
func (a *App) note(id *identity, notes ...core.Note) {
	for i := range notes {
		notes[i].At = a.Now()
	}
	if err := core.NoteAudit(id.storePath(), notes...); err != nil {
		a.warn("the audit log could not be told: %v", err)
	}
}
