package relaycmd

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

func newRelayMigrateCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	c := &cobra.Command{
		Use:   "migrate",
		Short: "Move the relay's store from SQLite to PostgreSQL",
		Long: `Move the SQLite store in the data folder to an empty PostgreSQL database, which
several relay instances can share. Set ACE_RELAY_DATABASE_URL or database.url,
and stop the relay first.

Registrations, handles, queued packets and stream IDs are kept, so clients
continue where they were. The copy is verified before it is committed. If the
command is interrupted, run it again.

The SQLite files stay in the folder but can no longer be served. To go back, use
ace relay backup and then ace relay restore without database.url.`,
		Example: "  ace relay migrate --config /etc/ace/relay.toml --data /var/lib/ace-relay",
	}
	target.addTo(c.Flags())
	return a.Leaf(c, 0, 0, []any{relayMigrated{}}, func(ctx context.Context, _ []string) error {
		if err := target.complete(a); err != nil {
			return err
		}
		if err := target.needStore(); err != nil {
			return err
		}
		return asOwnerOf(target.data, func() error {
			configured, err := target.openDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) error { return runRelayMigrate(ctx, a, &target, db) })
			if !configured {
				return errNoDatabase("ace relay migrate")
			}
			return err
		})
	})
}

func runRelayMigrate(ctx context.Context, a *command.Invocation, t *adminTarget, db *relaysvc.OfflineDatabase) error {
	a.Say("copying %s to %s", t.db(), db.Name())
	last := time.Now()
	report, err := db.Migrate(ctx, t.db(), func(done, total int) {
		if done == total || time.Since(last) >= time.Second {
			last = time.Now()
			a.Say("copied %d of %s", done, view.Count(total, "packet"))
		}
	})
	if errors.Is(err, fs.ErrExist) {
		return apperr.SetHint(err, "set database.url to an empty database")
	}
	if err != nil {
		return hintInstances(err)
	}
	if err := t.record(a.Now(), "migrate", db.Name(), func() error { return nil }); err != nil {
		return err
	}
	return a.Print(relayMigrated{storeReport(relayadmin.NewReport(report)), t.db(), db.Name()})
}

// relayMigrated is the result of ace relay migrate.
type relayMigrated struct {
	storeReport
	From     string `json:"from"`
	Database string `json:"database"`
}

func (r relayMigrated) Render(p *view.Page) {
	p.Row("migrated", r.From)
	p.Row("database", r.Database)
	r.storeReport.Render(p)
}
