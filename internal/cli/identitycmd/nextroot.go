package identitycmd

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// nextRoots holds the flags for the current and the new next root.
type nextRoots struct {
	file, out     string
	digest        string // of a new next root that is held elsewhere
	pass, outPass config.PassphraseSource
}

func (n *nextRoots) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&n.file, "next-root", "", "read the current recovery key from `FILE`")
	f.StringVar(&n.out, "new-next-root-out", "", "write the new recovery key to `FILE`, ideally on removable storage")
	f.StringVar(&n.digest, "new-next-root", "", "commit to the offline key with this `DIGEST` (see ace identity next-root)")
	command.AddOptions(&n.pass, f, "next-root-passphrase", "the current recovery key's passphrase")
	command.AddOptions(&n.outPass, f, "new-next-root-passphrase", "the new recovery key's passphrase")
}

// nextRootInfo is readNextRootInfo with a hint.
func nextRootInfo(ctx context.Context, path string) (aceID string, encrypted bool, err error) {
	aceID, encrypted, err = readNextRootInfo(ctx, path)
	if errors.Is(err, fault.IdentityUnavailable) {
		return "", false, apperr.SetHint(err, "pass the path of your recovery key with --next-root")
	}
	return aceID, encrypted, apperr.SetHint(err, "--next-root needs a complete copy of the newest recovery key file")
}

// startAgain is the advice for a user who cannot open the recovery key.
const startAgain = "unless you chose another, that is the passphrase that the identity had when the key was made. " +
	"Without it, the identity cannot be recovered. To start again, ask each room's owner for a new link, " +
	"and run ace --as NEW_NAME join LINK and ace identity use NEW_NAME. " +
	"For a room that you own, ask a member to run ace room create NAME --members-of ROOM"

// open decrypts the next root. pass is the identity's passphrase, the fallback.
func (n *nextRoots) open(ctx context.Context, a *command.Invocation, log *kel.State, pass []byte) (*openedNextRoot, error) {
	_, encrypted, err := nextRootInfo(ctx, n.file)
	if err != nil {
		return nil, err
	}
	warnIfExposed(a, "recovery key", n.file)

	o := &openedNextRoot{}
	switch {
	case !encrypted:
	case n.pass.Given():
		o.pass, err = n.pass.Read(ctx, a.Options.Process)
	case a.Interactive():
		o.pass, err = askNextRootPassphrase(ctx, a, "Passphrase of the recovery key", n.file, log)
	default:
		o.pass = pass
	}
	if err != nil {
		return nil, err
	}
	if o.seed, err = readNextRoot(ctx, n.file, log, o.pass); err != nil && encrypted {
		return nil, apperr.DefaultHint(err, "use the newest recovery key, and pass its passphrase with --next-root-passphrase-file, -fd or -command; %s", startAgain)
	}
	return o, apperr.DefaultHint(err, "pass the newest recovery key of this identity with --next-root")
}

// askNextRootPassphrase asks until the passphrase opens the next root in file.
func askNextRootPassphrase(ctx context.Context, a *command.Invocation, question, file string, log *kel.State) ([]byte, error) {
	ask := func() ([]byte, error) { return a.AskPassphrase(ctx, question) }
	return a.RetryMistyped(ask, func(pass []byte) error {
		seed, err := readNextRoot(ctx, file, log, pass)
		if err != nil {
			return apperr.DefaultHint(err, "use the newest recovery key and its passphrase; %s", startAgain)
		}
		seed.Destroy()
		return nil
	})
}

// path chooses the file for the new next root, as nextRootPath does for the first.
func (n *nextRoots) path(ctx context.Context, a *command.Invocation, id *app.Identity, s *config.Settings, ask bool) (path string, err error) {
	path, byDefault := n.out, a.RecoveryPath(id.Name)
	if path == "" && ask && a.Interactive() && !a.Flags.Yes && !s.Dev {
		a.Say("%s", recoveryKeyPurpose)
		if path, err = askPath(ctx, a, "File for the new recovery key", byDefault); err != nil {
			return "", err
		}
	}
	return nextRootFile(a, "--new-next-root-out", path, byDefault, s)
}

// newPass returns the new next root's passphrase. It defaults to that of the previous
// next root, and then to the identity's.
func (n *nextRoots) newPass(ctx context.Context, a *command.Invocation, last, pass []byte, name string) ([]byte, error) {
	switch {
	case n.outPass.Given():
		return n.outPass.Read(ctx, a.Options.Process)
	case a.Interactive() && !a.Flags.Yes && !a.Options.Passphrase.Given() && a.ConfiguredSource(name).Source != config.SourceNone:
		return a.AskNewPassphrase(ctx, "the new recovery key")
	case last != nil:
		return last, nil
	}
	return defaultNextPassphrase(a, pass, "--new-next-root-passphrase-file"), nil
}

// warnOfFiles tells the user what to do with the old and the new next root.
func (n *nextRoots) warnOfFiles(a *command.Invocation, s config.Settings) {
	if s.NextRoot != "" && !s.Dev {
		a.Warn("the new recovery key is on this machine: move %s to a safe place", s.NextRoot)
	}
	if _, err := os.Lstat(n.file); err == nil {
		a.Warn("%s is no longer a recovery key and now holds the root key; delete every copy of it", n.file)
	}
}

// openedNextRoot is a next root and the passphrase that opened it.
type openedNextRoot struct {
	seed *suite.Seed
	pass []byte
}

// nextRoots opens the next root of log and chooses the file and passphrase of the new
// one.
func (r *renewal) nextRoots(ctx context.Context, flags *nextRoots, log *kel.State, dryRun bool) (next rekey.NextRoots, err error) {
	if flags.digest != "" {
		if next.Digest, err = parseDigest("new-next-root", flags.digest, flags.out, flags.outPass); err != nil {
			return next, err
		}
		if next.Digest == log.Next() {
			return next, apperr.SetHint(apperr.Usagef("this is the digest of the current recovery key, which can be used only once"),
				"create another key with ace identity next-root, and pass its digest with --new-next-root")
		}
	}
	s := r.Identity.Settings
	if flags.file == "" {
		flags.file = s.NextRoot
	}
	if flags.file == "" && next.Digest != "" {
		return next, apperr.SetHint(apperr.Usagef("the digest names the new recovery key, but the file of the current one is needed too"),
			"pass --next-root FILE --new-next-root %s", next.Digest)
	}
	if flags.file == "" {
		return next, apperr.Usagef("--next-root FILE is required: ace does not know where you keep the recovery key of %s", r.Identity.Name)
	}
	opened, err := flags.open(ctx, r.a, log, r.Passphrase)
	if err != nil {
		return next, err
	}
	next.Current = opened.seed
	if next.Digest != "" {
		r.Plan.NextRootDigest = &next.Digest
		return next, nil
	}
	next.Path, err = flags.path(ctx, r.a, r.Identity, &s, !dryRun)
	if err == nil && !dryRun {
		next.Passphrase, err = flags.newPass(ctx, r.a, opened.pass, r.Passphrase, r.Identity.Name)
	}
	if err != nil {
		next.Destroy()
		return next, err
	}
	next.Remembered, r.Plan.NextRoot = s.NextRoot, &next.Path
	return next, nil
}
