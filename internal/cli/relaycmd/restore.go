package relaycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

func newRelayRestoreCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	var force, dry, adopt bool
	var confirmed string
	c := &cobra.Command{
		Use:   "restore (FILE | --adopt)",
		Short: "Restore the relay's store from a backup",
		Long: `Restore the relay's store from a backup. Stop the relay first. The backup is
verified before anything changes. - reads it from standard input. Run as root,
the command gives the new store to the owner of the data folder.

Clients miss no new packets after a restore. Packets that were acknowledged
since the backup are served again, and receivers discard the duplicates.
A self-signed relay gets its TLS key back, unless it has used another one since.

Replacing an existing store needs --force, which keeps the old files. To
confirm, type the name of the data folder. Scripts pass --yes --confirm NAME.

With database.url, the backup is restored into PostgreSQL. Stop all instances
first. There, --force deletes the old data, and NAME is the database's name.

After restoring the database or the data folder with other tools, run
ace relay restore --adopt. It verifies the store and makes the relay refuse
replays of earlier requests.`,
	}
	target.addTo(c.Flags())
	c.Flags().BoolVar(&force, "force", false, "replace an existing store and keep its files")
	c.Flags().StringVar(&confirmed, "confirm", "", "with --yes, confirm by repeating the data folder's `NAME`")
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	c.Flags().BoolVar(&adopt, "adopt", false, "continue with a store that was restored with other tools")
	return a.Leaf(c, 0, 1, []any{relayRestored{}, relayPlan{}}, func(ctx context.Context, args []string) (err error) {
		if adopt == (len(args) == 1) {
			return apperr.Usagef("pass either the backup FILE or --adopt")
		}
		if err := target.complete(a); err != nil {
			return err
		}
		q := restoreRequest{adopt: adopt, force: force, dry: dry, confirmed: confirmed}
		if adopt {
			return asOwnerOf(target.data, func() error { return target.restore(ctx, a, q) })
		}
		if q.name = args[0]; q.name != standardStream {
			if q.name, err = a.Path(q.name); err != nil {
				return err
			}
			if q.name, err = filepath.Abs(q.name); err != nil {
				return apperr.Usagef("%v", err)
			}
		}
		return withBackup(a, args[0], target.data, func(path string) error {
			q.backup = path
			return target.restore(ctx, a, q)
		})
	})
}

// restoreRequest holds the arguments of ace relay restore.
type restoreRequest struct {
	backup            string // the file to read; "" with adopt
	name              string // of the backup, for the audit log
	adopt, force, dry bool
	confirmed         string
}

// withBackup calls use with the path of the backup that the user named. If data is not
// "", use runs as the owner of that folder. It gets a temporary copy if it could not
// open the original, which is standard input or belongs to another user.
func withBackup(a *command.Invocation, name, data string, use func(path string) error) error {
	source := a.IO.In
	if name == standardStream && a.IO.InTTY {
		return apperr.SetHint(apperr.Usagef("- reads the backup from standard input, which is a terminal"), "redirect it: < FILE")
	}
	if name != standardStream {
		path, err := a.Path(name)
		if err != nil {
			return err
		}
		dataOwner, _, _ := otherOwner(data)
		if fileOwner, _, _ := otherOwner(path); data == "" || fileOwner == dataOwner {
			return asOwnerOf(data, func() error { return use(path) })
		}
		f, err := os.Open(path)
		if err != nil {
			return fault.Wrap(fault.StorageFailed, err)
		}
		defer f.Close()
		source, name = f, filepath.Base(path)
	} else {
		name = "standard-input"
	}
	return asOwnerOf(data, func() error {
		return withScratch(data, name, func(path string) error {
			if err := ownerfile.CreateWith(path, func(f *os.File) error {
				_, err := io.Copy(f, source)
				return err
			}); err != nil {
				return err
			}
			return use(path)
		})
	})
}

func (t *adminTarget) restore(ctx context.Context, a *command.Invocation, q restoreRequest) error {
	if configured, err := t.withDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) error {
		return t.restoreDatabase(ctx, a, db, q)
	}); configured {
		return err
	}
	if q.adopt {
		return adoptFolder(ctx, a, t, q.dry)
	}
	if q.dry {
		return planRelayRestore(ctx, a, t, q.backup, q.force)
	}
	if q.force {
		if err := a.ConfirmName(ctx, "Replace the store in "+t.data+"?", filepath.Base(t.data), q.confirmed); err != nil {
			return err
		}
	}
	r, err := runRelayRestore(ctx, a, t, q)
	if err != nil {
		return err
	}
	return a.Print(relayRestored{storeReport(relayadmin.NewReport(r.Report)), t.db(), view.OrNull(r.Replaced), view.OrNull(r.Packets)})
}

// runRelayRestore restores the store and then writes the audit log. A failed
// restore changes nothing, so it is not recorded.
func runRelayRestore(ctx context.Context, a *command.Invocation, t *adminTarget, q restoreRequest) (r relaydb.Restored, err error) {
	defer a.StartProgress("restoring the store").Stop()
	now := a.Now()
	if r, err = relaydb.Restore(ctx, q.backup, t.db(), q.force, now); err != nil {
		return r, hintForce(err, q.force)
	}
	return r, errors.Join(t.restoreTLSKey(ctx, a, q.backup, r.ReplacedUnusedStore(ctx)), t.record(now, "restore", q.name, func() error { return nil }))
}

// restoreTLSKey restores the key of a self-signed relay, and says where it is.
func (t *adminTarget) restoreTLSKey(ctx context.Context, a *command.Invocation, backup string, unused bool) error {
	key := filepath.Join(t.data, relaydb.TLSKeyFile)
	switch written, err := relaydb.RestoreTLSKey(ctx, backup, t.data, unused); {
	case err != nil:
		return fault.Wrapf(fault.StorageFailed, err, "the store is restored, but not its TLS key")
	case written == key:
		a.Say("restored the TLS key %s", key)
	case written != "":
		a.Warn("the relay keeps its TLS key, which differs from the backup's; if its members trust the backup's key, run: mv %[1]s %[2]s && mv %[3]s %[1]s",
			view.ShellQuote(key), view.ShellQuote(fmt.Sprintf("%s.replaced-%d", key, a.Now())), view.ShellQuote(written))
	}
	return nil
}

// adoptFolder is ace relay restore --adopt for SQLite.
func adoptFolder(ctx context.Context, a *command.Invocation, t *adminTarget, dry bool) error {
	if t.needStore() != nil {
		return apperr.SetHint(apperr.Usagef("--adopt needs a PostgreSQL database or a store at %s", t.db()), "set database.url, or pass the relay's data folder with --data")
	}
	if err := storeHeld(t.data, a.Now()); err != nil {
		return hintHolder(err)
	}
	if dry {
		return a.PrintJSON(relayPlan{Action: "adopt", Target: t.db()})
	}
	report, err := relaydb.Adopt(ctx, t.db(), a.Now())
	if err != nil {
		return hintDamaged(hintLost(err, t.flags()), t.flags())
	}
	if err := t.record(a.Now(), "adopt", t.db(), func() error { return nil }); err != nil {
		return err
	}
	result := relayadmin.NewReport(report)
	if err := a.Print(relayRestored{storeReport: storeReport(result), Path: t.db()}); err != nil {
		return err
	}
	return checkIntact(result, "the store", t.flags())
}

// hintForce suggests --force if a store already exists.
func hintForce(err error, force bool) error {
	if force || !errors.Is(err, fs.ErrExist) {
		return err
	}
	return apperr.SetHint(err, "--force replaces that store and keeps its files")
}

// planRelayRestore implements --dry-run. It verifies the backup and checks that
// no relay has the store open.
func planRelayRestore(ctx context.Context, a *command.Invocation, t *adminTarget, backup string, force bool) error {
	report, err := relaydb.CheckBackup(ctx, backup)
	if err != nil {
		return err
	}
	if err := storeHeld(t.data, a.Now()); err != nil {
		return err
	}
	_, missing := os.Stat(t.db())
	if missing == nil && !force {
		return hintForce(fault.Wrapf(fault.StorageFailed, fs.ErrExist, "%s already holds a relay's store", t.db()), force)
	}
	return a.PrintJSON(relayPlan{"restore", t.db(), report.Entries, missing == nil})
}

// relayRestored is the result of ace relay restore.
type relayRestored struct {
	storeReport
	Path     string  `json:"path"`
	Replaced *string `json:"replaced"`
	// ReplacedPackets is a glob pattern for the old store's packet log.
	ReplacedPackets *string `json:"replaced_packets"`
}

func (r relayRestored) Render(p *view.Page) {
	p.Row("restored", r.Path)
	r.storeReport.Render(p)
	p.Row("generation", p.Number(r.Generation))
	p.Row("replaced", view.OrDash(r.Replaced))
	p.Row("its packets", view.OrDash(r.ReplacedPackets))
}
