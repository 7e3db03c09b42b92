//go:build !linux

package relayadmin

import (
	"net"
	"os"
)

// peerUID returns the relay's own user. On these systems, only the modes of the
// folder (0700) and the socket (0600) restrict access.
func peerUID(net.Conn) (uid int, err error) { return os.Geteuid(), nil }
