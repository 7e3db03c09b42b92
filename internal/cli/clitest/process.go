package clitest

import (
	"bytes"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

// Timeout limits how long tests wait for an expected event.
const Timeout = 30 * time.Second

// LockedBuffer is standard error of a process that still writes.
type LockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// FreeAddress returns a loopback address with a free port. It leaves a connection in
// TIME_WAIT, so for a minute Linux assigns the port only to a listener that asks for
// it by number.
func FreeAddress(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	Must(t, err)
	defer client.Close()
	server, err := ln.Accept()
	Must(t, err)
	Must(t, server.Close()) // the end that closes first is the one that stays
	return ln.Addr().String()
}

// MustWrite writes a file or fails the test.
func MustWrite(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
