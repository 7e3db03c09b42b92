package service

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// probeTimeout limits one check of whether a process serves requests.
const probeTimeout = 5 * time.Second

// Address is where a service listens.
type Address struct {
	Flag     string // that sets it
	Location string // HOST:PORT or unix:PATH
}

// Addresses returns where the service of d listens, its main address first.
func (d Definition) Addresses() []Address {
	all := []Address{{"--http", strings.TrimPrefix(d.Flag("--http"), "http://")}}
	if d.Role == RoleRelay {
		l := d.RelaySettings()
		all = []Address{{"--listen", l.Listen}, {"--ops-listen", l.OpsListen}}
		if l.SelfSigned != "" && d.Flag("--listen") == "" {
			all[0].Flag = "--self-signed"
		}
	}
	return slices.DeleteFunc(all, func(a Address) bool { return a.Location == "" })
}

// SamePort reports whether two addresses have the same port or socket.
func (a Address) SamePort(b Address) bool {
	port := func(location string) string { return location[strings.LastIndex(location, ":")+1:] }
	return port(a.Location) == port(b.Location)
}

// Busy reports whether a process listens at the address.
func (a Address) Busy(ctx context.Context) bool {
	if strings.HasPrefix(a.Location, "unix:") { // the file may be left from a process that was killed
		conn, err := a.dial(ctx)
		return err == nil && conn.Close() == nil
	}
	l, err := net.Listen("tcp", a.Location)
	if err == nil {
		l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}

func (a Address) dial(ctx context.Context) (net.Conn, error) {
	if path, ok := strings.CutPrefix(a.Location, "unix:"); ok {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", a.Location)
}

// answers reports whether an HTTP server responds at the address. An open port is not enough,
// because ace web opens it before the keys.
func (a Address) answers(ctx context.Context) bool {
	conn, err := a.dial(ctx)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	// net/http answers this request itself, so it needs no token.
	if _, err = io.WriteString(conn, "OPTIONS * HTTP/1.0\r\n\r\n"); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err == nil
}

// Ready reports whether the service's process has begun to do its work.
func (s Service) Ready(ctx context.Context) bool {
	if s.Role == RoleListener {
		return s.Listener() != nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d := Read(s)
	addresses := d.Addresses()
	if s.Role != RoleRelay {
		return len(addresses) > 0 && addresses[0].answers(ctx)
	}
	admin := relayadmin.NewClient(cmp.Or(d.RelaySettings().AdminSocket, filepath.Join(s.Data, "admin.sock")))
	defer admin.Close()
	// The relay opens its store before its port.
	if admin.Ready(ctx) != nil || len(addresses) == 0 {
		return false
	}
	conn, err := addresses[0].dial(ctx)
	return err == nil && conn.Close() == nil
}
