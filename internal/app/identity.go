package app

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/sys/lockname"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/keystore"
)

// CheckName rejects an identity name that is not safe as a folder name.
func CheckName(name string) error {
	ok := name != "" && len(name) <= 64 && name[0] != '.' && name[0] != '-' && !strings.ContainsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
	})
	if !ok {
		return apperr.Usagef("%q is not a valid identity name: use up to 64 letters, digits, '-', '_' or '.', not starting with '-' or '.'", name)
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
	if err := a.checkSpelling(name); err != nil {
		return nil, err
	}
	store, err := keystore.Open(a.IdentityDir(name))
	if errors.Is(err, keystore.ErrDestroyed) {
		return nil, apperr.SetHint(err, "its public log is kept in %s; give a new identity a different name", a.IdentityDir(name))
	}
	if errors.Is(err, fault.IdentityUnavailable) {
		return nil, a.explainMissing(name, err)
	}
	if err != nil {
		return nil, err
	}
	// A command may have been killed while it changed the keys.
	if err := store.Settle(a.Options.Command, a.Now()); err != nil {
		a.Warn("could not finish the key change of %s: %v", name, err)
	}
	s, err := config.ReadSettings(store.Dir())
	if err != nil {
		return nil, err
	}
	return &Identity{Name: name, Store: store, Settings: s}, nil
}

// explainMissing names the identities that exist if name is not one of them.
func (a *App) explainMissing(name string, failed error) error {
	names, err := keystore.List(a.IdentitiesDir())
	if err != nil || slices.Contains(names, name) {
		return failed
	}
	missing := fault.New(fault.IdentityUnavailable, "there is no identity %q in %s", name, a.DataDir())
	switch {
	case len(names) == 0:
		return apperr.SetHint(missing, "create it: ace init --name %s", name)
	case a.Options.Identity == "" && name == a.Config().DefaultIdentity:
		return apperr.SetHint(missing, "it is the configured default; choose %s with ace identity use NAME", spelling.List(names, "or"))
	}
	return apperr.SetHint(missing, "use %s, or create it: ace init --name %s", spelling.List(names, "or"), name)
}

// CurrentIdentity finds the identity that [App.IdentityName] selects.
func (a *App) CurrentIdentity() (*Identity, error) {
	name, err := a.IdentityName()
	if err != nil {
		return nil, err
	}
	return a.FindIdentity(name)
}

// IdentityName returns the name from --as, the configured default, the only identity,
// or the identity that was the only one before others were added.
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
		return "", apperr.SetHint(fault.New(fault.IdentityUnavailable, "there is no identity in %s", a.DataDir()), "run ace init")
	case len(names) > 1:
		if first := a.firstIdentity(names); first != "" {
			return first, nil
		}
		return "", apperr.SetHint(apperr.Usagef("there are several identities; choose one with --as: %s", strings.Join(names, ", ")),
			"to set a default, run ace identity use %s", names[0])
	}
	return names[0], nil
}

// StorePath is the endpoint's store in the folder of an identity.
func (id *Identity) StorePath() string { return filepath.Join(id.Store.Dir(), StoreFile) }

// StoreFile is the file name of the endpoint's store.
const StoreFile = "store.db"

// identityLockTimeout limits the wait for another process that is changing the same
// identity.
const identityLockTimeout = 5 * time.Second

// ChangeSettings reads, changes and writes an identity's settings under its lock, so
// concurrent commands lose no update. If change fails, nothing is written. Codes:
// lock_busy, storage_failed.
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
	before := append([]string{s.Relay}, s.MoreRelays...)
	if err := change(&s); err != nil {
		return err
	}
	a.keepRelayKeys(&s, before)
	if err := s.Write(id.Store.Dir()); err != nil {
		return err
	}
	id.Settings = s
	return nil
}

// lockIdentity acquires an identity's lock, waiting up to identityLockTimeout.
func (a *App) lockIdentity(id *Identity) (*ownerfile.Lock, error) {
	return ownerfile.Wait(context.Background(), identityLockTimeout, func() (*ownerfile.Lock, error) {
		return id.Store.Lock(a.Options.Command, a.Now())
	})
}

// Vocabulary returns the current identity and the profiles it knows. If no identity
// is selected, it returns nil and the official profiles.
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

// Note records events in an identity's audit log. A failure is only a warning.
func (a *App) Note(id *Identity, notes ...core.Note) {
	for i := range notes {
		notes[i].At = a.Now()
	}
	if err := core.NoteAudit(id.StorePath(), notes...); err != nil {
		a.Warn("could not write to the audit log: %v", err)
	}
}

// KeyEndsSoon is how many seconds before a signing key expires the warnings start.
const KeyEndsSoon = 30 * 86400

// ReceiveLock is the suffix of the lock file held by the receiving process.
const ReceiveLock = receiver.ReceiveLock

// HandlersLock is the suffix of the lock file held by the process that runs
// handlers.
const HandlersLock = lockname.Handlers
