// Package store is the endpoint's durable state: one SQLite file that only its
// owner can read.
//
// The package contains all of the endpoint's SQL, but no protocol rules. Higher
// packages apply those within [Store.Update] and [Store.View]. Prekey seeds and
// message content are encrypted before they are stored (see prekeys.go and
// seal.go). [Store.Scrub] removes deleted data from the files, and [Store.Compact]
// also shortens them.
//
// Several processes may open one store. A writer waits a few seconds for the
// lock and then fails with lock_busy; every other failure is storage_failed. One
// process at a time holds the receive role ([Store.LockReceive]). A store
// without a path is kept in memory until it is closed.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package store

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/sqlconn"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Store is an open store. It is safe for concurrent use.
type Store struct {
	path    string
	files   openedFiles // nil in memory
	seal    []byte      // subkey that prekey seeds are sealed under
	bodies  bodyKeys
	writer  *pool
	reader  *pool
	watcher *pool       // one connection, for Revision
	scrub   atomic.Bool // deleted rows still have to be removed from the files
	held    atomic.Bool // the receive role is taken, if there is no file lock to take
	closed  atomic.Bool
	keys    prekeyCache

	memoryID string // names the blobs' folder of an in-memory store

	borrowed atomic.Bool // see BorrowReceiveLock

	sender senderLock

	auditBounds atomic.Pointer[AuditBounds] // nil means the defaults

	unversioned int64 // rows changed by Tx.unversioned; guarded by the writer connection
}

// Open opens the store at path, and creates it and its folder if necessary. The
// folder must have mode 0700 and the file 0600, both owned by the user. An empty
// path opens an in-memory store, for tests and temporary agents.
//
// Subkeys of vaultKey encrypt prekey seeds, message bodies, Outbox content and
// contact requests; vaultKey itself is not retained. A store of an earlier
// release is migrated, and its plaintext is erased.
//
// Codes: storage_failed, including [ErrEmptied], and lock_busy.
func Open(ctx context.Context, path string, vaultKey *suite.Seed) (*Store, error) {
	if path == "" {
		return openMemory(ctx, vaultKey)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	found, err := beginOpen(path)
	if err != nil {
		return nil, err
	}
	if err := prepareFile(path); err != nil {
		return nil, err
	}
	bodies, err := newBodyKeys(vaultKey)
	if err != nil {
		return nil, err
	}
	s := &Store{path: path, seal: sealKey(vaultKey), bodies: bodies}
	sqlconn.SyncDataOnly()
	uri := existingURI(path)
	// A statement that fires triggers journals its pages. By default, SQLite writes
	// that journal to the system's temporary folder, which Scrub does not reach.
	s.writer = newPool(uri, "BEGIN IMMEDIATE", 1, slices.Concat(creationPragmas(path), pragmas, []string{"temp_store(MEMORY)"})...)
	s.reader = newPool(uri, "BEGIN", maxReaders, pragmas...)
	s.watcher = newPool(uri, "BEGIN", 1, pragmas...)
	if err = s.prepare(ctx); err == nil {
		err = s.finishOpen(ctx, found)
	}
	if err != nil {
		s.reader.close()
		s.writer.close()
		return nil, err
	}
	return s, nil
}

// prepareFile creates the folder and an empty file if necessary, and checks that
// only the owner can access them. SQLite creates its sidecar files with the
// database's mode, but does not check existing ones.
func prepareFile(path string) error {
	if err := ownerfile.EnsureDir(filepath.Dir(path)); err != nil {
		return err
	}
	for _, suffix := range []string{"", "-wal", "-shm"} {
		if err := ownerfile.CheckFile(path + suffix); err != nil {
			return err
		}
	}
	failpoint.NewStore(path)
	// Only SQLite may open an existing file: closing any descriptor of a file
	// drops all of this process's locks on it.
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return fault.Wrap(fault.StorageFailed, f.Close())
}

func (s *Store) prepare(ctx context.Context) error {
	if err := s.migrate(ctx); err != nil {
		return err
	}
	rebuilt, err := s.rebuild(ctx)
	if err != nil {
		return err
	}
	if s.files, err = noteFiles(s.path); err != nil {
		return err
	}
	s.writer.files, s.reader.files, s.watcher.files = s.files, s.files, s.files
	s.reader.lender = s.writer
	// A process that exited before its Scrub may have left deleted bytes behind.
	s.scrub.Store(true)
	if err := s.Scrub(ctx); err != nil || !rebuilt || s.scrub.Load() {
		return err
	}
	return s.Update(ctx, (*Tx).tracesGone)
}

// Close waits for running transactions, then scrubs and closes the store.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	if s.logLeftBehind() {
		s.scrub.Store(true) // checkpoints the log into the open file
	}
	s.closeFiles()
	s.watcher.close()
	s.reader.close() // returns a borrowed connection to the writer
	err := s.Scrub(context.Background())
	s.writer.close()
	s.sender.release()
	s.keys.clear()
	clear(s.seal)
	return err
}

// Update runs f in a write transaction and commits it. If f fails, Update rolls
// back and returns that error unchanged. It does not commit if the files were
// removed or replaced ([ErrGone]), or migrated by a newer release ([ErrNewer]).
func (s *Store) Update(ctx context.Context, f func(*Tx) error) error {
	return s.run(ctx, s.writer, s.committing(f))
}

// UpdateUnsynced is [Store.Update] without waiting for the disk. A power failure before
// the next Update may undo it. It suits claims, which end with their process anyway.
func (s *Store) UpdateUnsynced(ctx context.Context, f func(*Tx) error) error {
	return s.writer.with(ctx, func(c *sqlconn.Conn) (err error) {
		if err := c.Script("PRAGMA synchronous = NORMAL"); err != nil {
			return err
		}
		defer func() {
			resetErr := c.Script("PRAGMA synchronous = FULL")
			err = cmp.Or(resetErr, err)
		}()
		return s.transact(ctx, s.writer, c, s.committing(f))
	})
}

// committing returns a transaction that runs f and commits.
func (s *Store) committing(f func(*Tx) error) func(*Tx) error {
	return func(tx *Tx) error {
		if err := tx.checkVersion(); err != nil {
			return err
		}
		before := tx.conn.TotalChanges()
		if err := f(tx); err != nil {
			return err
		}
		if err := s.files.check(); err != nil {
			return err
		}
		failpoint.Here(failpoint.Save)
		if err := tx.commit(); err != nil {
			return err
		}
		if tx.conn.TotalChanges() != before {
			failpoint.Here(failpoint.Saved)
			s.announceCommit()
		}
		s.keys.forget(tx.deletedKeys)
		if tx.scrub {
			s.scrub.Store(true)
		}
		return nil
	}
}

// View runs f in a read transaction with a consistent snapshot.
func (s *Store) View(ctx context.Context, f func(*Tx) error) error {
	return s.run(ctx, s.reader, f)
}

// run runs f in a transaction on a connection of p.
func (s *Store) run(ctx context.Context, p *pool, f func(*Tx) error) error {
	return p.with(ctx, func(c *sqlconn.Conn) error { return s.transact(ctx, p, c, f) })
}

// transact runs f in a transaction, and rolls back unless f commits.
func (s *Store) transact(ctx context.Context, p *pool, c *sqlconn.Conn, f func(*Tx) error) error {
	if err := retryBusy(ctx, func() error { return c.Command(p.begin) }); err != nil {
		return failed(ctx, err)
	}
	defer rollback(c)
	return f(&Tx{ctx: ctx, conn: c, store: s, writes: p == s.writer})
}

// Scrub truncates the write-ahead log if seeds or messages were deleted since
// the last call. secure_delete clears the database's pages, but the log keeps
// old copies until it is truncated. If a reader in another process prevents
// that, the next Scrub retries. Code: storage_failed.
func (s *Store) Scrub(ctx context.Context) error {
	if s.path == "" || !s.scrub.Load() {
		return nil
	}
	c, err := s.writer.take(ctx)
	if err != nil {
		return failed(ctx, err)
	}
	defer s.writer.give(c)
	truncated, err := truncateLog(ctx, c)
	switch {
	case sqlconn.IsBusy(err):
		return nil
	case err != nil:
		return failed(ctx, err)
	case truncated:
		s.scrub.Store(false)
	}
	return nil
}

// failed gives err its code, or returns ctx's error if ctx is done.
func failed(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return coded(err)
}

func coded(err error) error {
	switch {
	case err == nil:
		return nil
	case fault.CodeOf(err) != "":
		return err
	case sqlconn.IsBusy(err):
		return fault.Wrapf(fault.LockBusy, err, "store is in use by another process")
	}
	return fault.Wrapf(fault.StorageFailed, err, "store")
}
