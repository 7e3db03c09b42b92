package relaycmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

func newRelayResetCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	var dry bool
	var confirmed string
	c := &cobra.Command{
		Use:   "reset",
		Short: "Start over with an empty store",
		Long: `Replace the relay's store with an empty one. Use this only if the store is lost
or damaged and there is no backup for ace relay restore. Stop the relay first.

All registrations, blocks and queued packets are dropped, and anyone can claim
the handles that were bound. The old files are kept in the data folder.

To confirm, type the name of the data folder. Scripts pass --yes --confirm NAME.

With database.url, the PostgreSQL database must be empty, and NAME is its name.`,
		Example: "  ace relay reset --data /var/lib/ace-relay",
	}
	target.addTo(c.Flags())
	c.Flags().StringVar(&confirmed, "confirm", "", "with --yes, confirm by repeating the data folder's `NAME`")
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 0, 0, []any{relayReset{}, relayPlan{}}, func(ctx context.Context, _ []string) error {
		if err := target.complete(a); err != nil {
			return err
		}
		return asOwnerOf(target.data, func() error { return target.reset(ctx, a, dry, confirmed) })
	})
}

func (t *adminTarget) reset(ctx context.Context, a *command.Invocation, dry bool, confirmed string) error {
	if configured, err := t.withDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) error {
		return t.resetDatabase(ctx, a, db, dry, confirmed)
	}); configured {
		return err
	}
	if _, err := os.Stat(t.data); err != nil {
		return apperr.SetHint(fault.Wrap(fault.StorageFailed, err), "pass the relay's data folder with --data")
	}
	if err := storeHeld(t.data, a.Now()); err != nil {
		return hintHolder(err)
	}
	if dry {
		_, err := os.Stat(t.db())
		return a.PrintJSON(relayPlan{Action: "reset", Target: t.db(), Replaces: err == nil})
	}
	question := "Empty the store in " + t.data + " and release all its handles?"
	if err := a.ConfirmName(ctx, question, filepath.Base(t.data), confirmed); err != nil {
		return err
	}
	return runRelayReset(ctx, a, t)
}

func runRelayReset(ctx context.Context, a *command.Invocation, t *adminTarget) error {
	now := a.Now()
	r, err := relaydb.Reset(ctx, t.db(), now)
	if err != nil {
		return err
	}
	if err := t.record(now, "reset", t.db(), func() error { return nil }); err != nil {
		return err
	}
	return a.Print(relayReset{t.db(), view.OrNull(r.Replaced), view.OrNull(r.Packets)})
}

// relayReset is the result of ace relay reset.
type relayReset struct {
	Path            string  `json:"path"`
	Replaced        *string `json:"replaced"`
	ReplacedPackets *string `json:"replaced_packets"` // a glob pattern
}

func (r relayReset) Render(p *view.Page) {
	p.Row("empty store", r.Path)
	p.Row("replaced", view.OrDash(r.Replaced))
	p.Row("its packets", view.OrDash(r.ReplacedPackets))
}

// hintLost adds the two ways to continue after a database was lost. flags is from storeFlags.
func hintLost(err error, flags string) error {
	if !errors.Is(err, relaydb.ErrLost) || errors.Is(err, relaysvc.ErrDatabase) {
		return hintDatabase(err, flags)
	}
	return hintRestore(err, flags)
}

// hintDamaged is hintLost for a corrupt database. err must be about the store that
// flags selects, not about a backup.
func hintDamaged(err error, flags string) error {
	if !relaydb.IsDamaged(err) {
		return err
	}
	return hintRestore(err, flags)
}

func hintRestore(err error, flags string) error {
	return apperr.SetHint(err, "restore a backup: ace relay restore FILE --force %s; "+
		"or start over and release all handles: ace relay reset %[1]s; or, if the relay uses PostgreSQL, set database.url", flags)
}
