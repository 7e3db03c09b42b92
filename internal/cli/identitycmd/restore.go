package identitycmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/keystore"
)

type restoreOptions struct {
	name         string
	pass         config.PassphraseSource
	offline      bool
	replaceStore bool
}

func newBackupRestoreCmd(a *command.Invocation) *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore FILE [--name NAME] [--replace-store]",
		Short: "Restore an identity from a backup",
		Long: `Restore an identity from a backup. Stop using the old installation first: two
copies of an identity can sign conflicting logs, which peers reject.

The restore is refused if the keys have changed since the backup. If the relay
is unreachable, the first command that needs it makes that check. That command
also publishes a new prekey, which your contacts get at the next upkeep.

If the identity already exists here, its keys and settings stay, and only its
store (messages and contacts) is restored. A damaged, empty or missing store is
replaced directly; an intact one needs --replace-store. The previous store is
kept in a subfolder of the identity's folder.

Everything since the backup is missing, including blocks. Messages that you have
handled since then may arrive again. Messages that were in the outbox are listed
and marked expired; ace outbox retry queues a text again if it is at most 90
days old. Messages that were waiting for approval are abandoned.`,
		Example: "  ace identity backup restore alice.backup",
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "", "local `NAME` of the identity (default: its name in the backup)")
	f.BoolVar(&o.offline, "offline", false, "do not contact the relay now")
	f.BoolVar(&o.replaceStore, "replace-store", false, "replace the store of an existing identity even if it is intact")
	command.AddOptions(&o.pass, f, "backup-passphrase", "the backup's passphrase")
	return a.Leaf(c, 1, 1, []any{restoredResult{}}, func(ctx context.Context, args []string) error {
		return runBackupRestore(ctx, a, args[0], o)
	})
}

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
	// OldStore is the folder that keeps a replaced store, or null.
	OldStore *string `json:"old_store"`
	// Stopped lists the messages that were unfinished in the backup. They are not
	// retried automatically.
	Stopped []stoppedMessage `json:"stopped"`

	publish string // the command that makes that check
	count   int    // the stopped messages, where all copies of a post count as one
	list    string // the command that lists the stopped messages
	retry   string // the command that queues the stopped texts again, or ""
}

type stoppedMessage struct {
	MessageID string `json:"message_id"`
	To        string `json:"to"`
}

func (r restoredResult) Render(p *view.Page) {
	sentence(p, "restored %s from a backup created %s: %s", p.Identity(r.Name), p.At(r.BackupAt), r.ACEID)
	if r.OldStore != nil {
		sentence(p, "the previous store is kept in %s", *r.OldStore)
	}
	if !slices.Contains(r.Includes, "store") {
		sentence(p, "the backup has no rooms, contacts or messages, so none were restored")
	}
	switch r.RelayCheck {
	case string(core.LogSame):
		p.Line("the keys are the ones that its relay knows")
	case string(core.LogBehind):
		p.Line("the keys are newer than the ones that its relay knows")
	case string(core.LogUnknown):
		p.Line("its relay does not know it")
	case rekey.CheckNone:
		p.Line("it has no relay")
	default:
		p.Line("the keys were not compared with the ones that its relay knows")
	}
	if len(r.Stopped) > 0 {
		sentence(p, "the backup has %s without a receipt, which ace does not send again by itself, because you may have withdrawn some since; to see them: %s",
			view.Count(r.count, "outgoing message"), r.list)
		if !p.TTY { // a person knows neither the IDs of copies nor ACE IDs
			for _, m := range r.Stopped {
				p.Line("  %s to %s", m.MessageID, view.ShortID(m.To))
			}
		}
	}
	if r.retry != "" {
		sentence(p, "to send the texts among them again, which nobody then sees twice (anything else needs a new message):")
		p.Line("  %s", r.retry)
	}
	if r.Pending {
		sentence(p, "next: receive messages on this machine from now on: %s", r.publish)
	}
}

// peekBackup reads the metadata of a backup.
func peekBackup(a *command.Invocation, file string, pass []byte) (keystore.BackupInfo, error) {
	f, err := openBackup(a, file)
	if err != nil {
		return keystore.BackupInfo{}, err
	}
	defer f.Close()
	return keystore.PeekBackup(f, pass)
}

func runBackupRestore(ctx context.Context, a *command.Invocation, file string, o restoreOptions) error {
	a.IO.CatchSignals()
	f, err := openBackup(a, file)
	if err != nil {
		return err
	}
	defer f.Close()
	warnIfExposed(a, "backup", f.Name())
	pass, err := passphraseToOpen(ctx, a, o.pass, f)
	if err != nil {
		return err
	}
	defer clear(pass)
	progress := a.StartProgress("restoring")
	defer progress.Stop()
	backup := progress.Reader("restoring", f)
	info, err := peekBackup(a, file, pass)
	if err != nil {
		return rekey.WithBackupHint(err)
	}
	r, err := rekey.RestoreBackup(ctx, a.App, backup, info, rekey.RestoreOptions{
		Name: localName(o.name), Passphrase: pass, Offline: o.offline, ReplaceStore: o.replaceStore,
	})
	if err != nil {
		return err
	}
	return printRestored(ctx, a, r)
}

func printRestored(ctx context.Context, a *command.Invocation, r *rekey.Restore) error {
	_, pending, err := r.Identity.Store.Restored()
	if err != nil {
		return err
	}
	answer := restoredResult{
		BackupAt: r.Backup.CreatedAt, Includes: newBackupResult("", r.Backup, "", r.Contents).Includes, RelayCheck: r.RelayCheck, Pending: pending,
		OldStore: view.OrNull(r.OldStore), publish: commandFor(a, r.Identity.Name, "publish"), list: commandFor(a, r.Identity.Name, "outbox list"),
		Stopped: []stoppedMessage{},
	}
	if r.Contents != nil {
		stopped, err := store.StoppedByBackup(ctx, r.Identity.StorePath())
		if err != nil {
			return apperr.DefaultHint(err, "the backup was restored; to see its unfinished messages: %s", answer.list)
		}
		var ids, texts []string
		for _, m := range stopped {
			answer.Stopped = append(answer.Stopped, stoppedMessage{m.MessageID, m.Peer})
			if id := cmp.Or(m.PostID, m.MessageID)[:view.MessageIDShown]; !slices.Contains(ids, id) {
				if ids = append(ids, id); m.Type == config.ProfileText {
					texts = append(texts, id)
				}
			}
		}
		if answer.count = len(ids); len(texts) > 0 {
			answer.retry = commandFor(a, r.Identity.Name, "outbox retry "+strings.Join(texts, " "))
		}
	}
	if answer.identityResult, err = describe(a, r.Identity); err != nil {
		return err
	}
	return a.Print(answer)
}
