package identitycmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/keystore"
)

func newIdentityBackupCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "backup",
		Short: "Keep an identity in one sealed file",
		Long: `Keep an identity in one sealed file: its keys, its log and its settings, and with
--include store its messages and contacts. The next root is never in it: it is kept
apart, or the identity could be stolen with one file.

A backup has a passphrase of its own, from --backup-passphrase-file, -fd or
-command, or from the terminal. The keys in it are besides under the passphrase
that the identity had.`,
	}, newBackupCreateCmd(a), newBackupVerifyCmd(a), newBackupRestoreCmd(a))
}

type backupOptions struct {
	out     string
	include []string
	pass    config.PassphraseSource
}

func newBackupCreateCmd(a *command.Invocation) *cobra.Command {
	var o backupOptions
	c := &cobra.Command{
		Use:   "create -o FILE [--include store] [NAME]",
		Short: "Write a backup and check it",
		Long: `Write a backup of an identity into a new file and check it: it is read back, and the
keys in it are opened, before the file gets its name. It is kept apart from what it is
a backup of: no place in the folder of all identities and their state is taken.

With --include store the messages and contacts are in it as well, while others may
be at work. Left out of the copy are the seeds of prekeys, which are deleted on
time so that past packets stay closed. What waits in the outbox at that moment is
expired in the copy and not attempted again: its receipt may come after the backup.`,
		Example:           "  ace identity backup create -o alice.backup --include store",
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.StringVarP(&o.out, "output", "o", "", "`FILE` to make; it must not exist")
	f.StringSliceVar(&o.include, "include", nil, "what else to keep: `store`")
	command.AddOptions(&o.pass, f, "backup-passphrase", "the passphrase of the backup")
	return a.Leaf(c, 0, 1, []any{backupResult{}}, func(ctx context.Context, args []string) error {
		return runBackupCreate(ctx, a, args, o)
	})
}

func newBackupVerifyCmd(a *command.Invocation) *cobra.Command {
	var pass config.PassphraseSource
	c := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a backup without restoring it",
		Long: `Read a backup to its end and check all that is in it. Keys that are under a
passphrase are opened when one of the usual sources (--passphrase-file and so on)
gives it. Nothing is changed and no relay is asked. The copy of a store is written
to a folder of yours for the time of the check.`,
	}
	command.AddOptions(&pass, c.Flags(), "backup-passphrase", "the passphrase of the backup")
	return a.Leaf(c, 1, 1, []any{backupResult{}}, func(ctx context.Context, args []string) error {
		return runBackupVerify(ctx, a, args[0], pass)
	})
}

// The values of a backup's keys.
const (
	keysOpened = "opened" // and they are those of the log
	keysSealed = "sealed" // under a passphrase that was not given
)

// backupResult describes a backup that was read to its end.
type backupResult struct {
	Path      string   `json:"path"`
	Name      string   `json:"name"`
	ACEID     string   `json:"ace_id"`
	KELSeq    int64    `json:"kel_seq"`
	CreatedAt int64    `json:"created_at"`
	Includes  []string `json:"includes"`
	Keys      string   `json:"keys"` // opened or sealed
	Encrypted bool     `json:"encrypted"`
	// Messages and Outgoing are counted in the copy of the store.
	Messages *int64 `json:"messages"`
	Outgoing *int64 `json:"outgoing"`
	SHA256   string `json:"sha256"`
	Size     int64  `json:"size"`
}

func (r backupResult) Render(p *view.Page) {
	p.Row("backup", r.Path)
	p.Row("of", termtext.Line(r.Name)+" "+r.ACEID)
	p.Row("made", p.Time(r.CreatedAt))
	p.Row("log events", p.Number(r.KELSeq+1))
	p.Row("keys", r.Keys)
	if r.Messages != nil {
		p.Row("store", view.Count(int(*r.Messages), "message")+" in, "+view.Count(int(*r.Outgoing), "message")+" out")
	}
	p.Row("size", p.Number(r.Size)+" bytes")
	p.Row("sha256", r.SHA256)
}

func newBackupResult(path string, c *keystore.BackupContents, keys string, held *store.Contents) backupResult {
	r := backupResult{
		Path: path, Name: c.Name, ACEID: c.ACEID, KELSeq: c.Seq, CreatedAt: c.CreatedAt, Includes: []string{"keys", "settings"},
		Keys: keys, Encrypted: c.Encrypted, SHA256: c.SHA256, Size: c.Size,
	}
	if held != nil {
		r.Includes = append(r.Includes, "store")
		r.Messages, r.Outgoing = &held.Messages, &held.Outgoing
	}
	return r
}

func runBackupCreate(ctx context.Context, a *command.Invocation, args []string, o backupOptions) error {
	a.IO.CatchSignals()
	path, err := backupPath(a, o.out)
	if err != nil {
		return err
	}
	id, err := named(a, args)
	if err != nil {
		return err
	}
	pass, err := currentPassphrase(ctx, a, id)
	if err != nil {
		return err
	}
	defer clear(pass)
	sealing, err := backupPassphrase(ctx, a, o.pass, true)
	if err != nil {
		return err
	}
	defer clear(sealing)
	work, remove, err := a.Scratch()
	if err != nil {
		return err
	}
	defer remove()
	snapshot, held, err := snapshot(ctx, a, id, pass, o, work)
	if err != nil {
		return err
	}
	c, err := id.Store.Backup(keystore.BackupOptions{Path: path, Snapshot: snapshot, Passphrase: sealing, Command: a.Options.Command}, a.Now())
	if err != nil {
		return err
	}
	defer c.Destroy()
	if err := c.OpenKeys(pass); err != nil {
		return errors.Join(a.WrongPassphrase(id, err, pass), os.Remove(path))
	}
	a.Note(id, core.Note{Event: audit.BackupCreated, KELSeq: c.Seq})
	return a.Print(newBackupResult(path, c, keysOpened, held))
}

// backupPath is the file of a new backup.
func backupPath(a *command.Invocation, out string) (string, error) {
	if out == "" {
		return "", apperr.Usagef("-o FILE is required")
	}
	return newFileApart(a, "-o", "backup", out)
}

// snapshot copies the store of an identity, where it was asked for, and checks
// the copy.
func snapshot(ctx context.Context, a *command.Invocation, id *app.Identity, pass []byte, o backupOptions, work string) (path string, held *store.Contents, err error) {
	for _, what := range o.include {
		if what != "store" {
			return "", nil, apperr.Usagef("--include takes store, not %q", what)
		}
	}
	if len(o.include) == 0 {
		return "", nil, nil
	}
	s, err := a.OpenSession(ctx, id, pass)
	if err != nil {
		return "", nil, err
	}
	defer s.Close()
	path = filepath.Join(work, "store.db")
	if err := s.Endpoint().Snapshot(ctx, path); err != nil {
		return "", nil, err
	}
	c, err := store.CheckSnapshot(ctx, path, s.ACEID())
	return path, &c, err
}

// backupPassphrase returns the passphrase of a backup, which always has one.
func backupPassphrase(ctx context.Context, a *command.Invocation, s config.PassphraseSource, fresh bool) (pass []byte, err error) {
	switch {
	case s.Given():
		return s.Read(ctx, a.Options.Process)
	case !a.Interactive():
		return nil, apperr.Hintf(command.Declined("no passphrase of the backup", ""), "use --backup-passphrase-file, --backup-passphrase-fd or --backup-passphrase-command")
	case fresh:
		pass, err = a.AskNewPassphrase(ctx, "the backup")
	default:
		pass, err = a.AskPassphrase(ctx, "Passphrase of the backup")
	}
	if err == nil && len(pass) == 0 {
		err = command.Declined("no passphrase of the backup", "a backup always has one")
	}
	return pass, err
}

func runBackupVerify(ctx context.Context, a *command.Invocation, file string, source config.PassphraseSource) error {
	a.IO.CatchSignals()
	f, err := openBackup(file)
	if err != nil {
		return err
	}
	defer f.Close()
	opening, err := backupPassphrase(ctx, a, source, false)
	if err != nil {
		return err
	}
	defer clear(opening)
	work, remove, err := a.Scratch()
	if err != nil {
		return err
	}
	defer remove()
	path := filepath.Join(work, "store.db")
	copied, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	c, err := keystore.ReadBackup(f, opening, copied, a.Now())
	if err := errors.Join(unreadable(err), copied.Close()); err != nil {
		return err
	}
	defer c.Destroy()
	held, err := checkCopy(ctx, c, path)
	if err != nil {
		return err
	}
	keys, err := openBackupKeys(ctx, a, c)
	if err != nil {
		return err
	}
	return a.Print(newBackupResult(f.Name(), c, keys, held))
}

// unreadable says what helps with a backup that does not open.
func unreadable(err error) error {
	if errors.Is(err, fault.IdentityUnavailable) {
		return apperr.WithHint(err, "give the passphrase that the backup was made with: --backup-passphrase-file, -fd or -command")
	}
	return err
}

// openBackup opens the file of a backup, which may lie on any medium: what is in
// it is sealed.
func openBackup(file string) (*os.File, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, apperr.Usagef("%v", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, apperr.Usagef("%v", err)
	}
	return f, nil
}

// checkCopy checks the copy of a store that a backup has, nil for none.
func checkCopy(ctx context.Context, c *keystore.BackupContents, path string) (*store.Contents, error) {
	if !c.Store {
		return nil, nil
	}
	held, err := store.CheckSnapshot(ctx, path, c.ACEID)
	return &held, err
}

// openBackupKeys opens the keys in a backup as far as that is possible, and says
// how far it was.
func openBackupKeys(ctx context.Context, a *command.Invocation, c *keystore.BackupContents) (string, error) {
	if !c.Encrypted {
		return keysOpened, c.OpenKeys(nil)
	}
	pass, err := a.Passphrase(ctx, c.Name)
	if err != nil {
		return "", err
	}
	if pass == nil {
		return keysSealed, nil
	}
	defer clear(pass)
	err = c.OpenKeys(pass)
	return keysOpened, apperr.WithHint(err, "give the passphrase that the keys had when the backup was made")
}
