package relaysvc

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Backup copies the store and any self-signed TLS key into a new file, and checks the copy.
// Code: storage_failed.
func (o Operator) Backup(ctx context.Context, path string) (relaydb.Backup, error) {
	b, err := o.server.db.Backup(ctx, path, o.Now())
	if err != nil {
		return b, err
	}
	return relaydb.AddTLSKey(ctx, b, path, o.server.dataDir())
}

// snapshotPrefix starts the name of a folder in which a snapshot is being made.
const snapshotPrefix = ".ace-snapshot-"

// identityBytes is a generous estimate of an identity's documents in a backup.
const identityBytes = 64 << 10

// Snapshot makes a checked backup and returns it as an open file without a name. The
// caller closes the file, and calls [Operator.RecordBackup] once it has saved a copy.
//
// The file is made in the data folder. If that lacks room, it is made in spare, which
// may be "", or in the temporary folder. Code: storage_failed.
func (o Operator) Snapshot(ctx context.Context, spare string) (*os.File, relaydb.Backup, error) {
	s := o.server
	stats, err := s.db.Stats(ctx, o.Now())
	if err != nil {
		return nil, relaydb.Backup{}, err
	}
	need := stats.Bytes + stats.Bytes/8 + (stats.Registered+1)*identityBytes
	dir, err := scratchDir(need, s.limits().DiskFloor, s.dataDir(), spare, os.TempDir())
	if err != nil {
		return nil, relaydb.Backup{}, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "relay.backup")
	b, err := s.db.Snapshot(ctx, path, o.Now())
	if err == nil {
		b, err = relaydb.AddTLSKey(ctx, b, path, s.dataDir())
	}
	if err != nil {
		return nil, b, err
	}
	f, err := os.Open(path)
	return f, b, fault.Wrap(fault.StorageFailed, err)
}

// RecordBackup records that an intact snapshot has been saved.
func (o Operator) RecordBackup(ctx context.Context) { o.server.db.RecordBackup(ctx, o.Now()) }

// scratchDir creates a folder in the first parent that is writable and has room for
// need bytes. It prefers one that also keeps floor bytes free.
func scratchDir(need, floor int64, parents ...string) (string, error) {
	for _, room := range []int64{need + floor, need} {
		for _, parent := range parents {
			if free, err := diskFree(filepath.Join(parent, snapshotPrefix)); parent == "" || err != nil || free < uint64(room) {
				continue
			}
			if dir, err := os.MkdirTemp(parent, snapshotPrefix); err == nil {
				return dir, nil
			}
		}
	}
	return "", fault.New(fault.StorageFailed, "the running relay needs %d MiB in its data folder or its temporary folder to prepare a backup; free that space, or stop the relay and back up then", need>>20+1)
}

// removeSnapshots deletes the snapshots that a killed relay left in its data folder.
func (s *Server) removeSnapshots() error {
	entries, err := os.ReadDir(s.dataDir())
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), snapshotPrefix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dataDir(), e.Name())))
		}
	}
	return err
}
