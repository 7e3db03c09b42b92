package keystore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// CreateOptions configures [Create].
type CreateOptions struct {
	// Dir is the identity's folder. It must not exist. Its parent is created if
	// necessary and must have mode 0700.
	Dir string
	// NextRootPath is the file for the next root (the recovery key). It must be
	// outside Dir and must not exist. Its folder is created if necessary.
	NextRootPath string
	// NextRootDigest, if set instead of NextRootPath, commits to a next root that is
	// held elsewhere; see [NewNextRoot].
	NextRootDigest string
	// Passphrase encrypts root.key and agent.key, and NextPassphrase encrypts the
	// next root. nil leaves the files unencrypted.
	Passphrase, NextPassphrase []byte
	// Lifetime is the signing key's lifetime in seconds, from 1 to
	// [wire.MaxSigningKeyLifetime].
	Lifetime int64
	// Files holds additional files, by name, to create atomically with the keys.
	Files map[string][]byte
	// Command describes the caller to processes that find the lock busy.
	Command string
	// ExtraDelegations is as in [Rotation]. Only [CreateRecovered] uses it.
	ExtraDelegations int
}

// Create generates an identity: a root, a next root, a signing key, a vault key,
// and a log with the events icp and dlg. It first writes the next root durably,
// then creates the folder atomically. It never overwrites an existing identity
// or next root.
//
// Codes: invalid_argument, lock_busy, storage_failed, identity_unavailable.
func Create(o CreateOptions, now int64) (*Store, error) {
	return o.create(now, func() (*newKeys, error) { return generate(now, o.Lifetime, o.NextRootDigest) })
}

// create writes the keys that generate returns.
func (o CreateOptions) create(now int64, generate func() (*newKeys, error)) (*Store, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	parent := filepath.Dir(o.Dir)
	if err := ownerfile.EnsureDir(parent); err != nil {
		return nil, err
	}
	lock, err := lockNames(parent, o.Command, now)
	if err != nil {
		return nil, err
	}
	defer lock.Release()
	if err := checkFree(o.Dir); err != nil {
		return nil, err
	}
	if err := removeUnfinished(parent); err != nil {
		return nil, err
	}
	keys, err := generate()
	if err != nil {
		return nil, err
	}
	defer keys.destroy()
	if err := keys.writeNextRoot(o); err != nil {
		return nil, err
	}
	if err := keys.writeDir(o); err != nil {
		if _, made := os.Lstat(o.Dir); keys.next != nil && errors.Is(made, fs.ErrNotExist) {
			os.Remove(o.NextRootPath) // its identity was never created
		}
		return nil, err
	}
	return Open(o.Dir)
}

// unfinished is the name prefix of temporary identity folders.
const unfinished = ".new-"

// removeUnfinished deletes folders left by an interrupted Create. The caller
// holds the lock, so no other Create is running.
func removeUnfinished(parent string) error {
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), unfinished) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, e.Name())))
		}
	}
	return fault.Wrap(fault.StorageFailed, err)
}

func (o CreateOptions) check() error {
	if o.Passphrase != nil && len(o.Passphrase) == 0 || o.NextPassphrase != nil && len(o.NextPassphrase) == 0 {
		return fault.New(fault.InvalidArgument, "the passphrase is empty")
	}
	if o.Lifetime < 1 || o.Lifetime > wire.MaxSigningKeyLifetime {
		return fault.New(fault.InvalidArgument, "the signing key lifetime is %d seconds, but must be 1 to %d", o.Lifetime, wire.MaxSigningKeyLifetime)
	}
	return checkNextRootTarget(o.Dir, o.NextRootPath, o.NextRootDigest)
}

// checkOutside refuses a next-root path inside the identity's folder.
func checkOutside(dir, nextRootPath string) error {
	if ownerfile.Contains(dir, nextRootPath) {
		return fault.New(fault.InvalidArgument, "the recovery key must be saved outside the identity folder %s", dir)
	}
	return nil
}

// newKeys are the secrets of an identity being made.
type newKeys struct {
	root, signing, vault *suite.Seed
	next                 *suite.Seed // nil if it is held elsewhere
	nextDigest           string
	log                  *kel.State
}

func generate(now, lifetime int64, nextDigest string) (*newKeys, error) {
	k := &newKeys{root: suite.NewSeed(), signing: suite.NewSeed(), vault: suite.NewSeed()}
	k.chooseNext(nextDigest)
	root := suite.NewSigningKey(k.root)
	defer root.Destroy()
	log, err := kel.Incept(root, k.nextDigest, now)
	if err == nil {
		log, err = log.Delegate(root, publicKey(k.signing), now, now+lifetime)
	}
	if err != nil {
		k.destroy()
		return nil, err
	}
	k.log = log
	return k, nil
}

func publicKey(seed *suite.Seed) []byte {
	key := suite.NewSigningKey(seed)
	defer key.Destroy()
	return key.PublicKey()
}

func commitment(seed *suite.Seed) string {
	return kel.Commitment(wire.SchemeMLDSA65, publicKey(seed))
}

func (k *newKeys) destroy() {
	for _, s := range []*suite.Seed{k.root, k.next, k.signing, k.vault} {
		if s != nil {
			s.Destroy()
		}
	}
}

func (k *newKeys) writeNextRoot(o CreateOptions) error {
	if k.next == nil {
		return nil
	}
	text, err := sealKeyFile(kindNextRoot, k.log.ACEID(), o.NextPassphrase, k.next)
	if err != nil {
		return err
	}
	defer clear(text)
	return createNextRoot(o.NextRootPath, text)
}

func createNextRoot(path string, text []byte) error {
	if err := ownerfile.MakeDir(filepath.Dir(path)); err != nil {
		return err
	}
	err := ownerfile.Create(path, text)
	if errors.Is(err, fs.ErrExist) {
		return fault.New(fault.InvalidArgument, "%s already exists: choose another path for the recovery key", path)
	}
	return err
}

// writeDir fills a folder beside the final one and renames it.
func (k *newKeys) writeDir(o CreateOptions) error {
	parent := filepath.Dir(o.Dir)
	temp, err := os.MkdirTemp(parent, unfinished+"*") // mode 0700, whatever the umask
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer os.RemoveAll(temp) // after the rename there is nothing left to remove
	files, err := k.files(o.Passphrase, o.Files)
	if err != nil {
		return err
	}
	defer clearKeys(files)
	for name, text := range files {
		if err := ownerfile.Create(filepath.Join(temp, name), text); err != nil {
			return err
		}
	}
	if err := os.Rename(temp, o.Dir); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return ownerfile.SyncDir(parent)
}
