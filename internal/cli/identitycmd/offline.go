package identitycmd

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/keystore"
)

func newIdentityNextRootCmd(a *command.Invocation) *cobra.Command {
	var out string
	var pass config.PassphraseSource
	c := &cobra.Command{
		Use:   "next-root -o FILE",
		Short: "Create a recovery key on an offline machine",
		Long: `Create a recovery key and print its digest. This needs no identity
and no network, so you can run it on a machine that stays offline.

Take only the digest to the machine that uses the identity, and pass it to
ace init --next-root or ace identity rotate --new-next-root. The digest is
public. The file is needed only for the following rotation or a recovery.`,
		Example: "  ace identity next-root -o /media/usb/alice.next-root",
	}
	c.Flags().StringVarP(&out, "output", "o", "", "write the key to `FILE`, which must not exist")
	command.AddOptions(&pass, c.Flags(), "next-root-passphrase", "the recovery key's passphrase")
	return a.Leaf(c, 0, 0, []any{nextRootResult{}}, func(ctx context.Context, _ []string) error { return runIdentityNextRoot(ctx, a, out, pass) })
}

// nextRootResult is the result of ace identity next-root.
type nextRootResult struct {
	Digest    string `json:"digest"`
	Path      string `json:"path"`
	Encrypted bool   `json:"encrypted"`
}

func (r nextRootResult) Render(p *view.Page) {
	p.Line("%s", r.Digest)
	if p.TTY {
		sentence(p, "Keep %s offline. On the other machine, pass the digest above to ace init --next-root, or to ace identity rotate --new-next-root.", r.Path)
	}
}

func runIdentityNextRoot(ctx context.Context, a *command.Invocation, out string, source config.PassphraseSource) error {
	a.IO.CatchSignals()
	if out == "" {
		return apperr.Usagef("-o FILE is required: choose a new file for the recovery key")
	}
	path, err := newFileOutsideData(a, "--output", "recovery key", out)
	if err != nil {
		return err
	}
	var pass []byte
	if source.Given() {
		pass, err = source.Read(ctx, a.Options.Process)
	} else if a.Interactive() && !a.Flags.Yes {
		pass, err = a.AskNewPassphrase(ctx, "the recovery key")
	}
	if err != nil {
		return err
	}
	defer clear(pass)
	digest, err := keystore.NewNextRoot(path, pass)
	if err != nil {
		return err
	}
	return a.Print(nextRootResult{digest, path, pass != nil})
}

// digestText normalises a digest that was typed in groups or in upper case.
func digestText(typed string) string { return strings.Join(strings.Fields(userinput.Word(typed)), "") }

// parseDigest checks the flag --NAME, which commits to an offline next root. It excludes
// the flags for a new file.
func parseDigest(name, typed, out string, pass config.PassphraseSource) (string, error) {
	digest := digestText(typed)
	switch {
	case !wire.IsHexDigest(digest):
		return "", apperr.SetHint(apperr.Usagef("--%s must be a digest of 64 hex digits, not %.80q", name, typed),
			"ace identity next-root prints one; to create the key on this machine, use --%s-out FILE", name)
	case out != "" || pass.Given():
		return "", apperr.Usagef("--%[1]s names a key that exists elsewhere, so --%[1]s-out and --%[1]s-passphrase flags do not apply", name)
	}
	return digest, nil
}

// acceptOfficialForm reads "--next-root DIGEST --root-file FILE" as the official
// command line does: the digest is the new next root, and the file the current one.
func (n *nextRoots) acceptOfficialForm(rootFile string) error {
	if _, err := os.Lstat(n.file); err != nil && n.digest == "" && wire.IsHexDigest(digestText(n.file)) {
		n.file, n.digest = "", n.file
	}
	if rootFile != "" && n.file != "" {
		return apperr.Usagef("--root-file and --next-root both name the current recovery key; pass one of them")
	}
	if rootFile != "" {
		n.file = rootFile
	}
	return nil
}

// ownerOfOfflineKey returns the ACE ID for a recovery key that names no identity. It
// uses --id, the supplied log, or a local identity that commits to the key.
func ownerOfOfflineKey(ctx context.Context, a *command.Invocation, file, typed string, supplied *kel.State) (string, error) {
	switch {
	case strings.Contains(typed, "@"):
		return lookupHandleOwner(ctx, a, typed)
	case typed != "":
		id, err := userinput.ACEID("--id", typed)
		return id, app.AsUsage(err)
	case supplied != nil:
		return supplied.ACEID(), nil
	}
	digest, err := userinput.Interruptible(ctx, func() (string, error) { return keystore.NextRootDigest(file) })
	names, listErr := keystore.List(a.IdentitiesDir())
	if err := errors.Join(err, listErr); err != nil {
		return "", err
	}
	for _, name := range names {
		id, err := a.FindIdentity(name)
		if err != nil || a.Options.Identity != "" && a.Options.Identity != name {
			continue
		}
		if log, err := id.Store.Log(a.Now()); err == nil && log.Next() == digest {
			return log.ACEID(), nil
		}
	}
	return "", apperr.SetHint(apperr.Usagef("%s does not name its identity, and it is not the current recovery key of one on this machine", file),
		"name the identity with --id @name@host or --id ACE_ID, or pass its log with --kel FILE")
}

func lookupHandleOwner(ctx context.Context, a *command.Invocation, typed string) (string, error) {
	handle, err := descriptor.ParseHandleAddress(userinput.Peer(typed), wire.Development)
	if err != nil {
		return "", app.AsUsage(err)
	}
	urls := wire.Production
	if app.OnLoopback(handle.Home) {
		urls = wire.Development
	}
	network, err := a.Network(ctx)
	if err != nil {
		return "", err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	return network.HandleOwner(ctx, handle, urls, a.Now())
}
