// Package unixsocket opens Unix sockets in folders of any depth. The system limits the address
// of a socket, so a longer path goes through a temporary link to its folder.
//
// It suits sockets that only ace connects to, because other programs do not make that link.
package unixsocket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
)

const (
	// MaxPath is the longest address in bytes. It is the limit of macOS, which is the lowest.
	MaxPath = 103
	// maxName is the longest file name that fits behind the temporary link.
	maxName = MaxPath - len("/tmp/ace-4294967295/d/")
)

// Check fails if path is too long for a socket and cannot be shortened. Its folder need not exist.
func Check(path string) error {
	_, release, err := shorten(path)
	if err != nil {
		return err
	}
	release()
	return nil
}

// Listen creates a socket. Closing the listener removes it.
func Listen(path string) (net.Listener, error) {
	address, release, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer release()

	listener, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: address})
	if err != nil {
		return nil, err
	}
	if address == path {
		return listener, nil
	}

	listener.SetUnlinkOnClose(false)
	return linkedListener{listener, sync.OnceFunc(func() { os.Remove(path) })}, nil
}

// linkedListener is a listener whose address no longer leads to its socket.
type linkedListener struct {
	net.Listener
	removeSocket func()
}

func (l linkedListener) Close() error {
	l.removeSocket()
	return l.Listener.Close()
}

// Dial connects to a socket. Its error is a [*net.OpError].
func Dial(ctx context.Context, path string) (net.Conn, error) {
	if len(path) > MaxPath {
		if _, err := os.Lstat(path); err != nil {
			return nil, &net.OpError{Op: "dial", Net: "unix", Err: err}
		}
	}

	address, release, err := shorten(path)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "unix", Err: err}
	}
	defer release()
	return new(net.Dialer).DialContext(ctx, "unix", address)
}

// shorten returns an address for path that is valid until release is called.
func shorten(path string) (address string, release func(), err error) {
	if len(path) <= MaxPath {
		return path, func() {}, nil
	}

	name := filepath.Base(path)
	if len(name) > maxName {
		return "", nil, fmt.Errorf("its file name has %d bytes, but the limit is %d", len(name), maxName)
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}

	private, err := os.MkdirTemp("/tmp", "ace-") // $TMPDIR may be long too
	if err != nil {
		return "", nil, fmt.Errorf("a path of more than %d bytes needs a link in /tmp: %v", MaxPath, err)
	}
	release = func() { os.RemoveAll(private) }

	link := filepath.Join(private, "d")
	if err := os.Symlink(dir, link); err != nil {
		release()
		return "", nil, err
	}
	return filepath.Join(link, name), release, nil
}
