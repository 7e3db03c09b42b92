package relayadmin

import (
	"errors"
	"net"
	"syscall"
)

// unknownUID stands for a peer whose user cannot be determined.
const unknownUID = -1

// peerUID returns the user that opened the other end of c, as recorded by the
// kernel.
func peerUID(c net.Conn) (uid int, err error) {
	unix, ok := c.(*net.UnixConn)
	if !ok {
		return unknownUID, errors.New("not a Unix socket connection")
	}
	raw, err := unix.SyscallConn()
	if err != nil {
		return unknownUID, err
	}
	var peer *syscall.Ucred
	var failed error
	err = raw.Control(func(fd uintptr) {
		peer, failed = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err := errors.Join(err, failed); err != nil {
		return unknownUID, err
	}
	return int(peer.Uid), nil
}
