package dial

import (
	"errors"
	"net/netip"
	"strings"
	"syscall"
	"testing"
)

func TestLocalNetworkPermissionIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		goos, addr string
		cause      error
		named      bool
	}{
		"a local address":  {"darwin", "192.168.1.20", syscall.EHOSTUNREACH, true},
		"a public address": {"darwin", "203.0.113.1", syscall.EHOSTUNREACH, false},
		"another error":    {"darwin", "192.168.1.20", syscall.ECONNREFUSED, false},
		"another system":   {"linux", "192.168.1.20", syscall.EHOSTUNREACH, false},
	} {
		err := explainLocalNetwork(c.goos, netip.MustParseAddr(c.addr), c.cause)
		if !errors.Is(err, c.cause) || strings.Contains(err.Error(), "Local Network") != c.named {
			t.Errorf("%s: %v", name, err)
		}
	}
}
