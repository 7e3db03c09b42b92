package relaydb

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/relaysvc/packetlog"
)

// ErrUnfinished reports a store that needs crash recovery but is in a read-only
// folder.
var ErrUnfinished = errors.New("the relay did not shut down cleanly and its data folder is read-only")

// ReadOnly reports whether the folder of the store at path is read-only.
func ReadOnly(path string) bool {
	const write = 2 // W_OK of access(2)
	return syscall.Access(filepath.Dir(path), write) != nil
}

// untouched makes SQLite read a file without locks or journal files.
const untouched = "&mode=ro&immutable=1"

// closed is a backup or a stopped relay's store, opened for reading.
type closed struct {
	path      string
	dsn       string
	db        *sql.DB
	log       *packetlog.Log
	unguarded bool // the lock was unavailable, so a relay may have the store open
	release   func() error
}

// openClosed opens and locks a store or a backup. It writes nothing in a
// read-only folder. Codes: storage_failed, also ErrUnfinished and ErrLost;
// lock_busy.
func openClosed(ctx context.Context, path, command string, now int64) (*closed, error) {
	if err := checkNotLost(path, earlierUse(path)); err != nil {
		return nil, err
	}
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := checkMode(ctx, path); err != nil {
		return nil, err
	}
	c := newClosed(path)
	if err := c.hold(command, now); err != nil {
		return nil, err
	}
	readOnly := ReadOnly(path)
	if readOnly {
		// SQLite would otherwise create its shared-memory file.
		c.dsn += untouched
		err = checkFinished(path)
	}
	if err == nil {
		err = c.open(ctx, readOnly)
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func newClosed(path string) *closed {
	return &closed{path: path, dsn: dsn(path), release: func() error { return nil }}
}

func (c *closed) open(ctx context.Context, readOnly bool) (err error) {
	if c.db, err = sql.Open("sqlite", c.dsn); err != nil {
		return storage(err)
	}
	if err := checkRelay(ctx, c.db); err != nil {
		return fault.Wrapf(fault.CodeOf(err), err, "%s", c.path)
	}
	c.log, err = logOf(ctx, c.db, c.path, readOnly)
	return err
}

func (c *closed) close() (err error) {
	if c.log != nil {
		err = c.log.Close()
	}
	if c.db != nil {
		err = errors.Join(err, storage(c.db.Close()))
	}
	return errors.Join(err, c.release())
}

// hold locks the store against relays. A backup or a copied store may have no
// lock file.
func (c *closed) hold(command string, now int64) error {
	path := c.path + ".lock"
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		c.unguarded = ReadOnly(c.path)
		return nil
	}
	lock, err := ownerfile.Acquire(path, command, now)
	if err == nil {
		c.release = lock.Release
		return nil
	}
	if fault.CodeOf(err) == fault.LockBusy || !ReadOnly(c.path) {
		return err
	}
	return c.share(path)
}

// share takes a shared lock without writing to the file. A running relay holds
// the lock exclusively.
func (c *closed) share(path string) error {
	f, err := os.Open(path)
	if err != nil {
		c.unguarded = true
		return nil
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.Join(heldBy(f), f.Close())
	}
	c.unguarded, c.release = err != nil, f.Close
	return nil
}

// heldBy returns lock_busy with the holder that the lock file records.
func heldBy(f *os.File) error {
	e := fault.New(fault.LockBusy, "another process holds %s", f.Name())
	var h fault.Holder
	if data, err := io.ReadAll(io.LimitReader(f, 4096)); err == nil && json.Unmarshal(data, &h) == nil {
		e.Holder = &h
	}
	return e
}

// checkFinished refuses a store whose journal has not been applied.
func checkFinished(path string) error {
	for _, ending := range []string{"-wal", "-journal"} {
		if info, err := os.Stat(path + ending); err == nil && info.Size() > 0 {
			return fault.Wrapf(fault.StorageFailed, ErrUnfinished, "%s needs crash recovery", path+ending)
		}
	}
	return nil
}

// checkLogFinished refuses a store whose packet log has packets that the
// database has not recorded yet.
func (c *closed) checkLogFinished(ctx context.Context) error {
	var synced int64
	if err := c.db.QueryRowContext(ctx, "SELECT synced FROM relay").Scan(&synced); err != nil {
		return storage(err)
	}
	segments := c.log.Segments()
	if n := len(segments); n > 0 && segments[n-1].End > synced {
		return fault.Wrapf(fault.StorageFailed, ErrUnfinished, "the packet log of %s needs crash recovery", c.path)
	}
	return nil
}
