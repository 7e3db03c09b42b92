package keystore

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Renewal configures the replacement of the signing key.
type Renewal struct {
	// After is the LastHash of the log that the caller read. If the log has
	// changed since, the operation fails with [ErrLogChanged].
	After string
	// Passphrase decrypts the current keys and encrypts the new ones, or is nil.
	Passphrase []byte
	// NotAfter is when the new signing key expires, in Unix seconds.
	NotAfter int64
	// Files, if not nil, returns additional files, by name, to replace atomically
	// with the keys. It runs under the lock, so it can safely read the current
	// files.
	Files func() (map[string][]byte, error)
	// Command describes the caller to processes that find the lock busy.
	Command string

	newVault bool // see [Store.RecoverLocked]
}

// Rotation is a Renewal that replaces the root as well.
type Rotation struct {
	Renewal
	// NextRoot is the current recovery key, as returned by [NextRoot]. The
	// operation may destroy this seed, even if it fails.
	NextRoot *suite.Seed
	// NextRootPath is the file for the new next root. It must be outside the
	// identity's folder and must not exist. Its folder is created if necessary.
	NextRootPath string
	// NextRootDigest, if set instead of NextRootPath, commits to a new next root that
	// is held elsewhere; see [NewNextRoot].
	NextRootDigest string
	// NextPassphrase encrypts the new next root, or is nil.
	NextPassphrase []byte
	// ExtraDelegations is the number of dlg events to insert before that of the new
	// signing key, which raises its seq. Their keys are destroyed at once.
	ExtraDelegations int
}

// Delegate atomically replaces the signing key (01#rotation-and-recovery). It
// appends a dlg event dated now, or at the last event's time if that is later.
// The returned log and its keys are stored durably but not yet published.
//
// Codes: invalid_argument for invalid times or a full log, identity_unavailable,
// lock_busy (including [ErrLogChanged]), storage_failed.
func (s *Store) Delegate(r Renewal, now int64) (*kel.State, error) {
	if err := s.checkRestored(); err != nil {
		return nil, err
	}
	return s.renew(r, now, func(log *kel.State, keys *newKeys, _ *change) error {
		root, err := s.root(log, r.Passphrase)
		if err != nil {
			return err
		}
		defer root.Destroy()
		keys.log, err = log.Delegate(root, publicKey(keys.signing), max(now, log.LastTS()), r.NotAfter)
		return err
	})
}

// Rotate promotes the next root to root and generates a new next root and
// signing key, appending the events rot and dlg (01#rotation-and-recovery). It
// does not need the old root. The new next root is stored durably before the log
// changes, and the old root is erased afterwards.
//
// Codes: as for [Store.Delegate].
func (s *Store) Rotate(r Rotation, now int64) (*kel.State, error) {
	if err := s.checkRestored(); err != nil {
		return nil, err
	}
	return s.rotate(r, now, func(log *kel.State, root *suite.SigningKey, next string) (*kel.State, error) {
		return log.Rotate(root, next, max(now, log.LastTS()))
	})
}

// Recover regains control of an identity whose root was stolen. It is like
// [Store.Rotate], but continues from the event that established the current root
// and discards the events after it. seen is a verified log of the identity, such
// as the relay's, and may contain the thief's events.
//
// Recover also lets a restored identity continue when its backup lacks events
// that another installation signed; see [Store.Restored].
//
// Codes: kel_conflict if seen does not contain the event that established the
// local log's root, and those of Rotate.
func (s *Store) Recover(r Rotation, seen *kel.State, now int64) (*kel.State, error) {
	log, err := s.rotate(r, now, func(log *kel.State, root *suite.SigningKey, next string) (*kel.State, error) {
		start := log.EpochStart()
		if start > seen.Seq() || log.Events()[start].Hash != seen.Events()[start].Hash {
			return nil, fault.New(fault.KELConflict, "the log in %s has a different root key from the log to recover", s.dir)
		}
		return recoverFrom(seen, root, next, now)
	})
	if err != nil {
		return nil, err
	}
	return log, s.ConfirmRestored()
}

func recoverFrom(log *kel.State, root *suite.SigningKey, next string, now int64) (*kel.State, error) {
	return log.Recover(root, next, recoveryTime(log, now))
}

// recoveryTime returns the timestamp for a recovery, ignoring the events that it
// discards.
func recoveryTime(log *kel.State, now int64) int64 {
	return max(now, log.Events()[log.EpochStart()].TS)
}

func (s *Store) rotate(r Rotation, now int64, append func(log *kel.State, root *suite.SigningKey, next string) (*kel.State, error)) (*kel.State, error) {
	if err := r.check(s.dir); err != nil {
		return nil, err
	}
	return s.renew(r.Renewal, now, func(log *kel.State, keys *newKeys, c *change) (err error) {
		keys.root = r.NextRoot
		keys.chooseNext(r.NextRootDigest)
		if err := r.saveNext(c, log.ACEID(), keys.next); err != nil {
			return err
		}
		keys.log, err = keys.succeed(func(root *suite.SigningKey, next string) (*kel.State, error) {
			return append(log, root, next)
		}, r.ExtraDelegations, r.NotAfter)
		return err
	})
}

// saveNext writes the new next root, unless it is held elsewhere.
func (r Rotation) saveNext(c *change, aceID string, next *suite.Seed) error {
	if next == nil {
		return nil
	}
	text, err := sealKeyFile(kindNextRoot, aceID, r.NextPassphrase, next)
	if err != nil {
		return err
	}
	defer clear(text)
	return c.writeNextRoot(r.NextRootPath, text)
}

func (r Rotation) check(dir string) error {
	if r.NextPassphrase != nil && len(r.NextPassphrase) == 0 {
		return fault.New(fault.InvalidArgument, "the passphrase is empty")
	}
	return checkNextRootTarget(dir, r.NextRootPath, r.NextRootDigest)
}

// succeed appends a rot event using rotate, then extra dlg events for unused keys,
// and the dlg event of the signing key. All have the same timestamp.
func (k *newKeys) succeed(rotate func(root *suite.SigningKey, next string) (*kel.State, error), extra int, notAfter int64) (*kel.State, error) {
	root := suite.NewSigningKey(k.root)
	defer root.Destroy()
	log, err := rotate(root, k.nextDigest)
	if err != nil {
		return nil, err
	}

	for range extra {
		seed := suite.NewSeed()
		unused := publicKey(seed)
		seed.Destroy()

		log, err = log.Delegate(root, unused, log.LastTS(), log.LastTS()+1)
		if err != nil {
			return nil, err
		}
	}
	return log.Delegate(root, publicKey(k.signing), log.LastTS(), notAfter)
}

// files returns the files of the folder after the renewal.
func (r Renewal) files(keys *newKeys) (map[string][]byte, error) {
	if r.Files == nil {
		return keys.files(r.Passphrase, nil)
	}
	more, err := r.Files()
	if err != nil {
		return nil, err
	}
	return keys.files(r.Passphrase, more)
}

// ErrLogChanged is wrapped, with code lock_busy, when the log no longer ends at
// Renewal.After because another process has changed it.
var ErrLogChanged = errors.New("another process has changed the identity's keys")

// renew replaces the signing key under the lock. sign
// must set the new log in the keys it is given, and may set a new root.
func (s *Store) renew(r Renewal, now int64, sign func(*kel.State, *newKeys, *change) error) (*kel.State, error) {
	lock, err := s.Lock(r.Command, now)
	if err != nil {
		return nil, err
	}
	defer lock.Release()
	log, err := s.Log(now)
	if err != nil {
		return nil, err
	}
	if log.LastHash() != r.After {
		return nil, fault.Wrap(fault.LockBusy, fmt.Errorf("%w: the newest key change is now number %d", ErrLogChanged, log.Seq()))
	}
	vault, err := s.nextVault(r, log)
	if err != nil {
		return nil, err
	}
	keys := &newKeys{signing: suite.NewSeed(), vault: vault}
	defer keys.destroy()
	c, err := s.beginChange()
	if err != nil {
		return nil, err
	}
	if err := sign(log, keys, c); err != nil {
		return nil, s.abandoned(err)
	}
	failpoint.Here(failpoint.EventsSigned)
	files, err := r.files(keys)
	if err != nil {
		return nil, s.abandoned(err)
	}
	defer clearKeys(files)
	if err := c.commit(files); err != nil {
		return nil, s.abandoned(err)
	}
	return keys.log, nil
}

// nextVault returns the vault key after a renewal.
func (s *Store) nextVault(r Renewal, log *kel.State) (*suite.Seed, error) {
	if r.newVault {
		return suite.NewSeed(), nil
	}
	old, err := s.seeds(agentFile, kindAgent, log, r.Passphrase, 2)
	if err != nil {
		return nil, err
	}
	old[0].Destroy()
	return old[1], nil
}

// abandoned rolls back an uncommitted change and returns err. The next lock
// holder removes anything left over.
func (s *Store) abandoned(err error) error {
	_ = s.abandon()
	return err
}

// files returns the contents of the log and key files, plus more. It includes
// root.key only if k has a root.
func (k *newKeys) files(passphrase []byte, more map[string][]byte) (map[string][]byte, error) {
	files := maps.Clone(more)
	if files == nil {
		files = map[string][]byte{}
	}
	agent, err := sealKeyFile(kindAgent, k.log.ACEID(), passphrase, k.signing, k.vault)
	if err != nil {
		return nil, err
	}
	files[logFile], files[agentFile] = append(slices.Clip(k.log.Raw()), '\n'), agent
	if k.root == nil {
		return files, nil
	}
	files[rootFile], err = sealKeyFile(kindRoot, k.log.ACEID(), passphrase, k.root)
	return files, err
}

func clearKeys(files map[string][]byte) {
	clear(files[rootFile])
	clear(files[agentFile])
}

// CreateRecovered rebuilds a lost identity folder from its next root and a
// verified log. It appends rot and dlg events as [Store.Recover] does
// (01#rotation-and-recovery). The vault key is new, so it cannot decrypt an old
// endpoint store. Options and codes are as for [Create].
func CreateRecovered(o CreateOptions, seen *kel.State, nextRoot *suite.Seed, now int64) (*Store, error) {
	notAfter := recoveryTime(seen, now) + o.Lifetime
	return o.create(now, func() (*newKeys, error) {
		k := &newKeys{root: nextRoot, signing: suite.NewSeed(), vault: suite.NewSeed()}
		k.chooseNext(o.NextRootDigest)
		log, err := k.succeed(func(root *suite.SigningKey, next string) (*kel.State, error) {
			return recoverFrom(seen, root, next, now)
		}, o.ExtraDelegations, notAfter)
		if err != nil {
			k.destroy()
			return nil, err
		}
		k.log = log
		return k, nil
	})
}
