package identitycmd

import (
	"context"
	"errors"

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
		Short: "Restore an identity from a backup",
		Long: `Restore an identity from a backup. Stop using the old installation first: two
copies of an identity can sign conflicting logs, which peers reject.

The restore is refused if the identity already exists here, or if its keys have
changed since the backup. If the relay is unreachable, the first command that
needs it makes that check. That command also publishes a new prekey, which your
contacts get at the next upkeep.

Everything since the backup is missing, including blocks. Messages that you have
handled since then may arrive again. Messages that were in the outbox are marked
expired, and you decide whether to send them again.`,
		Example: "  ace identity backup restore alice.backup",
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "", "local `NAME` of the identity (default: its name in the backup)")
	f.BoolVar(&o.offline, "offline", false, "do not contact the relay now")
	command.AddOptions(&o.pass, f, "backup-passphrase", "the backup's passphrase")
	return a.Leaf(c, 1, 1, []any{restoredResult{}}, func(ctx context.Context, args []string) error {
		return runBackupRestore(ctx, a, args[0], o)
	})
}

// The values of restoredResult.RelayCheck, in addition to those of core.LogAtRelay.
const (
	checkNone    = "no_relay"  // the identity has no relay
	checkOffline = "offline"   // --offline was given
	checkFailed  = "no_answer" // the relay was unreachable
)

// restoredResult is the result of ace identity backup restore.
type restoredResult struct {
	identityResult
	BackupAt int64    `json:"backup_at"`
	Includes []string `json:"includes"`
	// RelayCheck is how the log compares with the relay's: same, behind, unknown,
	// no_relay, offline or no_answer.
	RelayCheck string `json:"relay_check"`
	// Pending is true until a command has confirmed that the relay has no newer
	// events.
	Pending bool `json:"pending"`

	publish string // the command that makes that check
}

func (r restoredResult) Render(p *view.Page) {
	sentence(p, "restored %s from a backup created %s: %s", r.Name, p.At(r.BackupAt), r.ACEID)
	switch r.RelayCheck {
	case string(core.LogSame):
		p.Line("its relay has the same log")
	case string(core.LogBehind):
		p.Line("its relay has an older log")
	case string(core.LogUnknown):
		p.Line("its relay has no log for it")
	case checkNone:
		p.Line("it has no relay")
	default:
		p.Line("its log was not compared with the relay's")
	}
	if r.Pending {
		sentence(p, "next: publish it, which is required before any key change: %s", r.publish)
	}
}

func runBackupRestore(ctx context.Context, a *command.Invocation, file string, o restoreOptions) error {
	a.IO.CatchSignals()
	f, err := openBackup(a, file)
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
	if o.name = localName(o.name); o.name == "" {
		if o.name, err = nameInBackup(a, file, pass); err != nil {
			return withBackupHint(err)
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
		return apperr.Hintf(app.AsUsage(err), "choose another name with --name, or another --home")
	case err != nil:
		return withBackupHint(err)
	}
	_, pending, err := s.Restored()
	if err != nil {
		return err
	}
	restored := &app.Identity{Name: o.name, Store: s, Settings: r.settings}
	a.Note(restored, core.Note{Event: audit.BackupRestored, KELSeq: c.Seq})
	answer := restoredResult{
		BackupAt: c.CreatedAt, Includes: newBackupResult("", c, "", r.held).Includes, RelayCheck: r.verdict, Pending: pending,
		publish: commandFor(a, o.name, "publish"),
	}
	if answer.identityResult, err = describe(a, restored); err != nil {
		return err
	}
	return a.Print(answer)
}

// nameInBackup returns the identity's name, which is in the encrypted part of a backup.
func nameInBackup(a *command.Invocation, file string, pass []byte) (string, error) {
	f, err := openBackup(a, file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := keystore.PeekBackup(f, pass)
	return info.Name, err
}

// restoring is the state of one restore.
type restoring struct {
	*command.Invocation
	offline  bool
	now      int64
	settings config.Settings
	held     *store.Contents
	verdict  string // relay_check
}

// check inspects a backup before it is installed. An identity with a relay stays
// unsettled until it has registered there.
func (r *restoring) check(ctx context.Context, c *keystore.BackupContents, path string) (unsettled bool, err error) {
	if r.settings, err = config.ParseSettings(config.SettingsFile, c.Settings()); err != nil {
		return false, apperr.Hintf(fault.Wrapf(fault.StorageFailed, err, "cannot read the settings in the backup"), "the backup may come from a newer release; update ace")
	}
	if r.held, err = checkCopy(ctx, c, path); err != nil {
		return false, err
	}
	r.verdict, err = r.compare(ctx, c)
	return r.verdict != checkNone, err
}

// compare checks the log against the home relay's. An unreachable relay is not an
// error, because the identity signs no event before the check is repeated.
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
	found, err := r.CompareLog(ctx, r.settings.Relay, c.Log(), policy, r.now)
	switch {
	case errors.Is(err, fault.KELConflict):
		return "", apperr.Hintf(err, "%s", app.BehindHint)
	case err != nil && (fault.CodeOf(err).Category() == fault.Transient || ctx.Err() != nil):
		r.Warn("the relay %s is unreachable: %s", r.settings.Relay, termtext.Line(err.Error()))
		return checkFailed, nil
	}
	return string(found), err
}
