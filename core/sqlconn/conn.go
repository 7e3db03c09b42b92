// Package sqlconn provides SQLite connections that bypass database/sql.
// Statements stay prepared, and running one allocates only its results.
//
// A [Conn] must be used by one goroutine at a time. The caller manages pooling
// and transactions. SQL text belongs in the package that owns the database.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package sqlconn

import (
	"errors"
	"fmt"
	"net/url"
	"unsafe"

	"modernc.org/libc"
	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

// Conn is an open connection.
type Conn struct {
	tls     *libc.TLS
	db      uintptr
	scratch uintptr // room for two results
	wrap    func(error) error
	stmts   map[string]*Stmt
}

// SyncDataOnly makes SQLite use fdatasync where it exists, which is as durable
// as fsync and skips the file's timestamps. It applies to the whole process.
func SyncDataOnly() { _, _ = sqlite.Fdatasync(true) }

// FileURI names the file at path for [Open].
func FileURI(path string) string {
	u := url.URL{Scheme: "file", OmitHost: true, Path: path}
	return u.String()
}

// Open opens a connection to the file that uri names and runs the pragmas. Every
// error of the connection is passed through wrap.
//
// Open enables fullfsync first. Without it, a sync on macOS leaves the data in
// the drive's cache. Other systems ignore it.
func Open(uri string, wrap func(error) error, pragmas ...string) (*Conn, error) {
	c := &Conn{tls: libc.NewTLS(), wrap: wrap, stmts: map[string]*Stmt{}}
	c.scratch = libc.Xmalloc(c.tls, 16)
	name, err := libc.CString(uri)
	if err != nil || c.scratch == 0 {
		c.tls.Close()
		return nil, wrap(errNoMemory)
	}
	defer libc.Xfree(c.tls, name)
	*(*uintptr)(at(c.scratch)) = 0
	rc := sqlite3.Xsqlite3_open_v2(c.tls, name, c.scratch, sqlite3.SQLITE_OPEN_READWRITE|sqlite3.SQLITE_OPEN_CREATE|
		sqlite3.SQLITE_OPEN_NOMUTEX|sqlite3.SQLITE_OPEN_URI, 0)
	c.db = *(*uintptr)(at(c.scratch))
	if rc != sqlite3.SQLITE_OK {
		err := c.failure(rc)
		c.Close()
		return nil, err
	}
	sqlite3.Xsqlite3_extended_result_codes(c.tls, c.db, 1)
	for _, p := range append([]string{"fullfsync(1)"}, pragmas...) {
		if err := c.Script("PRAGMA " + p); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Close closes the connection. Closing the last one checkpoints the write-ahead
// log.
func (c *Conn) Close() {
	for _, s := range c.stmts {
		s.finalize()
	}
	c.stmts = nil
	sqlite3.Xsqlite3_close_v2(c.tls, c.db)
	libc.Xfree(c.tls, c.scratch)
	c.tls.Close()
}

// KeepLog makes Close skip the checkpoint.
func (c *Conn) KeepLog() { c.enable(sqlite3.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE) }

// KeepPlans makes the plan of a statement independent of its parameters. Otherwise SQLite
// compiles some statements again on every run, such as those that end in LIMIT ?.
func (c *Conn) KeepPlans() { c.enable(sqlite3.SQLITE_DBCONFIG_ENABLE_QPSG) }

// enable turns on an option of sqlite3_db_config.
func (c *Conn) enable(option int32) {
	args := libc.Xmalloc(c.tls, 16)
	defer libc.Xfree(c.tls, args)
	sqlite3.Xsqlite3_db_config(c.tls, c.db, option, libc.VaList(args, int32(1), uintptr(0)))
}

// BusyTimeout sets how long to wait for another connection's lock. The default
// is 0.
func (c *Conn) BusyTimeout(milliseconds int32) {
	sqlite3.Xsqlite3_busy_timeout(c.tls, c.db, milliseconds)
}

// PagesWritten returns the pages that the connection has written since the last
// call.
func (c *Conn) PagesWritten() int64 {
	current := c.scratch
	sqlite3.Xsqlite3_db_status(c.tls, c.db, sqlite3.SQLITE_DBSTATUS_CACHE_WRITE, current, current+8, 1)
	return int64(*(*int32)(at(current)))
}

// Script runs statements that have no parameters and whose rows do not matter.
func (c *Conn) Script(text string) error {
	p, err := libc.CString(text)
	if err != nil {
		return c.wrap(errNoMemory)
	}
	defer libc.Xfree(c.tls, p)
	return c.check(sqlite3.Xsqlite3_exec(c.tls, c.db, p, 0, 0, 0))
}

// Prepare returns the statement for text. Statements are cached until Close.
func (c *Conn) Prepare(text string) (*Stmt, error) {
	if s := c.stmts[text]; s != nil {
		return s, nil
	}
	p, err := libc.CString(text)
	if err != nil {
		return nil, c.wrap(errNoMemory)
	}
	defer libc.Xfree(c.tls, p)
	if err := c.check(sqlite3.Xsqlite3_prepare_v3(c.tls, c.db, p, -1, sqlite3.SQLITE_PREPARE_PERSISTENT, c.scratch, 0)); err != nil {
		return nil, err
	}
	s := &Stmt{c: c, p: *(*uintptr)(at(c.scratch))}
	s.values = make([]value, sqlite3.Xsqlite3_bind_parameter_count(c.tls, s.p))
	c.stmts[text] = s
	return s, nil
}

// Command runs a statement without parameters, such as COMMIT.
func (c *Conn) Command(text string) error {
	s, err := c.Prepare(text)
	if err != nil {
		return err
	}
	return s.Run()
}

// Commit ends the transaction.
func (c *Conn) Commit() error { return c.Command("COMMIT") }

// GatherCommits does nothing.
//
// Deprecated: commits need no preparation. Remove the call.
func (c *Conn) GatherCommits() error { return nil }

// Changes returns how many rows the last INSERT, UPDATE or DELETE changed.
func (c *Conn) Changes() int64 { return int64(sqlite3.Xsqlite3_changes(c.tls, c.db)) }

// TotalChanges returns how many rows the connection has changed since it was
// opened, those of triggers and of transactions that were undone included.
func (c *Conn) TotalChanges() int64 { return int64(sqlite3.Xsqlite3_total_changes(c.tls, c.db)) }

// InTransaction reports whether a transaction is open. SQLite rolls back
// automatically after some errors.
func (c *Conn) InTransaction() bool { return sqlite3.Xsqlite3_get_autocommit(c.tls, c.db) == 0 }

func (c *Conn) check(rc int32) error {
	if rc == sqlite3.SQLITE_OK || rc == sqlite3.SQLITE_ROW || rc == sqlite3.SQLITE_DONE {
		return nil
	}
	return c.failure(rc)
}

func (c *Conn) failure(rc int32) error {
	message := libc.GoString(sqlite3.Xsqlite3_errmsg(c.tls, c.db))
	if rc == sqlite3.SQLITE_IOERR_SHMSIZE { // SQLite's message only says that I/O failed
		message = "no room on the disk: " + message
	}
	return c.wrap(&Error{code: int(rc), message: message})
}

// Error is a result code of SQLite with its message.
type Error struct {
	code    int // extended
	message string
}

// Code returns the extended result code; its lowest 8 bits are the primary one.
func (e *Error) Code() int { return e.code }

func (e *Error) Error() string { return fmt.Sprintf("%s (%d)", e.message, e.code) }

// IsBusy reports whether err says that another connection holds a lock.
func IsBusy(err error) bool {
	var e *Error
	if !errors.As(err, &e) {
		return false
	}
	primary := e.code & 0xff
	return primary == sqlite3.SQLITE_BUSY || primary == sqlite3.SQLITE_LOCKED
}

// IsDiskFailure reports whether err says that the disk is full or has an I/O error.
func IsDiskFailure(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.code&0xff == sqlite3.SQLITE_FULL || e.code&0xff == sqlite3.SQLITE_IOERR)
}

// IsDamage reports whether err indicates a corrupt file: not a database, a bad
// page, or an unexpected table or value. I/O errors, a full disk, locks and lack
// of memory do not.
func IsDamage(err error) bool {
	var e *Error
	if !errors.As(err, &e) {
		return err != nil && !errors.Is(err, errNoMemory)
	}
	switch e.code & 0xff {
	case sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_ERROR:
		return true
	}
	return false
}

var errNoMemory = errors.New("out of memory")

// at converts an address in SQLite's memory, which Go neither moves nor frees.
func at(p uintptr) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&p)) }
