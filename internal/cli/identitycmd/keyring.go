package identitycmd

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
)

const keyringUsage = "keep the passphrase in the operating system's keyring"

// theIdentity names an identity in a prompt.
func theIdentity(name string) string {
	if name == view.UnnamedIdentity {
		return view.Identity(name)
	}
	return "the identity " + name
}

// newPassphrase returns the passphrase of a new identity, or nil for none.
func newPassphrase(ctx context.Context, a *command.Invocation, name string, inKeyring bool) ([]byte, error) {
	return choosePassphrase(ctx, a, name, inKeyring, func() ([]byte, error) { return a.AskNewPassphrase(ctx, theIdentity(name)) })
}

// newSharedPassphrase is [newPassphrase] for an identity whose recovery key gets the same one.
// Its notice avoids the word "passphrase", which scripts wait for before they type.
func newSharedPassphrase(ctx context.Context, a *command.Invocation, name string, inKeyring bool) ([]byte, error) {
	return choosePassphrase(ctx, a, name, inKeyring, func() ([]byte, error) {
		a.Say("What you type next also protects the recovery key. If you forget it, you cannot get this identity back.")
		return a.AskNewPassphrase(ctx, theIdentity(name)+" and its recovery key")
	})
}

func choosePassphrase(ctx context.Context, a *command.Invocation, name string, inKeyring bool, ask func() ([]byte, error)) ([]byte, error) {
	pass, err := a.Passphrase(ctx, name)
	switch {
	case err != nil || pass != nil:
		return pass, err
	case inKeyring:
		return keyring.Generate(), nil
	case a.Interactive() && !a.Flags.Yes && a.ConfiguredSource(name).Source != config.SourceNone:
		if pass, err = ask(); err != nil || pass != nil {
			return pass, err
		}
	}
	a.Warn("no passphrase: only file permissions protect the keys of %s", view.Identity(name))
	return nil, nil
}

// offerToStayUnlocked asks a person who has just typed the passphrase of new keys whether
// later commands may skip the prompt. The question avoids the word "passphrase", which
// scripts wait for before they type.
func offerToStayUnlocked(ctx context.Context, a *command.Invocation, id *app.Identity, pass []byte) {
	if !a.Interactive() || a.Flags.Yes || !a.UnlockWouldHelp(id) {
		return
	}
	answer, err := a.Ask(ctx, "Stay unlocked, so that your programs can use "+view.Identity(id.Name)+" without asking again? (Y/n)", "")
	if answer = strings.ToLower(answer); err == nil && (answer == "" || answer == "y" || answer == "yes") {
		a.StayUnlocked(id, pass)
	}
}

// portable returns pass if it can protect a file that must open on another machine.
// It returns nil for a passphrase that only the keyring knows.
func portable(pass []byte) []byte {
	if keyring.Generated(pass) {
		return nil
	}
	return pass
}

// defaultNextPassphrase returns the passphrase of a new next root for which the user
// has given none: the identity's, if that is portable.
func defaultNextPassphrase(a *command.Invocation, pass []byte, flag string) []byte {
	if keyring.Generated(pass) {
		a.Warn("the recovery key has no passphrase, because it must open without this keyring; keep it offline, or choose one with %s", flag)
	}
	return portable(pass)
}
