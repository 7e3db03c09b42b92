package keystore

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
)

// A backup is an encrypted container holding a tar archive: the metadata
// (backupFile), the log, the two key files, the settings and,
// optionally, a copy of the endpoint's store. It never includes the next root,
// which must be stored separately (01#rotation-and-recovery).
const (
	kindBackup   = "identity-backup"
	backupFile   = "backup.json"
	settingsFile = "settings.toml"
	storeFile    = "store.db"
)

// settingsLimit bounds the settings in a backup, in bytes.
const settingsLimit = 1 << 20

// BackupInfo is the metadata of a backup.
type BackupInfo struct {
	Name      string // the identity's local name when it was backed up
	ACEID     string
	Seq       int64  // sequence number of the last log event
	LastHash  string // hex hash of that event
	CreatedAt int64
	Store     bool // the backup includes the endpoint's store
}

func (b BackupInfo) encode() []byte {
	return wire.NewObject(
		wire.M("name", wire.NewString(b.Name)),
		wire.M("aceId", wire.NewString(b.ACEID)),
		wire.M("seq", wire.NewInt(b.Seq)),
		wire.M("lastHash", wire.NewString(b.LastHash)),
		wire.M("createdAt", wire.NewInt(b.CreatedAt)),
		wire.M("store", wire.NewBool(b.Store)),
	).Canonical()
}

func decodeInfo(text []byte) (b BackupInfo, err error) {
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return b, err
	}
	r := wire.NewReader(v, "backup")
	b = BackupInfo{
		Name: r.String("name"), ACEID: r.ACEID("aceId"), Seq: r.Int("seq"), LastHash: r.HexDigest("lastHash"),
		CreatedAt: r.Int("createdAt"), Store: r.Bool("store"),
	}
	return b, r.Close()
}

// BackupOptions configures [Store.Backup].
type BackupOptions struct {
	Path       string // the file to create; must not exist
	Snapshot   string // file written by Endpoint.Snapshot, or "" to omit the store
	Passphrase []byte // encrypts the backup; required
	Command    string // describes the caller to processes that find the lock busy
	// KeysPassphrase, if not nil, is the identity's passphrase. The keys in the backup
	// are then encrypted with Passphrase instead, so a restore needs only that one.
	KeysPassphrase []byte
}

// Backup writes the identity's log, key files and settings.toml to one encrypted
// file. settings.toml must exist in the identity's folder, but may be empty (see
// CreateOptions.Files). The backup is read back and verified before it appears
// at o.Path. The caller must call [BackupContents.Destroy].
//
// Codes: invalid_argument, lock_busy, identity_unavailable, storage_failed.
func (s *Store) Backup(o BackupOptions, now int64) (c *BackupContents, err error) {
	if len(o.Passphrase) == 0 {
		return nil, fault.New(fault.InvalidArgument, "a backup needs a passphrase")
	}
	lock, err := s.Lock(o.Command, now) // prevents key changes while the files are read
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	log, err := s.Log(now)
	if err != nil {
		return nil, err
	}
	info := BackupInfo{
		Name: filepath.Base(s.dir), ACEID: log.ACEID(), Seq: log.Seq(), LastHash: log.LastHash(), CreatedAt: now, Store: o.Snapshot != "",
	}
	ownerfile.RemoveAbandoned(filepath.Dir(o.Path))
	err = ownerfile.CreateWith(o.Path, func(f *os.File) error {
		if err := s.writeBackup(f, info, log, o); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		c, err = ReadBackup(f, o.Passphrase, io.Discard, now)
		return err
	})
	return c, err
}

func (s *Store) writeBackup(w io.Writer, info BackupInfo, log *kel.State, o BackupOptions) (err error) {
	var resealed map[string][]byte
	if o.KeysPassphrase != nil {
		if resealed, err = s.resealKeys(log, o.KeysPassphrase, o.Passphrase); err != nil {
			return err
		}
		defer clearKeys(resealed)
	}
	head := containerHead{kind: kindBackup, aceID: info.ACEID, createdAt: info.CreatedAt, cost: newCost()}
	sealed, err := newContainer(w, head, o.Passphrase)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(sealed)
	if err := addToArchive(archive, backupFile, info.encode()); err != nil {
		return err
	}
	for _, part := range parts {
		text, ok := resealed[part.name]
		if !ok {
			text, err = ownerfile.Read(filepath.Join(s.dir, part.name), part.limit)
		}
		if err == nil {
			err = addToArchive(archive, part.name, text)
		}
		clear(text)
		if err != nil {
			return err
		}
	}
	if o.Snapshot != "" {
		if err := copyToArchive(archive, storeFile, o.Snapshot); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return sealed.Close()
}

// parts lists the archive's files that are read into memory, in order.
var parts = [...]struct {
	name  string
	limit int64
}{
	{logFile, wire.MaxPublishedAgentBytes},
	{rootFile, keyFileLimit},
	{agentFile, keyFileLimit},
	{settingsFile, settingsLimit},
}

func addToArchive(w *tar.Writer, name string, text []byte) error {
	err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), Format: tar.FormatPAX})
	if err == nil {
		_, err = w.Write(text)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

func copyToArchive(w *tar.Writer, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: info.Size(), Format: tar.FormatPAX})
	}
	if err == nil {
		_, err = io.Copy(w, f)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

// BackupContents is a fully read and verified backup.
type BackupContents struct {
	BackupInfo
	Encrypted bool   // the key files inside are also encrypted with the identity's passphrase
	SHA256    string // hex digest of the backup file
	Size      int64  // size of the backup file in bytes

	files map[string][]byte
	log   *kel.State
}

// Log returns the verified log.
func (c *BackupContents) Log() *kel.State { return c.log }

// Settings returns the text of settings.toml.
func (c *BackupContents) Settings() []byte { return c.files[settingsFile] }

// Destroy zeroes the files held in memory, including the result of Settings.
func (c *BackupContents) Destroy() {
	for _, text := range c.files {
		clear(text)
	}
}

// OpenKeys decrypts the backup's two key files in memory and checks that they
// match its log. passphrase is the identity's passphrase, not the backup's, or
// nil.
//
// Codes: identity_unavailable, storage_failed.
func (c *BackupContents) OpenKeys(passphrase []byte) error {
	for _, f := range keyFiles {
		k, err := decodeKeyFile(c.files[f.name], f.name, f.kind)
		if err != nil {
			return err
		}
		seeds, err := k.open(passphrase, f.count)
		if err != nil {
			return err
		}
		held := publicKey(seeds[0])
		destroyAll(seeds)
		if string(held) != string(f.key(c.log)) {
			return fault.New(fault.IdentityUnavailable, "%s in the backup does not match the key event log", f.name)
		}
	}
	return nil
}

// keyFiles lists an identity's key files, each with the public key that its
// first seed must produce.
var keyFiles = [...]struct {
	name, kind string
	count      int
	key        func(*kel.State) []byte
}{
	{rootFile, kindRoot, 1, (*kel.State).Root},
	{agentFile, kindAgent, 2, delegatedKey},
}

func delegatedKey(log *kel.State) []byte {
	if d := log.Delegated(); d != nil {
		return d.Key
	}
	return nil
}

// ReadBackup decrypts a whole backup, verifies its log and checks that the key
// files name the same identity. Use [BackupContents.OpenKeys] to check the keys
// themselves. If the backup includes the endpoint's store, it is written to
// store. The caller must call [BackupContents.Destroy].
//
// Codes: identity_unavailable for a wrong passphrase, storage_failed if the
// input is not a complete backup.
func ReadBackup(r io.Reader, passphrase []byte, store io.Writer, now int64) (*BackupContents, error) {
	digest, size := sha256.New(), &counter{}
	sealed, err := openContainer(io.TeeReader(r, io.MultiWriter(digest, size)), kindBackup, passphrase)
	if err != nil {
		return nil, err
	}
	defer sealed.Close()
	c := &BackupContents{files: map[string][]byte{}}
	err = c.read(tar.NewReader(sealed), store)
	if err == nil {
		_, err = io.Copy(io.Discard, sealed) // authenticate the tar padding and the final chunk
	}
	if err == nil {
		err = c.verify(sealed.head, now)
	}
	if err != nil {
		c.Destroy()
		if fault.CodeOf(err) == "" {
			err = fault.Wrapf(fault.StorageFailed, err, "backup")
		}
		return nil, err
	}
	c.SHA256, c.Size = hex.EncodeToString(digest.Sum(nil)), size.n
	return c, nil
}

// PeekBackup returns a backup's authenticated metadata without verifying the
// rest of the file.
//
// Codes: as for [ReadBackup].
func PeekBackup(r io.Reader, passphrase []byte) (BackupInfo, error) {
	sealed, err := openContainer(r, kindBackup, passphrase)
	if err != nil {
		return BackupInfo{}, err
	}
	defer sealed.Close()
	text, err := readPart(tar.NewReader(sealed), backupFile, headLimit)
	if err != nil {
		return BackupInfo{}, fault.Wrap(fault.StorageFailed, err)
	}
	info, err := decodeInfo(text)
	return info, fault.Wrapf(fault.StorageFailed, err, "backup")
}

// counter counts the bytes written to it.
type counter struct{ n int64 }

func (c *counter) Write(p []byte) (int, error) {
	c.n += int64(len(p))
	return len(p), nil
}

func (c *BackupContents) read(archive *tar.Reader, store io.Writer) error {
	text, err := readPart(archive, backupFile, headLimit)
	if err != nil {
		return err
	}
	if c.BackupInfo, err = decodeInfo(text); err != nil {
		return err
	}
	for _, part := range parts {
		if c.files[part.name], err = readPart(archive, part.name, part.limit); err != nil {
			return err
		}
	}
	if c.Store {
		if err := nextPart(archive, storeFile); err != nil {
			return err
		}
		if _, err := io.Copy(store, archive); err != nil {
			return err
		}
	}
	if _, err := archive.Next(); !errors.Is(err, io.EOF) {
		return errors.Join(errors.New("the archive contains unexpected extra data"), err)
	}
	return nil
}

// nextPart advances to the next archive entry and checks its name.
func nextPart(archive *tar.Reader, name string) error {
	h, err := archive.Next()
	switch {
	case errors.Is(err, io.EOF):
		return fault.New(fault.StorageFailed, "the backup lacks %s", name)
	case err != nil:
		return err
	case h.Name != name || h.Typeflag != tar.TypeReg:
		return fault.New(fault.StorageFailed, "the backup has %.80q in place of %s", h.Name, name)
	}
	return nil
}

func readPart(archive *tar.Reader, name string, limit int64) ([]byte, error) {
	if err := nextPart(archive, name); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(archive, limit+1))
	if err == nil && int64(len(text)) > limit {
		err = fault.New(fault.StorageFailed, "%s in the backup is larger than %d bytes", name, limit)
	}
	return text, err
}

// verify checks that every part belongs to the identity named in the header.
func (c *BackupContents) verify(head containerHead, now int64) (err error) {
	if c.log, err = decodeLog(c.files[logFile], now); err != nil {
		return err
	}
	if c.ACEID != c.log.ACEID() || c.Seq != c.log.Seq() || c.LastHash != c.log.LastHash() || head.aceID != c.ACEID || head.createdAt != c.CreatedAt {
		return errors.New("its files do not belong to the same identity")
	}
	for _, f := range keyFiles {
		k, err := decodeKeyFile(c.files[f.name], f.name, f.kind)
		if err != nil {
			return err
		}
		clear(k.plain)
		if k.aceID != c.ACEID {
			return errors.New("its files do not belong to the same identity")
		}
		c.Encrypted = k.encrypted()
	}
	return nil
}
