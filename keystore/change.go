package keystore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// The log and keys change atomically. New files are written to stagingDir, and
// renaming it to changeDir commits the change. Readers look in changeDir first,
// and the next lock holder moves any remaining files into place. A crash before
// the rename discards the change; a crash after it keeps the change. An undo journal
// would have to know how far a crashed process got, and a single file would expose the
// root to a running endpoint.
const (
	stagingDir = "change.new" // not yet committed
	changeDir  = "change"     // committed
	nextNote   = "next-root"  // in stagingDir: digest and path of this change's next root
	replaced   = ".old"       // suffix of a key file that awaits erasure
)

// change is an uncommitted update of the identity's files. The caller holds the
// lock.
type change struct {
	store *Store
	dir   string
}

func (s *Store) beginChange() (*change, error) {
	c := &change{store: s, dir: filepath.Join(s.dir, stagingDir)}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return c, nil
}

// writeNextRoot records the path of a next-root file and then writes it. The
// record lets an abandoned change delete the file, which could otherwise be
// mistaken for a valid recovery key.
func (c *change) writeNextRoot(path string, text []byte) error {
	note := suite.Hex256(text) + " " + path
	if err := ownerfile.Create(filepath.Join(c.dir, nextNote), []byte(note)); err != nil {
		return err
	}
	failpoint.Here(failpoint.NextRootNoted)
	if err := createNextRoot(path, text); err != nil {
		return err
	}
	failpoint.Here(failpoint.NextRootKept)
	return nil
}

// commit atomically installs the given files.
func (c *change) commit(files map[string][]byte) error {
	for name, text := range files {
		failpoint.Here(failpoint.ChangeWrite)
		if err := ownerfile.Create(filepath.Join(c.dir, name), text); err != nil {
			return err
		}
	}
	failpoint.Here(failpoint.ChangeWritten)
	if err := os.Rename(c.dir, filepath.Join(c.store.dir, changeDir)); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if err := ownerfile.SyncDir(c.store.dir); err != nil {
		return err // committed, but maybe not durable, so it must not be published yet
	}
	failpoint.Here(failpoint.ChangeHolds)
	_ = c.store.finish() // the next lock holder moves any remaining files
	return nil
}

// Settle completes or rolls back a key change that a crash interrupted. It does
// nothing if another process holds the lock, because that process does the same.
//
// Codes: storage_failed.
func (s *Store) Settle(command string, now int64) error {
	if !s.has(stagingDir) && !s.has(changeDir) {
		return nil
	}
	lock, err := s.Lock(command, now)
	if errors.Is(err, fault.LockBusy) {
		return nil
	}
	if err != nil {
		return err
	}
	return lock.Release()
}

func (s *Store) has(name string) bool {
	_, err := os.Lstat(filepath.Join(s.dir, name))
	return err == nil
}

// settle finishes a committed change and removes an uncommitted one. The caller
// holds the lock.
func (s *Store) settle() error {
	if s.has(changeDir) {
		if err := s.finish(); err != nil {
			return err
		}
	}
	if s.has(stagingDir) {
		return s.abandon()
	}
	return nil
}

// abandon removes an uncommitted change and its next root.
func (s *Store) abandon() error {
	staging := filepath.Join(s.dir, stagingDir)
	note, err := ownerfile.Read(filepath.Join(staging, nextNote), keyFileLimit)
	if err == nil {
		err = removeNoted(string(note))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fault.Wrap(fault.StorageFailed, os.RemoveAll(staging))
}

// removeNoted deletes the recorded next-root file if its digest still matches.
func removeNoted(note string) error {
	digest, path, ok := strings.Cut(note, " ")
	if !ok {
		return nil
	}
	text, err := ownerfile.ReadAnyMode(path, keyFileLimit)
	if err != nil || suite.Hex256(text) != digest {
		return err
	}
	return fault.Wrap(fault.StorageFailed, os.Remove(path))
}

// finish moves the files of a committed change into place, the log first. Old
// key files are overwritten once the new ones are durable, though the disk may
// still retain copies.
func (s *Store) finish() error {
	entries, err := os.ReadDir(filepath.Join(s.dir, changeDir))
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	names := []string{logFile}
	for _, e := range entries {
		if n := e.Name(); n != logFile && n != nextNote && !strings.HasSuffix(n, replaced) {
			names = append(names, n)
		}
	}
	for _, name := range names {
		failpoint.Here(failpoint.ChangeMove)
		if err := s.move(name); err != nil {
			return err
		}
	}
	if err := ownerfile.SyncDir(s.dir); err != nil {
		return err
	}
	failpoint.Here(failpoint.ChangeMoved)
	return s.eraseReplaced()
}

// move moves one file into place. It keeps a link to a replaced key file so that
// it can be erased.
func (s *Store) move(name string) error {
	from, to := filepath.Join(s.dir, changeDir, name), filepath.Join(s.dir, name)
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil // moved before
	}
	if slices.Contains([]string{rootFile, agentFile}, name) {
		err := os.Link(to, from+replaced)
		if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.StorageFailed, err)
		}
	}
	return fault.Wrap(fault.StorageFailed, os.Rename(from, to))
}

func (s *Store) eraseReplaced() error {
	dir := filepath.Join(s.dir, changeDir)
	for _, name := range []string{rootFile, agentFile} {
		failpoint.Here(failpoint.ChangeErase)
		if err := ownerfile.Erase(filepath.Join(dir, name+replaced)); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return ownerfile.SyncDir(s.dir)
}

// find calls read with a file's current path, preferring a committed change.
func (s *Store) find(name string, read func(path string) error) error {
	err := read(filepath.Join(s.dir, changeDir, name))
	if errors.Is(err, fs.ErrNotExist) {
		err = read(filepath.Join(s.dir, name))
	}
	return err
}
