package keystore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
)

// RestoreOptions configures [Restore].
type RestoreOptions struct {
	// Dir is the folder of the identity. It must not exist.
	Dir        string
	Passphrase []byte // the backup's passphrase
	Command    string // describes the caller to processes that find the lock busy
	// Check is required. It inspects the backup before the identity is created,
	// and can return an error to cancel. store is the path of the unpacked
	// endpoint store, or "". Check returns true if events may exist that the
	// backup lacks. The identity then refuses to delegate or rotate until
	// [Store.ConfirmRestored] is called.
	Check func(c *BackupContents, store string) (unsettled bool, err error)
}

// Restore atomically recreates an identity from a backup. It refuses if the
// parent folder already contains the identity, or a destroyed copy with events
// that the backup lacks. Two copies could sign different events with the same
// sequence number (01#rotation-and-recovery). The returned contents are already
// destroyed; only their metadata and log are usable.
//
// Codes: invalid_argument, kel_conflict, lock_busy, identity_unavailable,
// storage_failed, and those of Check.
func Restore(backup io.Reader, o RestoreOptions, now int64) (*Store, *BackupContents, error) {
	parent := filepath.Dir(o.Dir)
	if err := ownerfile.EnsureDir(parent); err != nil {
		return nil, nil, err
	}
	lock, err := lockNames(parent, o.Command, now)
	if err != nil {
		return nil, nil, err
	}
	defer lock.Release()
	if err := errors.Join(checkFree(o.Dir), removeUnfinished(parent)); err != nil {
		return nil, nil, err
	}
	temp, err := os.MkdirTemp(parent, unfinished+"*") // mode 0700, whatever the umask
	if err != nil {
		return nil, nil, fault.Wrap(fault.StorageFailed, err)
	}
	defer erase(temp) // after the rename there is nothing left of that name
	c, store, err := o.unpack(backup, temp, now)
	if err != nil {
		return nil, nil, err
	}
	defer c.Destroy()
	if err := refuseDuplicate(parent, "backup", c.log, now); err != nil {
		return nil, nil, err
	}
	unsettled, err := o.Check(c, store)
	if err == nil && unsettled {
		err = ownerfile.Create(filepath.Join(temp, restoredFile), encodeRestored(c.CreatedAt, now))
	}
	if err != nil {
		return nil, nil, err
	}
	if err := os.Rename(temp, o.Dir); err != nil {
		return nil, nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := ownerfile.SyncDir(parent); err != nil {
		return nil, nil, err
	}
	s, err := Open(o.Dir)
	return s, c, err
}

// unpack extracts a backup into dir and returns the path of the endpoint store,
// or "".
func (o RestoreOptions) unpack(backup io.Reader, dir string, now int64) (c *BackupContents, store string, err error) {
	store = filepath.Join(dir, storeFile)
	f, err := os.OpenFile(store, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, "", fault.Wrap(fault.StorageFailed, err)
	}
	c, err = ReadBackup(backup, o.Passphrase, f, now)
	written := errors.Join(f.Sync(), f.Close())
	if err == nil {
		err = fault.Wrap(fault.StorageFailed, written)
	}
	if err != nil {
		return nil, "", err
	}
	if !c.Store {
		err = fault.Wrap(fault.StorageFailed, os.Remove(store))
		store = ""
	}
	for _, part := range parts {
		if err == nil {
			err = ownerfile.Create(filepath.Join(dir, part.name), c.files[part.name])
		}
	}
	if err != nil {
		c.Destroy()
		return nil, "", err
	}
	return c, store, nil
}

// refuseDuplicate fails if parent contains the same identity, or a destroyed copy
// with events that arriving lacks. source names where arriving comes from.
func refuseDuplicate(parent, source string, arriving *kel.State, now int64) error {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		log, err := (&Store{dir: dir}).Log(now)
		if errors.Is(err, fs.ErrNotExist) {
			continue // no identity
		}
		if err != nil {
			return err
		}
		if log.ACEID() != arriving.ACEID() {
			continue
		}
		_, destroyed, err := ReadTombstone(dir)
		if err != nil {
			return err
		}
		if !destroyed {
			return fault.New(fault.InvalidArgument, "the identity in the %s already exists as %s: two copies could sign conflicting key events", source, e.Name())
		}
		if !extends(arriving, log) {
			return fault.New(fault.KELConflict, "the identity %s, which was destroyed, had key changes that the %s lacks (up to number %d)", e.Name(), source, log.Seq())
		}
	}
	return nil
}

// extends reports whether log has the last event of earlier.
func extends(log, earlier *kel.State) bool {
	return earlier.Seq() <= log.Seq() && log.Events()[earlier.Seq()].Hash == earlier.LastHash()
}

const restoredFile = "restored.json"

func encodeRestored(backupAt, now int64) []byte {
	return append(wire.NewObject(
		wire.M("backupAt", wire.NewInt(backupAt)),
		wire.M("restoredAt", wire.NewInt(now)),
	).Canonical(), '\n')
}

// Restored reports whether the identity was restored and its log still has to be
// compared with the relay's. If so, backupAt is when the backup was created.
//
// Code: storage_failed.
func (s *Store) Restored() (backupAt int64, pending bool, err error) {
	path := filepath.Join(s.dir, restoredFile)
	text, err := ownerfile.Read(path, keyFileLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return 0, false, fault.Wrapf(fault.StorageFailed, err, "%s", path)
	}
	r := wire.NewReader(v, "restored")
	backupAt, _ = r.Int("backupAt"), r.Int("restoredAt")
	return backupAt, true, fault.Wrapf(fault.StorageFailed, r.Close(), "%s", path)
}

// ConfirmRestored allows a restored identity to sign log events again. Call it
// after confirming that no newer events exist, for example with core.CompareLog.
//
// Code: storage_failed.
func (s *Store) ConfirmRestored() error {
	err := os.Remove(filepath.Join(s.dir, restoredFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return ownerfile.SyncDir(s.dir)
}

// ErrUnsettled is wrapped, with code identity_unavailable, when a restored
// identity is asked to sign a log event before [Store.ConfirmRestored].
var ErrUnsettled = errors.New("was restored from a backup, and its log has not been compared with its relay's yet")

// checkRestored refuses to sign an event while another installation may have
// signed one for the same seq.
func (s *Store) checkRestored() error {
	_, pending, err := s.Restored()
	if err == nil && pending {
		err = fault.Wrap(fault.IdentityUnavailable, fmt.Errorf("%s %w", filepath.Base(s.dir), ErrUnsettled))
	}
	return err
}
