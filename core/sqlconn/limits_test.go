package sqlconn

import (
	"path/filepath"
	"testing"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

func openPlain(t *testing.T) *Conn {
	t.Helper()
	c, err := Open(FileURI(filepath.Join(t.TempDir(), "x.db")), func(err error) error { return err }, "journal_mode(WAL)", "synchronous(FULL)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestOpenEnablesFullFsync(t *testing.T) {
	t.Parallel()
	s, err := openPlain(t).Prepare("PRAGMA fullfsync")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Reset()
	var on int64
	if _, err = s.Step(); err == nil {
		err = s.Scan(&on)
	}
	if err != nil || on != 1 {
		t.Errorf("fullfsync is %d: %v", on, err)
	}
}

// Two adjacent writes of 64 KiB must not be combined into one that the VFS refuses.
func TestGatheredWritesFitTheVFS(t *testing.T) {
	t.Parallel()
	c := openPlain(t)
	for _, step := range []func() error{c.GatherCommits, func() error { return c.Script("BEGIN; CREATE TABLE t (x)") }, c.Commit} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	const size, pastTheLog = 64 << 10, 1 << 20
	data := libc.Xcalloc(c.tls, 1, size)
	defer libc.Xfree(c.tls, data)
	if err := c.log.begin(c); err != nil {
		t.Fatal(err)
	}
	defer c.log.end()
	for i := range int64(2) {
		if rc := c.log.writeOne(c.tls, c.log.file, data, size, pastTheLog+i*size); rc != sqlite3.SQLITE_OK {
			t.Fatalf("write %d: result %d", i, rc)
		}
	}
	if rc := c.log.flush(c.tls); rc != sqlite3.SQLITE_OK {
		t.Errorf("flush: result %d", rc)
	}
}
