package app

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/keystore"
)

// Passphrase returns the passphrase that the options, the environment or the
// configuration of an identity give, and nil when they name no source.
func (a *App) Passphrase(ctx context.Context, identity string) ([]byte, error) {
	if s := a.Options.Passphrase; s.Given() {
		return s.Read(ctx, a.Options.Process)
	}
	if pass, ok := a.Options.Process.Getenv("ACE_PASSPHRASE"); ok {
		a.Options.Process.Unsetenv("ACE_PASSPHRASE")
		if pass != "" {
			a.usedEnvPassphrase.Store(true)
			return []byte(pass), nil
		}
	}
	a.usedEnvPassphrase.Store(false)
	return a.ConfiguredSource(identity).Read(ctx, a.Options.Process)
}

// ConfiguredSource returns the source of an identity's passphrase: its keyring entry
// if it has one, and otherwise what the configuration says.
func (a *App) ConfiguredSource(identity string) config.PassphraseSource {
	s := a.Config().Identities[identity].Passphrase
	if s.Source == "" {
		s = a.Config().Passphrase
	}
	entry := a.KeyringEntry(identity)
	if entry != "" && s.Source != config.SourceKeyring {
		s = config.PassphraseSource{Source: config.SourceKeyring}
	}
	s.Entry = entry
	return s
}

// PassphraseAttempts is how often a person can type a passphrase before the command fails.
const PassphraseAttempts = 3

// RetryMistyped returns the first passphrase from ask that open accepts. It asks again after
// [keystore.ErrPassphrase], unless the answer was empty.
func (a *App) RetryMistyped(ask func() ([]byte, error), open func(pass []byte) error) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		pass, err := ask()
		if err != nil {
			return nil, err
		}
		err = open(pass)
		if err == nil {
			return pass, nil
		}
		clear(pass)

		mistyped := len(pass) > 0 && errors.Is(err, keystore.ErrPassphrase)
		if !mistyped || a.ui.Mistyped == nil || attempt == PassphraseAttempts {
			return nil, err
		}
		a.ui.Mistyped()
	}
}

// unlockTyped opens the agent key with a passphrase from the prompt.
func (a *App) unlockTyped(id *Identity, typed []byte) (*keystore.Unlocked, error) {
	keys, err := id.Store.Unlock(typed, a.Now())
	if errors.Is(err, keystore.ErrPassphrase) {
		err = apperr.SetHint(err, "%s", a.PassphraseAdvice(id.Name)) // no source is the cause
	}
	return keys, a.WrongPassphrase(id, err, typed)
}

// AskCheckedPassphrase asks for the passphrase of an encrypted identity until it fits the keys.
func (a *App) AskCheckedPassphrase(ctx context.Context, id *Identity) ([]byte, error) {
	ask := func() ([]byte, error) { return a.askPassphrase(ctx, id.Name) }
	return a.RetryMistyped(ask, func(typed []byte) error {
		keys, err := a.unlockTyped(id, typed)
		if err != nil {
			return err
		}
		keys.Destroy()
		return nil
	})
}

func (a *App) askPassphrase(ctx context.Context, identity string) ([]byte, error) {
	if a.ui.Passphrase == nil {
		return nil, NeedsPassphrase(identity)
	}
	return a.ui.Passphrase(ctx, identity)
}

// PassphraseIfEncrypted returns an identity's passphrase, or nil if its keys have none. It asks
// the user if no source is configured.
func (a *App) PassphraseIfEncrypted(ctx context.Context, id *Identity) ([]byte, error) {
	encrypted, err := id.Store.Encrypted()
	if err != nil || !encrypted {
		return nil, err
	}

	pass, err := a.Passphrase(ctx, id.Name)
	if err != nil || pass != nil {
		return pass, err
	}
	return a.AskCheckedPassphrase(ctx, id)
}

// NeedsPassphrase returns the error for an encrypted identity whose passphrase has
// no source.
func NeedsPassphrase(identity string) error {
	return apperr.SetHint(errNeedsPassphrase(identity), sourcesHint)
}

const sourcesHint = "use --passphrase-file, --passphrase-fd, --passphrase-command or ACE_PASSPHRASE_FILE, or store it once with ace identity passphrase --keyring"

func errNeedsPassphrase(identity string) error {
	return noSourceError{fault.New(fault.IdentityUnavailable, "the identity %q needs its passphrase", identity)}
}

// noSourceError marks the error of [NeedsPassphrase].
type noSourceError struct{ error }

func (e noSourceError) Unwrap() error { return e.error }

// WrongPassphrase records a rejected passphrase in the audit log and adds a hint to
// err. It returns other errors unchanged.
func (a *App) WrongPassphrase(id *Identity, err error, pass []byte) error {
	if !errors.Is(err, fault.IdentityUnavailable) || pass == nil {
		return err
	}
	a.Note(id, core.Note{Event: audit.PassphraseRefused, Code: string(fault.IdentityUnavailable)})
	if a.KeyringEntry(id.Name) != "" && !a.Options.Passphrase.Given() {
		return apperr.DefaultHint(err, "if the keyring's passphrase is outdated, replace it: ace identity passphrase %s --keyring --passphrase-file FILE", id.Name)
	}

	advice := a.PassphraseAdvice(id.Name)
	if a.usesSharedSource(id.Name) && !a.usedEnvPassphrase.Load() {
		advice = "the configured source is shared by all identities; give " + id.Name + " its own: " + a.CommandLine(id.Name, "config set passphrase.file FILE")
	}
	if source := a.implicitSource(id.Name); source != "" && errors.Is(err, keystore.ErrPassphrase) {
		advice = "the passphrase came from " + source + "; " + advice
	}
	return apperr.DefaultHint(err, "%s", advice)
}

// implicitSource names the source of an identity's passphrase if the command line does not show it.
// Otherwise it returns "".
func (a *App) implicitSource(identity string) string {
	given := a.Options.Passphrase
	configured := a.ConfiguredSource(identity)
	switch {
	case given.File != "" && given.File == a.Options.Process.Env("ACE_PASSPHRASE_FILE"):
		return given.File + ", which ACE_PASSPHRASE_FILE names"
	case given.Given():
		return ""
	case a.usedEnvPassphrase.Load():
		return "ACE_PASSPHRASE"
	case configured.File != "":
		return configured.File + ", which the setting passphrase.file names"
	case len(configured.Command) > 0:
		return "the setting passphrase.command"
	}
	return ""
}

// PassphraseAdvice returns the next step after a wrong passphrase.
func (a *App) PassphraseAdvice(identity string) string {
	return "use the current passphrase of " + identity + "; if you have forgotten it, the recovery key keeps your contacts and rooms, unless it has the same passphrase: " +
		a.CommandLine(identity, "identity recover --next-root FILE --passphrase-lost")
}

// usesSharedSource reports whether an identity's passphrase comes from a configured file or
// command that may be meant for another identity.
func (a *App) usesSharedSource(identity string) bool {
	s := a.ConfiguredSource(identity)
	if a.Options.Passphrase.Given() || a.Config().Identities[identity].Passphrase.Source != "" || s.File == "" && len(s.Command) == 0 {
		return false
	}
	names, _ := a.Identities() // an unreadable list counts as one identity
	return len(names) > 1
}

// retrySource repeats open for as long as it fails because of the passphrase source.
func (a *App) retrySource(ctx context.Context, open func() error) error {
	for reported := ""; ; {
		err := open()
		if !errors.As(err, new(config.SourceError)) {
			return err
		}
		if err.Error() != reported && ctx.Err() == nil {
			reported = err.Error()
			a.Warn("%v; retrying every %d s", err, retrySeconds)
		}
		if !sleep(ctx, retrySeconds) {
			return apperr.SetHint(context.Cause(ctx), "the passphrase source kept failing; check it with ace doctor")
		}
	}
}
