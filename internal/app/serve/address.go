// Package serve has what the HTTP servers of an identity share: where they listen, the
// URL under which a proxy offers them, and the check of a request's Host. They have no
// TLS, so they listen only on loopback or a Unix socket.
package serve

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/sys/unixsocket"
)

// MCPPath is the path of the MCP endpoint. An address may be typed with it.
const MCPPath = "/mcp"

// Address is a loopback address or a Unix socket.
type Address struct{ network, address string }

// ParseAddress parses PORT, HOST:PORT, a URL with those, or unix:PATH. It refuses
// an address that other machines could reach, because the server has no TLS.
func ParseAddress(typed string) (Address, error) {
	typed = strings.TrimSpace(typed)
	if path, ok := strings.CutPrefix(typed, "unix:"); ok || strings.HasPrefix(typed, "/") || strings.HasPrefix(typed, "./") {
		if path == "" || path[0] == '@' || len(path) > unixsocket.MaxPath {
			return Address{}, apperr.Usagef("a socket needs a file path of 1 to %d bytes", unixsocket.MaxPath)
		}
		return Address{"unix", path}, nil
	}
	hostPort := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(typed, "http://"), "/"), MCPPath)
	if !strings.Contains(hostPort, ":") {
		hostPort = ":" + hostPort
	}
	host, port, err := net.SplitHostPort(hostPort)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return Address{}, apperr.SetHint(apperr.Usagef("%q is not an address", typed), "write it as 127.0.0.1:8765 or unix:/run/ace/mcp.sock")
	}
	if host = cmp.Or(host, "localhost"); !isLoopback(host) {
		return Address{}, apperr.SetHint(apperr.Usagef("%q is not a loopback address", host), "use 127.0.0.1:%s; for other machines, put a proxy or tunnel in front of it and give its address as --public-url; %s", port, TailscaleHint)
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	return Address{"tcp", net.JoinHostPort(host, port)}, nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// URL returns http://HOST:PORT with path appended, or "" for a socket.
func (a Address) URL(path string) string {
	if a.network == "unix" {
		return ""
	}
	return "http://" + a.address + path
}

// Location returns [Address.URL], or unix:PATH for a socket.
func (a Address) Location(path string) string { return cmp.Or(a.URL(path), "unix:"+a.address) }

// String returns http://HOST:PORT or unix:PATH, which [ParseAddress] accepts.
func (a Address) String() string { return a.Location("") }

// Listen opens the address and returns it with the port that was chosen. Like a
// loopback port, a socket is open to every account that can reach it; the token
// decides what a caller may do.
func (a Address) Listen() (net.Listener, Address, error) {
	if a.network == "unix" {
		removeStaleSocket(a.address)
	}
	l, err := net.Listen(a.network, a.address)
	if err != nil {
		usage := &apperr.StatusError{Status: apperr.ExitUsage, Err: fault.Wrapf(fault.InvalidArgument, err, "cannot listen at %s", a)}
		return nil, a, apperr.SetHint(usage, "choose a free port, or a new file in a folder that you can write to")
	}
	if a.network == "unix" {
		if err := os.Chmod(a.address, 0o666); err != nil {
			l.Close()
			return nil, a, fault.Wrap(fault.StorageFailed, err)
		}
	}
	return l, Address{a.network, l.Addr().String()}, nil
}

// removeStaleSocket removes a socket that a killed process left behind.
func removeStaleSocket(path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
		return
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		os.Remove(path) // Listen reports a failure
	}
}
