// Package testnet keeps tests to the network addresses that they have set up.
package testnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
)

// Reserve returns a loopback address that refuses connections until the test starts
// a server on it, and again after that server has stopped.
//
// On Linux, the system gives the port to no other socket until the test ends. A
// socket that is bound but not listening holds it; a server can still bind it by
// number with SO_REUSEADDR, which Go and PostgreSQL set. Other systems do not allow
// that, so the port is only known to be free at first.
func Reserve(t testing.TB) *net.TCPAddr {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("reserving a port: %v", err)
		}
	}
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	check(err)
	if runtime.GOOS == "linux" {
		t.Cleanup(func() { syscall.Close(fd) })
	} else {
		defer syscall.Close(fd)
	}
	check(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	check(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(fd)
	check(err)
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: bound.(*syscall.SockaddrInet4).Port}
}

// RefusingURL returns the URL of a server that is down.
func RefusingURL(t testing.TB) string {
	t.Helper()
	return fmt.Sprint("http://", Reserve(t))
}

// DisableDNS makes this process resolve only the names in /etc/hosts, so that a bug
// cannot lead a test to a host such as relay.example. Call it from TestMain.
func DisableDNS() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests use no name server")
	}}
}

// SocketDir returns a temporary folder whose path is short enough for a Unix socket. That of
// t.TempDir is often too long on macOS.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "ace")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
