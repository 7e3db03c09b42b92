package relayadmin

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/sys/unixsocket"
)

// CheckPath refuses a path that is too long for a socket, even through a temporary
// link to its folder. Code: invalid_argument.
func CheckPath(path string) error {
	if err := unixsocket.Check(path); err != nil {
		return fault.New(fault.InvalidArgument, "cannot use the admin socket %s: %v", path, err)
	}
	return nil
}

// Listen creates the socket with mode 0600 in a folder with mode 0700. It
// replaces a stale socket, but never one that is in use. Codes:
// invalid_argument, lock_busy, storage_failed.
func Listen(path string) (net.Listener, error) {
	if err := CheckPath(path); err != nil {
		return nil, err
	}
	if err := ownerfile.EnsureDir(filepath.Dir(path)); err != nil {
		return nil, err
	}
	if err := removeSocket(path); err != nil {
		return nil, err
	}
	ln, err := unixsocket.Listen(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		ln.Close()
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return ln, nil
}

// removeSocket removes a stale socket. It refuses a live one and any other file.
func removeSocket(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fault.Wrap(fault.StorageFailed, err)
	case info.Mode().Type() != fs.ModeSocket:
		return fault.New(fault.StorageFailed, "%s exists and is not a socket", path)
	}
	if c, err := unixsocket.Dial(context.Background(), path); err == nil {
		c.Close()
		return fault.New(fault.LockBusy, "another relay serves the admin socket %s", path)
	}
	return fault.Wrap(fault.StorageFailed, os.Remove(path))
}
