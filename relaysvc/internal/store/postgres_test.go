package store_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

func fails(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), pgtest.Password) {
		t.Errorf("got %v, want an error with %q and without the password", err, text)
	}
}

func TestMalformedURLIsNotQuoted(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"host=db.example password=%s", "mysql://ace:%s@db.example/ace", "postgres://ace:1/%s@db.example/ace",
		"postgres://ace:1?%s@db.example/ace", "postgres://ace:%s@db.example:port/ace", "postgres://ace:%s%%zz@db.example/ace",
		"postgres://ace:x@%s@db.example/ace", "postgres://ace:x@y,%s@db.example/ace", "postgres://ace:x@y/%s@db.example/ace",
		"postgres://ace:1/a?%s@db.example/ace", "postgres://ace:1?a=%s@db.example/ace",
	} {
		fails(t, pgdb.CheckURL(fmt.Sprintf(url, pgtest.Password)), "URL")
	}
	for _, url := range []string{"postgres://db.example/ace&password=", "postgres://db.example/ace;user=ace;password=", "postgres://db.example;password="} {
		fails(t, pgdb.CheckURL(url+pgtest.Password), "put ? before")
	}
}

func TestValidDatabaseURLs(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"postgres://ace:a%40b=,@db.example/ace?sslmode=verify-full", "postgresql:///ace?host=/run/postgresql", "postgres://db.example?password=a",
		"postgres://ace@db1:5432,db2:5432/ace", "postgres://ace@db1:5433,db2/ace", "postgres://[2001:db8::1]:5432,[2001:db8::2]:5432/ace",
		"postgres://db.example/ace?user=me@example&password=a@b",
	} {
		if err := pgdb.CheckURL(url); err != nil {
			t.Errorf("%s %v", url, err)
		}
	}
}

func TestPostgresStartChecks(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	url, newer, foreign := server.URL(), server.Schema(t), server.Schema(t)
	running := openPostgres(t, newer)
	pgtest.Exec(t, newer, "UPDATE relay SET version = 2")
	fails(t, running.Check(ctx), "schema version 2")
	pgtest.Exec(t, foreign, "CREATE TABLE entries ()")
	pgtest.Exec(t, url, "REVOKE CREATE ON SCHEMA public FROM public; CREATE USER guest PASSWORD '"+pgtest.Password+"'")
	open := func(url string) error {
		db, err := pgdb.Open(ctx, options(url))
		if err == nil {
			return db.Close()
		}
		return err
	}
	for text, url := range map[string]string{
		"check the user and password": strings.Replace(url, "@", "x@", 1),
		"create the database first":   strings.Replace(url, "/postgres?", "/missing?", 1),
		"owner of the database":       strings.Replace(url, "//ace:", "//guest:", 1),
		"invalid port or parameter":   url + "&connect_timeout=soon",
		"synchronous_commit is off":   url + "&synchronous_commit=off",
		"schema version 2":            newer,
		"tables of another program":   foreign,
	} {
		fails(t, open(url), text)
	}
	pgtest.Exec(t, url, "CREATE DATABASE own OWNER guest")
	must(t, open(strings.NewReplacer("//ace:", "//guest:", "/postgres?", "/own?").Replace(url))) // needs no superuser

	skewed := options(url)
	skewed.Elapsed = func() int64 { return 0 }
	_, err := pgdb.Open(ctx, skewed)
	fails(t, err, "clocks")

	pgtest.Exec(t, url, "ALTER SYSTEM SET fsync = off")
	server.Crash()
	fails(t, open(url), "check the host, port")
	pgtest.Eventually(t, "a connection error", func() bool { err = running.Check(ctx); return strings.Contains(err.Error(), "refused") })
	if text := err.Error(); strings.ContainsAny(text, "\n\t") {
		t.Errorf("the error is not one line: %q", text)
	}
	server.Start()
	fails(t, open(url), "fsync is off")
}

// TestPostgresUnreplicatedCommit ends a commit's wait for a missing synchronous
// standby. The packet is then stored locally, but must not be confirmed.
func TestPostgresUnreplicatedCommit(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	db, admin := openPostgres(t, server.URL()), pgtest.Connect(t, server.URL())
	register(t, db, 1)
	restartWith := func(standbys string) {
		pgtest.Exec(t, server.URL(), "ALTER SYSTEM SET synchronous_standby_names = '"+standbys+"'")
		server.Crash()
		server.Start()
		admin = pgtest.Connect(t, server.URL())
	}
	interrupt := func(how string, call func() error) {
		t.Helper()
		result := make(chan error, 1)
		go func() { result <- call() }()
		pgtest.Eventually(t, "the call to end", func() bool {
			_, err := admin.Exec(ctx, "SELECT "+how+"(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
			must(t, err)
			return len(result) > 0
		})
		equal(t, fault.CodeOf(<-result), fault.StorageFailed)
	}
	restartWith("absent")
	pgtest.Eventually(t, "new connections", func() bool { _, _, err := db.Totals(ctx); return err == nil })
	send := func(text string) func() error {
		return func() error { _, err := db.Enqueue(ctx, packet(1, text), roomy); return err }
	}
	interrupt("pg_cancel_backend", send("a"))
	interrupt("pg_cancel_backend", send("a"))
	interrupt("pg_cancel_backend", func() error { _, err := db.Recipient(ctx, packet(1, "a")); return err })
	interrupt("pg_terminate_backend", send("b")) // the reply to COMMIT is lost
	restartWith("")
	db = openPostgres(t, server.URL())
	queued, err := db.Enqueue(ctx, packet(1, "b"), roomy)
	must(t, err)
	equal(t, queued, false)
	equal(t, page(t, db, 1, ""), []string{fmt.Sprint(epoch, "-1 a"), fmt.Sprint(epoch, "-2 b")}) // a restart starts a generation
}

func TestPostgresStore(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	filled := func(t *testing.T) (*pgdb.DB, string) {
		url := server.Schema(t)
		db := openPostgres(t, url)
		register(t, db, 1)
		enqueue(t, db, 1, "a")
		enqueue(t, db, 1, "b")
		return db, url
	}
	t.Run("a corrupt packet is quarantined", func(t *testing.T) {
		db, url := filled(t)
		pgtest.Exec(t, url, "UPDATE entries SET packet = 'x' WHERE seq = 1")
		report, err := db.Verify(ctx)
		must(t, err)
		equal(t, len(report.Problems), 1)
		var first string
		_, err = db.Entries(ctx, relaydb.Span{ACEID: aceID(1), Incarnation: 1, Entries: 1, Now: epoch}, func(e relaydb.Entry) bool { first = e.StreamID; return true })
		must(t, err)
		equal(t, first, "1-2")
		stats, err := db.Stats(ctx, epoch)
		must(t, err)
		equal(t, []int64{stats.Entries, stats.Quarantined, stats.Damaged, stats.NetworkQueued}, []int64{1, 1, 1, 1})
		backup, err := db.Backup(ctx, filepath.Join(t.TempDir(), "backup"), epoch)
		must(t, err)
		equal(t, []any{backup.Restorable(), backup.Quarantined}, []any{true, int64(1)})
	})
	t.Run("a stalled instance blocks only its recipient", func(t *testing.T) {
		db, url := filled(t)
		register(t, db, 2)
		stalled := pgtest.Connect(t, url)
		_, err := stalled.Exec(ctx, "BEGIN; SELECT FROM queues WHERE last_seq > 0 FOR UPDATE")
		must(t, err)
		blocked := make(chan error, 1)
		go func() { _, err := db.Enqueue(ctx, packet(1, "c"), roomy); blocked <- err }()
		pgtest.Eventually(t, "the writer to wait", func() bool {
			return stalled.QueryRow(ctx, "SELECT FROM pg_locks WHERE NOT granted").Scan() == nil
		})
		enqueue(t, db, 2, "d")
		equal(t, len(blocked), 0)
		must(t, stalled.Close(ctx))
		must(t, <-blocked)
	})
	t.Run("restore needs force and no running instance", func(t *testing.T) {
		db, url := filled(t)
		backup := filepath.Join(t.TempDir(), "backup")
		_, err := db.Backup(ctx, backup, epoch)
		must(t, err)
		enqueue(t, db, 1, "lost")
		must(t, db.Start(ctx, "test", ""))
		offline := openPostgres(t, url)
		_, err = offline.Restore(ctx, backup, true)
		equal(t, fault.CodeOf(err), fault.LockBusy)
		must(t, db.Close())
		_, err = offline.Restore(ctx, backup, false)
		equal(t, errors.Is(err, fs.ErrExist), true)
		_, err = offline.Restore(ctx, backup, true)
		must(t, err)
		enqueue(t, offline, 1, "c")
		_, err = offline.Adopt(ctx)
		must(t, err)
		enqueue(t, offline, 1, "d")
		equal(t, page(t, offline, 1, ""), []string{"1-1 a", "1-2 b", fmt.Sprint(epoch, "-3 c"), fmt.Sprint(epoch+1, "-4 d")})
		old := caller(1)
		old.Signed = epoch
		equal(t, offline.Spend(ctx, old), relaydb.Changed)
	})
	t.Run("an interrupted migration can be repeated", func(t *testing.T) {
		path, url := newPath(t), server.Schema(t)
		source, target := openSQLite(t, path), openPostgres(t, url)
		register(t, source, 1)
		enqueue(t, source, 1, "a")
		migrate := func(db *pgdb.DB) error { _, err := db.Migrate(ctx, path, func(int, int) {}); return err }
		equal(t, fault.CodeOf(migrate(target)), fault.LockBusy)
		must(t, source.Close())
		used, _ := filled(t)
		equal(t, errors.Is(migrate(used), fs.ErrExist), true)

		// A connection lost during the copy leaves the source in service.
		pgtest.Exec(t, url, `
CREATE FUNCTION hang_up() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END';
CREATE TRIGGER hang_up BEFORE INSERT ON entries FOR EACH ROW EXECUTE FUNCTION hang_up()`)
		equal(t, fault.CodeOf(migrate(target)), fault.StorageFailed)
		pgtest.Exec(t, url, "DROP TRIGGER hang_up ON entries")
		must(t, openSQLite(t, path).Close())

		// A failure at the commit leaves it marked.
		pgtest.Exec(t, url, `
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''refused''; END';
CREATE CONSTRAINT TRIGGER refuse AFTER UPDATE OF move ON relay INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()`)
		fails(t, migrate(target), "refused")
		_, err := relaydb.Open(ctx, path, epoch)
		equal(t, errors.Is(err, relaydb.ErrMoved), true)
		pgtest.Exec(t, url, "DROP TRIGGER refuse ON relay")

		must(t, migrate(target))
		enqueue(t, target, 1, "b")
		must(t, migrate(target))
		equal(t, page(t, target, 1, ""), []string{"1-1 a", "1-2 b"})
		fails(t, migrate(openPostgres(t, server.Schema(t))), "out of date")
	})
}
