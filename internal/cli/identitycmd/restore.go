package identitycmd

import (
	"context"
	"errors"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/keystore"
)

type restoreOptions struct {
	name    string
	pass    config.PassphraseSource
	offline bool
}

func newBackupRestoreCmd(a *command.Invocation) *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore FILE [--name NAME]",
		Short: "Make an identity of a backup",
		Long: `Make an identity of a backup, under a name that is free. It is refused where the
same identity is there already, or was destroyed here after it had signed more, and
when the home relay knows of events that the backup lacks: two installations would
sign different events, and peers would believe neither. End the other installation
before.

A relay that does not answer is asked again by the first command that needs it;
until then no event can be signed. That command also publishes a new descriptor
with a new prekey before anything is received. Each admitted peer gets a request
with that descriptor, by the next upkeep and ahead of the first message to it: the
key of the one it holds is in no backup, so that its receipts would not open.

What happened after the backup is not in it. Messages that were handled since may
come again, so what they cause has to bear that. Messages that waited are expired:
their outcome is unknown until a receipt comes, and sending them again is yours to
decide. Who was blocked since is not, at this end.`,
		Example: "  ace identity backup restore alice.backup",
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "", "local `NAME` of the identity (default the one it had)")
	f.BoolVar(&o.offline, "offline", false, "do not ask the relay now")
	command.AddOptions(&o.pass, f, "backup-passphrase", "the passphrase of the backup")
	return a.Leaf(c, 1, 1, []any{restoredResult{}}, func(ctx context.Context, args []string) error {
		return runBackupRestore(ctx, a, args[0], o)
	})
}

// The values of a restored identity's relay_check besides those of core.
const (
	checkNone    = "no_relay"  // the identity has no relay
	checkOffline = "offline"   // not asked
	checkFailed  = "no_answer" // asked in vain
)

// restoredResult is an identity made of a backup.
type restoredResult struct {
	identityResult
	BackupAt int64    `json:"backup_at"`
	Includes []string `json:"includes"`
	// RelayCheck is how the log compares with the relay's: same, behind, unknown,
	// no_relay, offline or no_answer.
	RelayCheck string `json:"relay_check"`
	// Pending is true until a command has settled with the relay that nobody
	// knows of later events.
	Pending bool `json:"pending"`
}

func (r restoredResult) Render(p *view.Page) {
	p.Line("restored %s, as it was %s: %s", r.Name, p.Time(r.BackupAt), r.ACEID)
	switch r.RelayCheck {
	case string(core.LogSame):
		p.Line("its relay has the same log")
	case string(core.LogBehind):
		p.Line("its relay has an older log")
	case string(core.LogUnknown):
		p.Line("its relay serves nothing of it")
	case checkNone:
		p.Line("it has no relay")
	default:
		p.Line("its relay was not asked for the log")
	}
	if r.Pending {
		p.Line("it signs no event before it has registered there: ace --as %s publish", r.Name)
	}
}

func runBackupRestore(ctx context.Context, a *command.Invocation, file string, o restoreOptions) error {
	a.IO.CatchSignals()
	f, err := openBackup(file)
	if err != nil {
		return err
	}
	defer f.Close()
	pass, err := backupPassphrase(ctx, a, o.pass, false)
	if err != nil {
		return err
	}
	defer clear(pass)
	now := a.Now()
	if o.name == "" {
		if o.name, err = nameInBackup(a, file, pass); err != nil {
			return unreadable(err)
		}
	}
	if err := app.CheckName(o.name); err != nil {
		return apperr.Hintf(err, "choose another one with --name")
	}
	r := &restoring{Invocation: a, offline: o.offline, now: now}
	s, c, err := keystore.Restore(f, keystore.RestoreOptions{
		Dir: a.IdentityDir(o.name), Passphrase: pass, Command: a.Options.Command,
		Check: func(c *keystore.BackupContents, path string) (bool, error) { return r.check(ctx, c, path) },
	}, now)
	switch {
	case errors.Is(err, fault.InvalidArgument):
		return apperr.Hintf(&apperr.StatusError{Status: apperr.ExitUsage, Code: "", Err: err}, "choose another name with --name, or another --home")
	case err != nil:
		return unreadable(err)
	}
	_, pending, err := s.Restored()
	if err != nil {
		return err
	}
	restored := &app.Identity{Name: o.name, Store: s, Settings: r.settings}
	a.Note(restored, core.Note{Event: audit.BackupRestored, KELSeq: c.Seq})
	answer := restoredResult{BackupAt: c.CreatedAt, Includes: newBackupResult("", c, "", r.held).Includes, RelayCheck: r.verdict, Pending: pending}
	if answer.identityResult, err = describe(a, restored); err != nil {
		return err
	}
	return a.Print(answer)
}

// nameInBackup reads the name that an identity had, which only the sealed part
// of a backup says.
func nameInBackup(a *command.Invocation, file string, pass []byte) (string, error) {
	f, err := openBackup(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := keystore.PeekBackup(f, pass)
	return info.Name, err
}

// restoring is one restore.
type restoring struct {
	*command.Invocation
	offline  bool
	now      int64
	settings config.Settings
	held     *store.Contents
	verdict  string // relay_check
}

// check looks at a backup before it becomes an identity. Only one without a relay
// has nobody to settle with.
func (r *restoring) check(ctx context.Context, c *keystore.BackupContents, path string) (unsettled bool, err error) {
	meta, err := toml.Decode(string(c.Settings()), &r.settings)
	if err != nil || len(meta.Undecoded()) > 0 {
		return false, fault.New(fault.StorageFailed, "the settings in the backup are those of another program: %v", err)
	}
	if r.held, err = checkCopy(ctx, c, path); err != nil {
		return false, err
	}
	r.verdict, err = r.compare(ctx, c)
	return r.verdict != checkNone, err
}

// compare asks the home relay for its log. A relay that does not answer is no
// reason not to restore: nothing is signed before it has.
func (r *restoring) compare(ctx context.Context, c *keystore.BackupContents) (string, error) {
	switch {
	case r.settings.Relay == "":
		return checkNone, nil
	case r.offline:
		return checkOffline, nil
	}
	ctx, cancel := r.Deadline(ctx)
	defer cancel()
	policy := wire.Production
	if r.settings.Dev || r.Options.AllowLoopback {
		policy = wire.Development
	}
	found, err := core.CompareLog(ctx, r.settings.Relay, c.Log(), policy, r.now)
	switch {
	case errors.Is(err, fault.KELConflict):
		return "", apperr.Hintf(err, "%s", app.BehindHint)
	case err != nil && (fault.CodeOf(err).Category() == fault.Transient || ctx.Err() != nil):
		r.Warn("the relay %s did not answer: %s", r.settings.Relay, termtext.Line(err.Error()))
		return checkFailed, nil
	}
	return string(found), err
}
