// Package ownerfile reads, writes and locks files that only their owner may
// access. Folders have mode 0700 and files mode 0600; owner and mode are checked
// when a file is opened. [Write] and [Create] are atomic, so a crash leaves
// either the old content or the new.
//
// Files that a container platform provides are accepted as it mounts them:
//
//   - A volume is a folder that belongs to root and that one of the user's groups
//     can write to, but not all users. If it has the setgid bit, the user's files
//     inside it may also be open to that group.
//   - A secret, for [Read] only, is a file on a read-only mount, or one that
//     belongs to root and is not open to all users.
//
// Errors have the code storage_failed, or lock_busy if another process holds a
// lock.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package ownerfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
)

// EnsureDir calls [MakeDir] and then [CheckDir].
func EnsureDir(dir string) error {
	if err := MakeDir(dir); err != nil {
		return err
	}
	return CheckDir(dir)
}

// MakeDir durably creates dir and any missing parents with mode 0700. It does
// not change an existing folder.
func MakeDir(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	parent := filepath.Dir(dir)
	if err := MakeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return SyncDir(parent)
}

// Read returns a file's content after checking its owner and mode. It fails if
// the file is larger than limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	return read(path, limit, user.checkSecret)
}

// ReadAnyMode is like [Read] but accepts any owner and mode. It is for files on removable
// storage, because FAT and exFAT store neither.
func ReadAnyMode(path string, limit int64) ([]byte, error) {
	return read(path, limit, user.checkKind)
}

func read(path string, limit int64, check rule) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := check(currentUser(), info, path); err != nil {
		return nil, err
	}
	data := bytes.NewBuffer(make([]byte, 0, max(0, min(info.Size(), limit))+bytes.MinRead))
	if _, err := data.ReadFrom(io.LimitReader(f, limit+1)); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if int64(data.Len()) > limit {
		return nil, fault.New(fault.StorageFailed, "%s is larger than %d bytes", path, limit)
	}
	return data.Bytes(), nil
}

// Write atomically creates or replaces a file with mode 0600. It syncs the data
// before the rename, and the folder before returning.
func Write(path string, data []byte) error {
	return write(path, content(data), os.Rename)
}

// Create is like [Write] but fails if the file exists.
func Create(path string, data []byte) error {
	return write(path, content(data), publishNew)
}

// CreateWith is like [Create] but calls fill to write the content. If fill
// fails, no file is created. An error that already has a code is returned
// unchanged.
func CreateWith(path string, fill func(*os.File) error) error {
	return write(path, fill, publishNew)
}

func content(data []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		return err
	}
}

// publishNew gives temp its final name unless that name exists. It uses a hard
// link, which unlike a rename never replaces a file. Where hard links are
// unsupported, as on many USB drives, it reserves the name with an empty file
// and renames over that.
func publishNew(temp, path string) error {
	err := os.Link(temp, path)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOTSUP) || errors.Is(err, syscall.EOPNOTSUPP) {
		return reserve(temp, path)
	}
	return err
}

func reserve(temp, path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(temp, path)
}

func write(path string, fill func(*os.File) error, publish func(temp, path string) error) (err error) {
	dir := filepath.Dir(path)
	f, err := createTemporary(dir)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer os.Remove(f.Name()) // after a rename there is nothing left to remove
	err = fill(f)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = publish(f.Name(), path) // while the file is open, and so locked
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	switch {
	case fault.CodeOf(err) != "":
		return err
	case err != nil:
		return fault.Wrap(fault.StorageFailed, err)
	}
	return SyncDir(dir)
}

// Append opens a regular file for appending and checks its owner and mode. A
// missing file is created with mode 0600.
func Append(path string) (*os.File, error) {
	// Without O_NONBLOCK, opening a pipe would block before it could be refused.
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	info, err := f.Stat()
	switch {
	case err != nil:
		err = fault.Wrap(fault.StorageFailed, err)
	case !info.Mode().IsRegular():
		err = fault.New(fault.StorageFailed, "%s is not a regular file", path)
	default:
		err = currentUser().checkPrivate(info, path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Erase overwrites a file with zeros, syncs it and removes it. A missing file is
// not an error. Disks and file systems that do not write in place may retain the
// old content.
func Erase(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Write(make([]byte, info.Size()))
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Remove(path)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

// SyncDir flushes a folder's entries to disk.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer d.Close()
	return fault.Wrap(fault.StorageFailed, d.Sync())
}
