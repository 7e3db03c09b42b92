package sqlconn

import (
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// maxGathered is the size of the largest combined write. SQLite's Unix VFS masks
// the length of a write with 0x1ffff, so it would write nothing of 128 KiB and
// report a full disk.
const maxGathered = 128<<10 - 1

// logFile intercepts a connection's writes to its write-ahead log during a
// commit. SQLite makes two consecutive writes per page, which logFile combines.
// It flushes before every read and sync, and each commit is synced before other
// connections see it.
type logFile struct {
	file      uintptr // of SQLite, 0 before it is known
	system    *sqlite3.Tsqlite3_io_methods
	methods   uintptr // the system's methods, with the three below replaced
	gathering bool
	held      []byte
	offset    int64 // of what is held

	// These fields keep the functions alive: the collector cannot see SQLite's
	// pointers.
	write, read transferFn
	sync        syncFn
}

// The signatures of SQLite's file methods.
type (
	transferFn func(tls *libc.TLS, f, data uintptr, n int32, offset int64) int32
	syncFn     func(tls *libc.TLS, f uintptr, flags int32) int32
)

// GatherCommits makes [Conn.Commit] combine its writes. It has no effect unless
// journal_mode is WAL and synchronous is FULL, because SQLite would otherwise
// publish a commit before it is written.
func (c *Conn) GatherCommits() error {
	var mode, level string
	for pragma, into := range map[string]*string{"PRAGMA journal_mode": &mode, "PRAGMA synchronous": &level} {
		s, err := c.Prepare(pragma)
		if err == nil {
			_, err = s.Step()
		}
		if err != nil {
			return err
		}
		err = s.Scan(into)
		s.Reset()
		if err != nil {
			return err
		}
	}
	if mode == "wal" && level == "2" {
		c.log = &logFile{}
	}
	return nil
}

// Commit ends the transaction.
func (c *Conn) Commit() error {
	if c.log == nil {
		return c.Command("COMMIT")
	}
	if err := c.log.begin(c); err != nil {
		return err
	}
	defer c.log.end()
	return c.Command("COMMIT")
}

// begin starts buffering SQLite's writes.
func (l *logFile) begin(c *Conn) error {
	if err := c.check(sqlite3.Xsqlite3_file_control(c.tls, c.db, 0, sqlite3.SQLITE_FCNTL_JOURNAL_POINTER, c.scratch)); err != nil {
		return err
	}
	f := *(*uintptr)(at(c.scratch))
	if o := (*sqlite3.Tsqlite3_file)(at(f)); f != l.file || o.FpMethods != l.methods {
		if err := l.stand(c, f); err != nil {
			return err
		}
	}
	l.gathering = true
	return nil
}

// end stops buffering. Any remaining data belongs to a failed commit and is
// dropped.
func (l *logFile) end() { l.gathering, l.held = false, l.held[:0] }

// stand installs the intercepting methods.
func (l *logFile) stand(c *Conn, f uintptr) error {
	o := (*sqlite3.Tsqlite3_file)(at(f))
	if l.methods == 0 {
		size := libc.Tsize_t(unsafe.Sizeof(sqlite3.Tsqlite3_io_methods{}))
		if l.methods = libc.Xmalloc(c.tls, size); l.methods == 0 {
			return c.wrap(errNoMemory)
		}
	}
	l.file, l.system = f, (*sqlite3.Tsqlite3_io_methods)(at(o.FpMethods))
	ours := (*sqlite3.Tsqlite3_io_methods)(at(l.methods))
	*ours = *l.system
	l.write, l.read, l.sync = l.writeOne, l.readOne, l.syncAll
	ours.FxWrite, ours.FxRead, ours.FxSync = address(l.write), address(l.read), address(l.sync)
	o.FpMethods = l.methods
	return nil
}

// address and function convert between a Go function and SQLite's pointer to it.
func address[F any](fn F) uintptr           { return *(*uintptr)(unsafe.Pointer(&fn)) }
func function[F any](address uintptr) (f F) { return *(*F)(unsafe.Pointer(&address)) }

func (l *logFile) writeOne(tls *libc.TLS, f, data uintptr, n int32, offset int64) int32 {
	if !l.gathering {
		return function[transferFn](l.system.FxWrite)(tls, f, data, n, offset)
	}
	if len(l.held) > 0 && (offset != l.offset+int64(len(l.held)) || len(l.held)+int(n) > maxGathered) {
		if rc := l.flush(tls); rc != sqlite3.SQLITE_OK {
			return rc
		}
	}
	if len(l.held) == 0 {
		l.offset = offset
	}
	l.held = append(l.held, unsafe.Slice((*byte)(at(data)), n)...)
	return sqlite3.SQLITE_OK
}

// flush writes what is held.
func (l *logFile) flush(tls *libc.TLS) int32 {
	if len(l.held) == 0 {
		return sqlite3.SQLITE_OK
	}
	held := l.held
	l.held = held[:0]
	return function[transferFn](l.system.FxWrite)(tls, l.file, uintptr(unsafe.Pointer(&held[0])), int32(len(held)), l.offset)
}

func (l *logFile) readOne(tls *libc.TLS, f, data uintptr, n int32, offset int64) int32 {
	if rc := l.flush(tls); rc != sqlite3.SQLITE_OK {
		return rc
	}
	return function[transferFn](l.system.FxRead)(tls, f, data, n, offset)
}

func (l *logFile) syncAll(tls *libc.TLS, f uintptr, flags int32) int32 {
	if rc := l.flush(tls); rc != sqlite3.SQLITE_OK {
		return rc
	}
	return function[syncFn](l.system.FxSync)(tls, f, flags)
}
