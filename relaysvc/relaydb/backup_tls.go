package relaydb

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// The files of a self-signed relay in its data folder. A backup has them as optional
// columns of the table backup, which every release drops when it restores.
const (
	TLSKeyFile  = "self-signed.key"
	TLSCertFile = "self-signed.crt"
)

// maxTLSFile is the size limit of those files, in bytes.
const maxTLSFile = 1 << 20

// AddTLSKey adds the self-signed key and certificate in the folder data to the backup b at
// path, and returns b with its new checksum and size. Without a key it changes nothing.
// Code: storage_failed.
func AddTLSKey(ctx context.Context, b Backup, path, data string) (Backup, error) {
	if !exists(filepath.Join(data, TLSKeyFile)) {
		return b, nil
	}
	key, err := ownerfile.Read(filepath.Join(data, TLSKeyFile), maxTLSFile)
	if err != nil {
		return b, fault.Wrapf(fault.StorageFailed, err, "the backup lacks the TLS key")
	}
	defer clear(key)
	cert, _ := ownerfile.Read(filepath.Join(data, TLSCertFile), maxTLSFile) // the relay replaces a missing one
	db, err := sql.Open("sqlite", dsn(path))
	if err != nil {
		return b, storage(err)
	}
	if _, err = db.ExecContext(ctx, "ALTER TABLE backup ADD tls_key BLOB; ALTER TABLE backup ADD tls_cert BLOB"); err == nil {
		_, err = db.ExecContext(ctx, "UPDATE backup SET tls_key = ?, tls_cert = ?", key, cert)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return b, storage(err)
	}
	b.SHA256, b.Size, err = sumFile(path)
	return b, err
}

// RestoreTLSKey writes the self-signed key of a backup, if it has one, to the folder data.
// It returns the path of the file that it wrote, or "".
//
// Another key in the folder may be the successor of a stolen one. It therefore stays, and
// the backup's key gets the suffix ".backup". Set unused if the backup has replaced a store
// without any identity. Nobody trusts the folder's key then, and it gets the suffix
// ".replaced". Code: storage_failed.
func RestoreTLSKey(ctx context.Context, backup, data string, unused bool) (written string, err error) {
	key, cert, err := readTLSKey(ctx, backup)
	if err != nil || key == nil {
		return "", err
	}
	defer clear(key)
	if err := ownerfile.EnsureDir(data); err != nil {
		return "", err
	}
	path := filepath.Join(data, TLSKeyFile)
	current, err := ownerfile.Read(path, maxTLSFile)
	defer clear(current)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case bytes.Equal(current, key):
		return "", nil
	case !unused:
		return path + ".backup", ownerfile.Write(path+".backup", key)
	default:
		if err := os.Rename(path, path+".replaced"); err != nil {
			return "", fault.Wrap(fault.StorageFailed, err)
		}
	}
	return path, errors.Join(ownerfile.Write(filepath.Join(data, TLSCertFile), cert), ownerfile.Write(path, key))
}

func readTLSKey(ctx context.Context, backup string) (key, cert []byte, err error) {
	db, err := sql.Open("sqlite", dsn(backup)+untouched)
	if err != nil {
		return nil, nil, storage(err)
	}
	defer db.Close()
	var has bool
	err = db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM pragma_table_info('backup') WHERE name = 'tls_cert')").Scan(&has)
	if has {
		err = db.QueryRowContext(ctx, "SELECT tls_key, tls_cert FROM backup").Scan(&key, &cert)
	}
	return key, cert, storage(err)
}

// ReplacedUnusedStore reports whether there was a previous store, and it is readable and
// has no identity.
func (r Restored) ReplacedUnusedStore(ctx context.Context) (empty bool) {
	if r.Replaced == "" {
		return false
	}
	db, err := sql.Open("sqlite", dsn(r.Replaced)+untouched)
	if err != nil {
		return false
	}
	defer db.Close()
	return db.QueryRowContext(ctx, "SELECT NOT EXISTS (SELECT 1 FROM identities)").Scan(&empty) == nil && empty
}
