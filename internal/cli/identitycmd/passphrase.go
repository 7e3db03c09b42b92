package identitycmd

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
	"github.com/ace-toolkit/ace/keystore"
)

type passphraseOptions struct {
	remove   bool
	keyring  bool
	fresh    config.PassphraseSource
	nextRoot string
	nextPass config.PassphraseSource
}

func newIdentityPassphraseCmd(a *command.Invocation) *cobra.Command {
	var o passphraseOptions
	c := &cobra.Command{
		Use:   "passphrase [NAME] [--keyring | --remove] [--next-root FILE]",
		Short: "Change the passphrase of an identity's keys",
		Long: `Encrypt an identity's keys with a new passphrase, or remove it with --remove.
Type the passphrases at the prompt, or pass the current one with
--passphrase-file and the new one with --new-passphrase-file (or -fd, -command).
The change is atomic.

--keyring stores the passphrase in the operating system's keyring, so that ace
starts without asking. The keys keep their passphrase unless you pass a new one,
and keys that have none get a random one. Any change without --keyring removes
the passphrase from the keyring.

The recovery key keeps its passphrase unless you pass --next-root.
Existing backups keep theirs. Restart a running ace listen afterwards, because
it needs the new passphrase when the signing key changes.`,
		Example: `  ace identity passphrase
  ace identity passphrase --keyring
  ace identity passphrase work --passphrase-file old --new-passphrase-file new`,
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.BoolVar(&o.remove, "remove", false, "store the keys without a passphrase")
	f.BoolVar(&o.keyring, "keyring", false, keyringUsage)
	command.AddOptions(&o.fresh, f, "new-passphrase", "the new passphrase")
	f.StringVar(&o.nextRoot, "next-root", "", "also change the passphrase of the recovery key in `FILE`")
	command.AddOptions(&o.nextPass, f, "next-root-passphrase", "the recovery key's current passphrase")
	return a.Leaf(c, 0, 1, []any{passphraseResult{}}, func(ctx context.Context, args []string) error {
		return runIdentityPassphrase(ctx, a, args, o)
	})
}

// passphraseResult says how the keys are protected now.
type passphraseResult struct {
	Name      string  `json:"name"`
	ACEID     string  `json:"ace_id"`
	Encrypted bool    `json:"encrypted"`
	NextRoot  *string `json:"next_root"` // null unless it was changed too
	Keyring   bool    `json:"keyring"`   // the passphrase is in the keyring
}

func (r passphraseResult) Render(p *view.Page) {
	what := "the keys of " + r.Name
	if r.NextRoot != nil {
		what += " and the recovery key in " + *r.NextRoot
	}
	if r.Keyring {
		sentence(p, "the passphrase of %s is now in the keyring", what)
		return
	}
	if r.Encrypted {
		sentence(p, "changed the passphrase of %s", what)
		return
	}
	sentence(p, "removed the passphrase of %s", what)
}

func runIdentityPassphrase(ctx context.Context, a *command.Invocation, args []string, o passphraseOptions) error {
	a.IO.CatchSignals()
	if o.remove && (o.fresh.Given() || o.keyring) {
		return apperr.Usagef("--remove cannot be used with a new passphrase or --keyring")
	}
	id, err := named(a, args)
	if err != nil {
		return err
	}
	now := a.Now()
	log, err := id.Store.Log(now)
	if err != nil {
		return err
	}
	old, err := a.PassphraseIfEncrypted(ctx, id)
	if err != nil {
		return err
	}
	defer clear(old)
	next, err := passphraseOfNextRoot(ctx, a, o, log, old)
	if err != nil {
		return err
	}
	defer clear(next)
	if o.nextRoot != "" { // check the file before anything changes
		seed, err := readNextRoot(ctx, o.nextRoot, log, next)
		if err != nil {
			return apperr.DefaultHint(err, "use the newest recovery key, and pass its passphrase with --next-root-passphrase-file, -fd or -command")
		}
		seed.Destroy()
		warnIfExposed(a, "recovery key", o.nextRoot)
	}
	fresh, err := freshPassphrase(ctx, a, id.Name, o, old)
	if err != nil {
		return err
	}
	defer clear(fresh)
	if o.nextRoot != "" && keyring.Generated(fresh) {
		return apperr.SetHint(apperr.Usagef("the recovery key must open without this machine's keyring, so it cannot get a random passphrase"),
			"omit --next-root, or choose a passphrase with --new-passphrase-file")
	}
	if err := a.ChangePassphrase(ctx, id, app.PassphraseChange{Old: old, New: fresh, Keyring: o.keyring}); err != nil {
		return err
	}
	a.Note(id, core.Note{Event: audit.PassphraseChanged})
	a.EndUnlock(log.ACEID())
	answer := passphraseResult{Name: id.Name, ACEID: log.ACEID(), Encrypted: fresh != nil, Keyring: o.keyring}
	if o.nextRoot != "" {
		path, err := filepath.Abs(o.nextRoot)
		if err == nil {
			err = keystore.ChangeNextRootPassphrase(path, log, next, fresh)
		}
		if err != nil {
			return apperr.DefaultHint(err, "the keys already have the new passphrase, but the recovery key still has its old one")
		}
		answer.NextRoot = &path
	}
	if fresh == nil {
		a.Warn("no passphrase: only file permissions protect the keys of %s", view.Identity(id.Name))
	}
	if file := a.ConfiguredSource(id.Name).File; file != "" && file != o.fresh.File && fresh != nil {
		a.Warn("the setting passphrase.file names %s, which ace has not changed; make sure that it holds the new passphrase", file)
	}
	if _, runs, _ := ownerfile.Held(id.StorePath() + app.ReceiveLock); runs && fresh != nil && !o.keyring {
		a.Warn("a listener is running for %s; restart it with the new passphrase before the signing key changes", view.Identity(id.Name))
	}
	return a.Print(answer)
}

// passphraseOfNextRoot returns the next root's current passphrase, which defaults to
// the identity's.
func passphraseOfNextRoot(ctx context.Context, a *command.Invocation, o passphraseOptions, log *kel.State, old []byte) ([]byte, error) {
	switch {
	case o.nextPass.Given() && o.nextRoot == "":
		return nil, apperr.Usagef("--next-root-passphrase-file, -fd and -command need --next-root FILE")
	case o.nextPass.Given():
		return o.nextPass.Read(ctx, a.Options.Process)
	case o.nextRoot != "" && a.Interactive():
		pass, err := askNextRootPassphrase(ctx, a, "Current passphrase of the recovery key (empty for none)", o.nextRoot, log)
		if len(pass) == 0 {
			pass = nil
		}
		return pass, err
	}
	return slices.Clone(portable(old)), nil
}

// freshPassphrase returns the new passphrase, or nil for --remove.
func freshPassphrase(ctx context.Context, a *command.Invocation, name string, o passphraseOptions, old []byte) ([]byte, error) {
	switch {
	case o.remove:
		return nil, nil
	case o.fresh.Given():
		return o.fresh.Read(ctx, a.Options.Process)
	case o.keyring && old != nil:
		return slices.Clone(old), nil
	case o.keyring:
		return keyring.Generate(), nil
	case !a.Interactive():
		return nil, command.Declined("no new passphrase was given", "use --new-passphrase-file, --new-passphrase-fd or --new-passphrase-command, or --keyring, or --remove")
	}
	pass, err := a.AskNewPassphrase(ctx, theIdentity(name))
	if err == nil && pass == nil {
		err = command.Declined("no new passphrase was given", "to store the keys without one, pass --remove")
	}
	return pass, err
}
