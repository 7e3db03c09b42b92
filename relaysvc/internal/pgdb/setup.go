package pgdb

import (
	"context"
	_ "embed"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
)

//go:embed schema.sql
var schema string

// version is the schema version. Every instance checks it in each write, so raising
// it stops all older ones. New tables go into [storerule.Additions] instead.
const version = 1

const setUpTimeout = time.Minute

// storeSchema is the name of the first schema on the search path that holds a store,
// or of the one in which a new store is created. It is not current_schema(), which
// changes when a schema is named after the role. It reads the catalog's tables,
// because its caches may be stale after the wait for a lock.
const storeSchema = `coalesce((
  SELECT s::text FROM unnest(current_schemas(false)) WITH ORDINALITY p (s, n)
  WHERE EXISTS (SELECT FROM pg_tables WHERE schemaname = s AND tablename = 'relay') ORDER BY n LIMIT 1), current_schema(), '')`

// lockSchema serialises creating, filling and joining the store.
const lockSchema = "SELECT pg_advisory_xact_lock(hashtextextended('ace relay ' || " + storeSchema + ", 0))"

// setUp checks the server and, unless the store is open for maintenance, attaches to
// the store.
func (d *DB) setUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, setUpTimeout)
	defer cancel()
	err := d.pool.long(ctx, readCommitted(), func(t pgx.Tx) error {
		if err := d.checkServer(ctx, t); err != nil {
			return err
		}
		return t.QueryRow(ctx, "SELECT 'ace_relay_' || md5("+storeSchema+")").Scan(&d.channel)
	})
	if err == nil && !d.options.Maintenance {
		err = d.pool.with(ctx, func(conn *pgx.Conn) error { return d.attach(ctx, conn) })
	}
	if err == nil && !d.options.Maintenance {
		err = d.Check(ctx)
	}
	if err != nil {
		return fault.Wrapf(fault.StorageFailed, explain(err), "%s", d.Name())
	}
	return nil
}

// minServer is the oldest supported server_version_num.
const minServer = 14_00_00

func (d *DB) checkServer(ctx context.Context, db querier) error {
	var server, connections int
	var fsync, commit string
	err := db.QueryRow(ctx, `
SELECT current_setting('server_version_num')::int, current_setting('fsync'), current_setting('synchronous_commit'),
  least(current_setting('max_connections')::int,
    (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
    (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database()))`).Scan(&server, &fsync, &commit, &connections)
	switch needed := cap(d.pool.slots) + extraConnections; {
	case err != nil:
		return err
	case server < minServer:
		return errors.New("the relay needs PostgreSQL 14 or newer")
	case fsync == "off":
		return errors.New("fsync is off, so a power failure could lose accepted packets; set fsync = on")
	case commit == "off":
		return errors.New("synchronous_commit is off, so a crash could lose accepted packets; set synchronous_commit = on")
	case connections < needed:
		d.log.Warn("the database allows fewer connections than this instance may open", "allowed", connections, "wanted", needed, "advice", fewerConnections)
	}
	return nil
}

func hasTable(ctx context.Context, db querier, name string) (exists bool, err error) {
	err = db.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = "+storeSchema+" AND tablename = $1)", name).Scan(&exists)
	return exists, storage(err)
}

// checkStore reports whether there is a store. It fails for one that this release
// cannot use, and changes nothing.
func checkStore(ctx context.Context, db querier) (exists bool, err error) {
	if exists, err = hasTable(ctx, db, "relay"); !exists {
		return false, err
	}
	var have int
	var complete bool
	// pg_restore adds foreign keys last, after the data and the indexes.
	err = db.QueryRow(ctx, "SELECT version, EXISTS (SELECT FROM pg_constraint WHERE conrelid = to_regclass('streams') AND contype = 'f') FROM relay").
		Scan(&have, &complete)
	if err == nil {
		err = checkVersion(have)
	}
	if errors.Is(err, pgx.ErrNoRows) || err == nil && !complete {
		err = errRestoring
	}
	return true, storage(err)
}

// needStore is like checkStore, but a missing store is an error.
func (d *DB) needStore(ctx context.Context, db querier) error {
	exists, err := checkStore(ctx, db)
	if err == nil && !exists {
		return d.errNoStore()
	}
	return err
}

func (d *DB) errNoStore() error {
	return fault.New(fault.StorageFailed, "%s holds no relay store", d.Name())
}

func checkVersion(have int) error {
	if have != version {
		return fault.New(fault.StorageFailed, "the store has schema version %d, but this version of ace supports %d; upgrade ace", have, version)
	}
	return nil
}

// ensureSchema takes the schema lock and creates the tables that are missing. If
// there is no store at all and missing is not nil, it returns that error instead.
func (d *DB) ensureSchema(ctx context.Context, t pgx.Tx, missing error) error {
	// New tables must be created next to the existing ones.
	if _, err := t.Exec(ctx, lockSchema+"; SELECT set_config('search_path', quote_ident("+storeSchema+"), true)"); err != nil {
		return storage(err)
	}
	exists, err := checkStore(ctx, t)
	switch {
	case err != nil:
		return err
	case !exists && missing != nil:
		return missing
	case !exists:
		if _, err := t.Exec(ctx, schema); err != nil {
			return storage(err)
		}
		if _, err := t.Exec(ctx, "INSERT INTO relay (generation) VALUES ($1)", max(d.options.Generation, 1)); err != nil {
			return storage(err)
		}
	}
	for _, table := range append(storerule.Additions(), storerule.Table{Name: "origin", Postgres: createOrigin}, storerule.Table{Name: "uploads", Postgres: createUploads}) {
		exists, err := hasTable(ctx, t, table.Name)
		if err == nil && !exists {
			_, err = t.Exec(ctx, table.Postgres+";\n"+table.Fill())
		}
		if err != nil {
			return storage(err)
		}
	}
	return nil
}
