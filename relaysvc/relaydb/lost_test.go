package relaydb_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// usedStore returns a closed store with one queued packet, and a backup of it.
func usedStore(t *testing.T) (path, backup string) {
	t.Helper()
	path, backup = filepath.Join(dataDir(t), "relay.db"), filepath.Join(t.TempDir(), "relay.backup")
	d := open(t, path)
	registered(t, d, "alice")
	enqueue(t, d, packet("alice", "bob", "queued"))
	_, err := d.Backup(ctx, backup, now)
	must(t, err)
	must(t, d.Close())
	return path, backup
}

func wantLost(t *testing.T, path string) {
	t.Helper()
	for range 2 { // a refusal must not make the next start look like the first
		d, err := relaydb.Open(ctx, path, now)
		if err == nil {
			d.Close()
		}
		if !errors.Is(err, relaydb.ErrLost) || fault.CodeOf(err) != fault.StorageFailed {
			t.Fatalf("got %v, want ErrLost", err)
		}
	}
}

func TestLostDatabase(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(t *testing.T, path string){
		"emptied": func(t *testing.T, path string) { must(t, os.Truncate(path, 0)) },
		"removed": func(t *testing.T, path string) { must(t, os.Remove(path)) },
		"without tables": func(t *testing.T, path string) {
			must(t, os.Truncate(path, 0))
			alter(t, path, "PRAGMA journal_mode = WAL")
		},
		"only the audit log is left": func(t *testing.T, path string) {
			must(t, os.RemoveAll(filepath.Dir(path)))
			must(t, os.Mkdir(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(filepath.Join(filepath.Dir(path), "audit.log"), nil, 0o600))
		},
	} {
		t.Run(name+", restored", func(t *testing.T) {
			t.Parallel()
			path, backup := usedStore(t)
			lose(t, path)
			wantLost(t, path)
			_, err := relaydb.Restore(ctx, backup, path, true, now)
			must(t, err)
			wantTexts(t, open(t, path), "queued")
		})
		t.Run(name+", reset", func(t *testing.T) {
			t.Parallel()
			path, _ := usedStore(t)
			lose(t, path)
			logs := files(t, filepath.Dir(path), "packets-*.log")
			r, err := relaydb.Reset(ctx, path, now)
			must(t, err)
			if kept, _ := filepath.Glob(r.Packets); len(kept) != len(logs) {
				t.Errorf("pattern %q matches %q, want %q", r.Packets, kept, logs)
			}
			d := open(t, path)
			_, err = d.Identity(ctx, "alice")
			refused(t, err, relaydb.NotRegistered)
			if d.RestoredAt() != now || r.Generation < now {
				t.Errorf("restored at %d in generation %d", d.RestoredAt(), r.Generation)
			}
		})
	}
}

// The write-ahead log of a killed relay may be all that is left of its state. It
// is neither deleted nor applied to a restored database.
func TestLostDatabaseKeepsItsWriteAheadLog(t *testing.T) {
	t.Parallel()
	_, backup := usedStore(t)
	live := filepath.Join(dataDir(t), "relay.db")
	registered(t, open(t, live), "carol")
	for _, emptied := range []bool{true, false} {
		dir := filepath.Join(t.TempDir(), "data")
		path := filepath.Join(dir, "relay.db")
		must(t, os.Mkdir(dir, 0o700))
		copyFiles(t, dir, live+"-wal")
		if emptied {
			must(t, os.WriteFile(path, nil, 0o600))
		}
		wantLost(t, path)
		if _, err := relaydb.VerifyFile(ctx, path, now); !errors.Is(err, relaydb.ErrLost) {
			t.Errorf("verify: %v", err)
		}
		_, err := relaydb.Restore(ctx, backup, path, true, now)
		must(t, err)
		if total(t, files(t, dir, "relay.db.replaced-*-wal")) == 0 {
			t.Error("the write-ahead log was not kept")
		}
		wantTexts(t, open(t, path), "queued")
	}
}

func TestInterruptedFirstStartIsNotALoss(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "data", "relay.db")
	must(t, os.Mkdir(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, nil, 0o600))
	must(t, os.WriteFile(path+".lock", nil, 0o600))
	registered(t, open(t, path), "alice")
}

func TestSecondStoreInAFolder(t *testing.T) {
	t.Parallel()
	path, _ := usedStore(t)
	registered(t, open(t, filepath.Join(filepath.Dir(path), "second.db")), "alice")
}
