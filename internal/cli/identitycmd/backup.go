package identitycmd

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/keystore"
)

func newIdentityBackupCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "backup",
		Short: "Create, verify and restore encrypted backups",
		Long: `A backup is one encrypted file with an identity's keys, key event log and
settings. With --include store it also has the rooms, contacts and messages. It
never has the recovery key, which you must keep separately.

A backup has its own passphrase. Type it at the prompt, or pass
--backup-passphrase-file, -fd or -command. The keys inside also keep the
passphrase that they had when the backup was created. If that is a random one
from the keyring, they get the backup's passphrase instead.`,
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
		Short: "Create an encrypted backup",
		Long: `Write a backup of an identity to a new file and verify it. The backup must be
saved outside the ace data folder.

By default a backup has only the keys, the key event log and the settings. Add
--include store to keep rooms, contacts and messages. This works while
ace listen runs.

The content of files is never included. Before you give up this machine, save
the received files with ace file save --all.

Prekeys are never included, so a stolen backup cannot decrypt recorded traffic.
Messages that are still in the outbox are marked expired in the backup, so that
a restore does not deliver them twice.`,
		Example:           "  ace identity backup create -o alice.backup --include store",
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.StringVarP(&o.out, "output", "o", "", "write the backup to `FILE`, which must not exist")
	f.StringSliceVar(&o.include, "include", nil, "also back up the `store`: rooms, contacts and messages")
	a.CompleteOption(c, "include", command.Fixed("store"))
	command.AddOptions(&o.pass, f, "backup-passphrase", "the backup's passphrase")
	return a.Leaf(c, 0, 1, []any{backupResult{}}, func(ctx context.Context, args []string) error {
		return runBackupCreate(ctx, a, args, o)
	})
}

func newBackupVerifyCmd(a *command.Invocation) *cobra.Command {
	var pass config.PassphraseSource
	c := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a backup without restoring it",
		Long: `Decrypt a backup and check all of its content. If the keys inside have a
passphrase, pass --passphrase-file, -fd or -command to check them too.

A restore is refused if the keys have changed since the backup. The command
warns of that if this machine has the newer keys.

The command changes nothing and does not use the network. It temporarily unpacks
the store into the ace data folder.`,
		Example: "  ace identity backup verify alice.backup",
	}
	command.AddOptions(&pass, c.Flags(), "backup-passphrase", "the backup's passphrase")
	return a.Leaf(c, 1, 1, []any{backupResult{}}, func(ctx context.Context, args []string) error {
		return runBackupVerify(ctx, a, args[0], pass)
	})
}

// The values of backupResult.Keys.
const (
	keysOpened = "opened" // decrypted, and they match the log
	keysSealed = "sealed" // not checked, because their passphrase was not given
)

// backupResult describes a verified backup.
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
	// Files is always false: a backup has the messages of files, but not their content.
	Files bool `json:"files"`

	saveFiles string
}

func (r backupResult) Render(p *view.Page) {
	p.Row("backup", r.Path)
	p.Row(p.Label("of", "identity"), p.NamedID(termtext.Line(r.Name), r.ACEID))
	p.Row(p.Label("made", "created"), p.Time(r.CreatedAt))
	if !p.TTY { // a person is told below if the keys were not checked
		p.Row("log events", p.Number(r.KELSeq+1))
		p.Row("keys", r.Keys)
	}
	if r.Messages != nil {
		p.Row("store", view.Count(int(*r.Messages), "message")+" in, "+view.Count(int(*r.Outgoing), "message")+" out")
	}
	p.Row("size", p.Number(r.Size)+" bytes")
	p.Row("sha256", r.SHA256)
	if r.Keys == keysSealed {
		sentence(p, "the keys were not checked; to check them, pass their passphrase with --passphrase-file")
	}
	if !slices.Contains(r.Includes, "store") {
		sentence(p, "this backup has no rooms, contacts or messages; to keep them, create one with --include store")
	}
	sentence(p, "the content of files is not included; to take the received ones to another machine, first run %s in an empty folder", r.saveFiles)
}

// withHint adds the command that saves the files which a backup lacks.
func (r backupResult) withHint(a *command.Invocation) backupResult {
	r.saveFiles = commandFor(a, termtext.Line(r.Name), "file save --all")
	return r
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
	for _, what := range userinput.List(o.include...) {
		if _, err := userinput.Enum("--include", what, "store"); err != nil {
			return app.AsUsage(err)
		}
	}
	path, err := backupPath(a, o.out)
	if err != nil {
		return err
	}
	id, err := named(a, args)
	if err != nil {
		return err
	}
	pass, err := a.PassphraseIfEncrypted(ctx, id)
	if err != nil {
		return err
	}
	defer clear(pass)
	sealing, err := backupPassphrase(ctx, a, o.pass, func() ([]byte, error) { return a.AskPassphraseTwice(ctx, "Passphrase for the backup") })
	if err != nil {
		return err
	}
	defer clear(sealing)
	work, remove, err := a.Scratch()
	if err != nil {
		return err
	}
	defer remove()
	progress := a.StartProgress("copying the store")
	defer progress.Stop()
	snapshot, held, err := snapshot(ctx, a, id, pass, o, work)
	if err != nil {
		return err
	}
	progress.Set("encrypting and checking the backup")
	options := keystore.BackupOptions{Path: path, Snapshot: snapshot, Passphrase: sealing, Command: a.Options.Command}
	if keyring.Generated(pass) { // the backup must restore without this keyring
		options.KeysPassphrase, pass = pass, sealing
	}
	c, err := id.Store.Backup(options, a.Now())
	if err != nil {
		return err
	}
	defer c.Destroy()
	if err := c.OpenKeys(pass); err != nil {
		return errors.Join(a.WrongPassphrase(id, err, pass), os.Remove(path))
	}
	a.Note(id, core.Note{Event: audit.BackupCreated, KELSeq: c.Seq})
	return a.Print(newBackupResult(path, c, keysOpened, held).withHint(a))
}

// backupPath validates the path of a new backup.
func backupPath(a *command.Invocation, out string) (string, error) {
	if out == "" {
		return "", apperr.Usagef("-o FILE is required")
	}
	return newFileOutsideData(a, "-o", "backup", out)
}

// snapshot copies and checks the identity's store if --include asks for it.
func snapshot(ctx context.Context, a *command.Invocation, id *app.Identity, pass []byte, o backupOptions, work string) (path string, held *store.Contents, err error) {
	if len(userinput.List(o.include...)) == 0 {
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

// backupPassphrase returns the passphrase of a backup, which is never empty. It calls ask if there
// is no source.
func backupPassphrase(ctx context.Context, a *command.Invocation, s config.PassphraseSource, ask func() ([]byte, error)) ([]byte, error) {
	if s.Given() {
		return s.Read(ctx, a.Options.Process)
	}
	if !a.CanAskPassphrase() {
		return nil, command.Declined("the backup's passphrase is required", "use --backup-passphrase-file, --backup-passphrase-fd or --backup-passphrase-command")
	}

	pass, err := ask()
	if err == nil && len(pass) == 0 {
		err = command.Declined("a backup must have a passphrase", "run the command again and type one")
	}
	return pass, err
}

// passphraseToOpen is backupPassphrase for an existing backup. It keeps the offset of f.
func passphraseToOpen(ctx context.Context, a *command.Invocation, s config.PassphraseSource, f *os.File) ([]byte, error) {
	ask := func() ([]byte, error) { return a.AskPassphrase(ctx, "Passphrase of the backup") }
	check := func(pass []byte) error {
		_, err := keystore.PeekBackup(io.NewSectionReader(f, 0, math.MaxInt64), pass)
		if len(pass) > 0 && errors.Is(err, keystore.ErrPassphrase) {
			return rekey.WithBackupHint(err)
		}
		return nil // a pipe cannot be read twice, and the caller finds any other fault
	}
	return backupPassphrase(ctx, a, s, func() ([]byte, error) { return a.RetryMistyped(ask, check) })
}

func runBackupVerify(ctx context.Context, a *command.Invocation, file string, source config.PassphraseSource) error {
	a.IO.CatchSignals()
	f, err := openBackup(a, file)
	if err != nil {
		return err
	}
	defer f.Close()
	warnIfExposed(a, "backup", f.Name())
	opening, err := passphraseToOpen(ctx, a, source, f)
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
	progress := a.StartProgress("reading the backup")
	defer progress.Stop()
	c, err := rekey.UnpackBackup(progress.Reader("reading the backup", f), opening, path, a.Now())
	if err != nil {
		return err
	}
	defer c.Destroy()
	progress.Set("checking the store")
	held, err := rekey.CheckCopy(ctx, c, path)
	progress.Stop()
	if err != nil {
		return err
	}
	keys, err := openBackupKeys(ctx, a, c, opening)
	if err != nil {
		return err
	}
	rekey.WarnIfUnrestorable(a.App, c)
	return a.Print(newBackupResult(f.Name(), c, keys, held).withHint(a))
}

// openBackup opens a backup. It accepts any mode, because the backup is encrypted.
func openBackup(a *command.Invocation, typed string) (*os.File, error) {
	path, err := a.Path(typed)
	if err != nil {
		return nil, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return nil, apperr.Usagef("%v", err)
	}
	f, err := openInterruptibly(a.Context(), path)
	if err != nil {
		return nil, apperr.Usagef("cannot read the backup: %v", err)
	}
	return f, nil
}

// openBackupKeys checks the keys in a backup if their passphrase is available. It
// returns keysOpened or keysSealed.
func openBackupKeys(ctx context.Context, a *command.Invocation, c *keystore.BackupContents, backupPass []byte) (string, error) {
	if !c.Encrypted {
		return keysOpened, c.OpenKeys(nil)
	}
	if !a.Options.Passphrase.Given() && c.OpenKeys(backupPass) == nil {
		return keysOpened, nil
	}
	pass, err := a.Passphrase(ctx, c.Name)
	if err != nil {
		return "", err
	}
	defer clear(pass)
	if portable(pass) == nil {
		return keysSealed, nil
	}
	err = c.OpenKeys(pass)
	return keysOpened, apperr.DefaultHint(err, "use the passphrase that the keys had when the backup was created")
}
