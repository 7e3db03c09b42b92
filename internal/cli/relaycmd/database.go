package relaycmd

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// database returns the PostgreSQL settings. Their URL is empty for SQLite.
func (t *adminTarget) database(a *command.Invocation) (relaysvc.Database, error) {
	loaded, err := t.settings(a, "database.url")
	return loaded.Database, err
}

// withDatabase is like openDatabase, but refuses while the relay's data is still in
// a SQLite store.
func (t *adminTarget) withDatabase(ctx context.Context, a *command.Invocation, do func(*relaysvc.OfflineDatabase) error) (configured bool, err error) {
	return t.openDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) error {
		// A lock means that a relay is running there, which has made the same check.
		if err := relaysvc.CheckMigrated(ctx, t.db(), a.Now()); err != nil && fault.CodeOf(err) != fault.LockBusy {
			return err
		}
		return do(db)
	})
}

// recordShared writes a finished action to the audit log, if the data folder has
// one. Commands on PostgreSQL can run on a machine without an instance.
func (t *adminTarget) recordShared(now int64, action, target string) error {
	if _, err := os.Stat(filepath.Join(t.data, "audit.log")); err != nil {
		return nil
	}
	return t.record(now, action, target, func() error { return nil })
}

// openDatabase calls do with the PostgreSQL store and reports whether one is
// configured. It also reports true with an error.
func (t *adminTarget) openDatabase(ctx context.Context, a *command.Invocation, do func(*relaysvc.OfflineDatabase) error) (configured bool, err error) {
	settings, err := t.database(a)
	if err != nil || settings.URL == "" {
		return err != nil, err
	}
	db, err := relaysvc.OpenDatabase(ctx, settings, a.Now)
	if err != nil {
		return true, hintDatabase(err, t.flags())
	}
	err = hintDatabase(errors.Join(do(db), db.Close()), t.flags())
	if fault.CodeOf(err) == fault.StorageFailed {
		err = apperr.DefaultHint(err, "check that database.url names the right database and that its server runs")
	}
	return true, err
}

// errNoDatabase is the error of a command that works only with PostgreSQL.
func errNoDatabase(what string) error {
	return apperr.SetHint(apperr.Usagef("%s needs a PostgreSQL database", what), "set ACE_RELAY_DATABASE_URL, or database.url in the --config file")
}

// hintDatabase adds the next step to an error of a PostgreSQL store, or of a store
// on the wrong side of a migration.
func hintDatabase(err error, flags string) error {
	switch {
	case errors.Is(err, relaysvc.ErrNotMigrated):
		return apperr.SetHint(err, "move it with ace relay migrate %s; or unset database.url to use it; or choose another --data folder", flags)
	case errors.Is(err, relaydb.ErrMoved):
		return apperr.SetHint(err, "set ACE_RELAY_DATABASE_URL or database.url; if the migration was interrupted, run ace relay migrate again")
	case errors.Is(err, relaysvc.ErrDatabase) && errors.Is(err, relaydb.ErrLost):
		return apperr.SetHint(err, "check that database.url names the right database; or restore a backup: ace relay restore FILE %s; "+
			"or accept the data that it holds: ace relay restore --adopt %[1]s; or start over and release all handles: ace relay reset %[1]s", flags)
	case errors.Is(err, relaysvc.ErrDatabase):
		return apperr.SetHint(err, "correct the server or database.url (ACE_RELAY_DATABASE_URL), then try again")
	}
	return err
}

// restoreDatabase is ace relay restore for PostgreSQL.
func (t *adminTarget) restoreDatabase(ctx context.Context, a *command.Invocation, db *relaysvc.OfflineDatabase, q restoreRequest) error {
	used, err := db.Used(ctx)
	if err != nil {
		return hintInstances(err)
	}
	if used && !q.force && !q.adopt {
		return apperr.SetHint(fault.New(fault.StorageFailed, "%s already holds a relay's store", db.Name()), "--force deletes that data; save it first with ace relay backup")
	}
	var report relaydb.Report
	action, target := "restore", q.name
	switch {
	case q.dry && q.adopt:
		return a.PrintJSON(relayPlan{Action: "adopt", Target: db.Name()})
	case q.dry:
		if report, err = relaydb.CheckBackup(ctx, q.backup); err != nil {
			return err
		}
		return a.PrintJSON(relayPlan{"restore", db.Name(), report.Entries, used})
	case q.adopt:
		action, target = "adopt", db.Name()
		report, err = db.Adopt(ctx)
	default:
		if used {
			if err := a.ConfirmName(ctx, "Delete and replace the relay's data in "+db.Name()+"?", path.Base(db.Name()), q.confirmed); err != nil {
				return err
			}
		}
		unused := !used && hasStore(ctx, db)
		if report, err = db.Restore(ctx, q.backup, used); err == nil && !used {
			err = db.KeepPrivate(ctx, t.data, report.TakenAt)
		}
		if err == nil {
			err = t.restoreTLSKey(ctx, a, q.backup, unused)
		}
	}
	if err != nil {
		return hintInstances(err)
	}
	if err := t.recordShared(a.Now(), action, target); err != nil {
		return err
	}
	result := relayadmin.NewReport(report)
	if err := a.Print(relayRestored{storeReport: storeReport(result), Path: db.Name()}); err != nil {
		return err
	}
	return checkIntact(result, "the store", t.flags())
}

// hasStore reports whether the database has a relay's tables. Without them the store may
// have been lost, so members may trust the key in the data folder.
func hasStore(ctx context.Context, db *relaysvc.OfflineDatabase) bool {
	_, err := db.Verify(ctx)
	return err == nil
}

// resetDatabase is ace relay reset for PostgreSQL. It never deletes data.
func (t *adminTarget) resetDatabase(ctx context.Context, a *command.Invocation, db *relaysvc.OfflineDatabase, dry bool, confirmed string) error {
	used, err := db.Used(ctx)
	switch {
	case err != nil:
		return hintInstances(err)
	case used:
		return apperr.SetHint(apperr.Usagef("ace relay reset does not empty a PostgreSQL database"), "to start over, set database.url to a new, empty database and run this command again")
	case dry:
		return a.PrintJSON(relayPlan{Action: "reset", Target: db.Name()})
	}
	if err := a.ConfirmName(ctx, "Start an empty store in "+db.Name()+" and release all handles?", path.Base(db.Name()), confirmed); err != nil {
		return err
	}
	if err := db.Reset(ctx); err != nil {
		return hintInstances(err)
	}
	if err := db.KeepPrivate(ctx, t.data, 0); err != nil {
		return hintInstances(err)
	}
	if err := t.recordShared(a.Now(), "reset", db.Name()); err != nil {
		return err
	}
	return a.Print(relayReset{Path: db.Name()})
}

// hintInstances explains how to free a store that is in use.
func hintInstances(err error) error {
	if fault.CodeOf(err) != fault.LockBusy {
		return err
	}
	return apperr.SetHint(err, "stop each relay with ace relay drain; an instance that was killed counts as running for 5 s")
}
