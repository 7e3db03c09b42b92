package identitycmd

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/keystore"
)

type passphraseOptions struct {
	remove   bool
	fresh    config.PassphraseSource
	nextRoot string
	nextPass config.PassphraseSource
}

func newIdentityPassphraseCmd(a *command.Invocation) *cobra.Command {
	var o passphraseOptions
	c := &cobra.Command{
		Use:   "passphrase [NAME] [--remove] [--next-root FILE]",
		Short: "Change the passphrase of an identity's keys",
		Long: `Seal the keys of an identity under another passphrase, or leave them unsealed with
--remove. The one in use comes from the usual sources (--passphrase-file and so
on), the new one from --new-passphrase-file, -fd or -command, or from the terminal.
Whatever happens on the way, all keys are under the old passphrase or all under
the new one.

The next root keeps its own passphrase, unless its file is named with --next-root:
then it gets the new one too, after the keys. A listener that runs has its keys open,
but needs the passphrase again for the next signing key: start it again with the
new one. Backups keep the passphrase they were made with.`,
		Example: `  ace identity passphrase
  ace identity passphrase work --passphrase-file old --new-passphrase-file new`,
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.BoolVar(&o.remove, "remove", false, "leave the keys unsealed")
	command.AddOptions(&o.fresh, f, "new-passphrase", "the new passphrase")
	f.StringVar(&o.nextRoot, "next-root", "", "`FILE` of the next root, to be sealed anew as well")
	command.AddOptions(&o.nextPass, f, "next-root-passphrase", "the passphrase that the next root has now")
	return a.Leaf(c, 0, 1, []any{passphraseResult{}}, func(ctx context.Context, args []string) error {
		return runIdentityPassphrase(ctx, a, args, o)
	})
}

// passphraseResult says how the keys are protected now.
type passphraseResult struct {
	Name      string  `json:"name"`
	ACEID     string  `json:"ace_id"`
	Encrypted bool    `json:"encrypted"`
	NextRoot  *string `json:"next_root"` // sealed anew as well
}

func (r passphraseResult) Render(p *view.Page) {
	what := "the keys of " + r.Name
	if r.NextRoot != nil {
		what += " and the next root in " + *r.NextRoot
	}
	if r.Encrypted {
		p.Line("%s are under the new passphrase", what)
		return
	}
	p.Line("%s have no passphrase any more", what)
}

func runIdentityPassphrase(ctx context.Context, a *command.Invocation, args []string, o passphraseOptions) error {
	a.IO.CatchSignals()
	if o.remove && o.fresh.Given() {
		return apperr.Usagef("--remove excludes a new passphrase")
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
	old, err := currentPassphrase(ctx, a, id)
	if err != nil {
		return err
	}
	defer clear(old)
	next, err := passphraseOfNextRoot(ctx, a, o, old)
	if err != nil {
		return err
	}
	defer clear(next)
	if o.nextRoot != "" { // a file that does not open is said before anything changes
		seed, err := keystore.NextRoot(o.nextRoot, log, next)
		if err != nil {
			return apperr.WithHint(err, "its passphrase comes from --next-root-passphrase-file, -fd or -command")
		}
		seed.Destroy()
	}
	fresh, err := freshPassphrase(ctx, a, id.Name, o)
	if err != nil {
		return err
	}
	defer clear(fresh)
	if err := id.Store.ChangePassphrase(old, fresh, a.Options.Command, now); err != nil {
		return a.WrongPassphrase(id, err, old)
	}
	a.Note(id, core.Note{Event: audit.PassphraseChanged})
	answer := passphraseResult{Name: id.Name, ACEID: log.ACEID(), Encrypted: fresh != nil}
	if o.nextRoot != "" {
		path, err := filepath.Abs(o.nextRoot)
		if err == nil {
			err = keystore.ChangeNextRootPassphrase(path, log, next, fresh)
		}
		if err != nil {
			return apperr.WithHint(err, "the keys are under the new passphrase already; the next root still has its old one")
		}
		answer.NextRoot = &path
	}
	if fresh == nil {
		a.Warn("no passphrase: the keys of %s are protected by the mode of their files alone", id.Name)
	}
	if _, runs, _ := ownerfile.Held(id.StorePath() + app.ReceiveLock); runs && fresh != nil {
		a.Warn("a listener runs for %s: start it again with the new passphrase, or it ends at the next signing key", id.Name)
	}
	return a.Print(answer)
}

// currentPassphrase returns the passphrase that the keys of an identity have
// now, nil for none.
func currentPassphrase(ctx context.Context, a *command.Invocation, id *app.Identity) ([]byte, error) {
	encrypted, err := id.Store.Encrypted()
	if err != nil || !encrypted {
		return nil, err
	}
	return a.UnlockPassphrase(ctx, id.Name)
}

// passphraseOfNextRoot returns the passphrase that the next root has now: its
// own where one is given, else that of the identity.
func passphraseOfNextRoot(ctx context.Context, a *command.Invocation, o passphraseOptions, old []byte) ([]byte, error) {
	switch {
	case o.nextPass.Given() && o.nextRoot == "":
		return nil, apperr.Usagef("a passphrase of the next root is given and no --next-root")
	case o.nextPass.Given():
		return o.nextPass.Read(ctx, a.Options.Process)
	case o.nextRoot != "" && a.Interactive():
		pass, err := a.AskPassphrase(ctx, "Passphrase that the next root has now (empty for none)")
		if len(pass) == 0 {
			pass = nil
		}
		return pass, err
	}
	return append([]byte(nil), old...), nil
}

// freshPassphrase returns the passphrase to be used from now on, nil for none.
func freshPassphrase(ctx context.Context, a *command.Invocation, name string, o passphraseOptions) ([]byte, error) {
	switch {
	case o.remove:
		return nil, nil
	case o.fresh.Given():
		return o.fresh.Read(ctx, a.Options.Process)
	case !a.Interactive():
		return nil, apperr.Hintf(command.Declined("no new passphrase", ""), "use --new-passphrase-file, --new-passphrase-fd or --new-passphrase-command, or --remove")
	}
	pass, err := a.AskNewPassphrase(ctx, "the identity "+name)
	if err == nil && pass == nil {
		err = command.Declined("no new passphrase", "--remove leaves the keys without one")
	}
	return pass, err
}
