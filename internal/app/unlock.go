package app

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/keystore"
)

// agentKeys opens an identity's agent key. A passphrase in the options or the environment
// comes first, then a key in the kernel keyring, the configured source and the prompt.
func (a *App) agentKeys(ctx context.Context, id *Identity) (*keystore.Unlocked, error) {
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return nil, err
	}
	if !encrypted {
		return id.Store.Unlock(nil, a.Now())
	}
	if keys := a.keptKeys(id); keys != nil {
		return keys, nil
	}
	return a.openAgentKey(ctx, id, a.askAndOfferUnlock)
}

// OpenAgentKey opens an encrypted agent key with the passphrase, and ignores the kernel keyring.
func (a *App) OpenAgentKey(ctx context.Context, id *Identity) (*keystore.Unlocked, error) {
	return a.openAgentKey(ctx, id, a.askPassphrase)
}

// openAgentKey calls ask if there is no source, or if the source that all identities share
// does not have the passphrase of this one.
func (a *App) openAgentKey(ctx context.Context, id *Identity, ask func(context.Context, string) ([]byte, error)) (*keystore.Unlocked, error) {
	shared := a.Options.Process.Env("ACE_PASSPHRASE") == "" && a.usesSharedSource(id.Name)
	pass, err := a.Passphrase(ctx, id.Name)
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	var refused error
	if pass != nil {
		keys, err := id.Store.Unlock(pass, a.Now())
		if !shared || !errors.Is(err, keystore.ErrPassphrase) {
			return keys, a.WrongPassphrase(id, err, pass)
		}
		refused = err
	}

	var keys *keystore.Unlocked
	prompt := func() ([]byte, error) {
		typed, err := ask(ctx, id.Name)
		ask = a.askPassphrase // only the first prompt offers ace unlock
		return typed, err
	}
	typed, err := a.RetryMistyped(prompt, func(typed []byte) (err error) {
		keys, err = a.unlockTyped(id, typed)
		return err
	})
	clear(typed)
	if refused != nil && errors.As(err, new(noSourceError)) {
		return nil, a.WrongPassphrase(id, refused, pass)
	}
	return keys, err
}

// UnlockWouldHelp reports whether commands prompt for the identity's passphrase, and
// ace unlock would end that.
func (a *App) UnlockWouldHelp(id *Identity) bool {
	s := a.ConfiguredSource(id.Name)
	if a.Options.Passphrase.Given() || a.Options.Process.Env("ACE_PASSPHRASE") != "" || s.Given() || len(s.Command) > 0 {
		return false
	}
	encrypted, _ := id.Store.Encrypted() // opening the keys reports a failure
	return encrypted && unlock.Check() == nil && !a.IsUnlocked(id)
}

// IsUnlocked reports whether [App.Unlock] would use a key in the kernel keyring.
func (a *App) IsUnlocked(id *Identity) bool {
	keys := a.keptKeys(id)
	if keys != nil {
		keys.Destroy()
	}
	return keys != nil
}

// keptKeys opens the agent key with what a listener or ace unlock keeps, or returns nil.
func (a *App) keptKeys(id *Identity) *keystore.Unlocked {
	if a.Options.Passphrase.Given() || a.Options.Process.Env("ACE_PASSPHRASE") != "" {
		return nil
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return nil // opening with the passphrase reports it
	}
	open := func(key []byte) *keystore.Unlocked {
		if key == nil {
			return nil
		}
		defer clear(key)
		keys, _ := id.Store.UnlockWithFileKey(key, a.Now()) // an outdated key counts as none
		return keys
	}
	if keys := open(unlock.Borrowed(log.ACEID(), a.Options.Process.Env(unlock.Variable))); keys != nil {
		return keys
	}
	return open(unlock.Kept(log.ACEID()))
}

// askAndOfferUnlock asks for the passphrase in a command that ace unlock would serve. Its
// prompt and its error offer that command.
func (a *App) askAndOfferUnlock(ctx context.Context, identity string) ([]byte, error) {
	if unlock.Check() != nil {
		return a.askPassphrase(ctx, identity)
	}
	line := a.CommandLine(identity, "unlock")
	if a.ui.OfferUnlock != nil {
		a.ui.OfferUnlock(line)
	}
	pass, err := a.askPassphrase(ctx, identity)
	if errors.As(err, new(noSourceError)) {
		err = apperr.SetHint(errNeedsPassphrase(identity), "run %s in a terminal, or %s", line, sourcesHint)
	}
	return pass, err
}

// EndUnlock removes what ace unlock keeps, after the identity's agent key was replaced or
// erased. The kept key would still open old copies of the file. A failure is a warning.
func (a *App) EndUnlock(aceID string) {
	switch kept, err := unlock.Forget(aceID); {
	case err != nil:
		a.Warn("the key that ace unlock stored could not be removed: %v", err)
	case kept:
		a.Say("the effect of ace unlock has ended, because the identity's key file changed")
	}
}

// StayUnlocked does what ace unlock does, with a passphrase that the user has just chosen.
// It reports the result as a notice. A failure is a warning, because the identity works.
func (a *App) StayUnlocked(id *Identity, pass []byte) {
	effect, err := a.keepKey(id, pass)
	switch {
	case err != nil:
		a.Warn("%s cannot stay unlocked: %v", view.Identity(id.Name), err)
	case effect.EndsAtLogout:
		a.Say("%s is unlocked until you log out or run ace lock; after the next login, run ace unlock", view.Identity(id.Name))
	default:
		a.Say("%s is unlocked until you reboot or run ace lock; after a reboot, run ace unlock", view.Identity(id.Name))
	}
}

func (a *App) keepKey(id *Identity, pass []byte) (unlock.Effect, error) {
	keys, err := id.Store.Unlock(pass, a.Now())
	if err != nil {
		return unlock.Effect{}, err
	}
	defer keys.Destroy()
	key := keys.FileKey()
	defer clear(key)
	return unlock.Keep(keys.Identity.State().ACEID(), key, 0)
}

// NeedsUnlock reports whether err says that a passphrase has no source, and ace unlock
// would help.
func NeedsUnlock(err error) bool { return errors.As(err, new(noSourceError)) && unlock.Check() == nil }
