package relayadmin

import (
	"log/slog"
	"net"
	"os"
)

// ownersListener accepts connections only from the relay's user and root, even
// if the permissions of the socket or its folder were widened. It reads nothing
// from a refused connection.
type ownersListener struct {
	net.Listener
	log *slog.Logger
}

// Accept waits for a connection from an authorised user.
func (l ownersListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		uid, err := peerUID(c)
		if err == nil && mayAsk(uid, os.Geteuid()) {
			return c, nil
		}
		l.log.Warn("a connection to the admin socket was refused", "uid", uid, "error", err)
		c.Close() // after logging, so that the reason is there when the client notices
	}
}

// mayAsk reports whether uid may administer a relay that runs as user own.
func mayAsk(uid, own int) bool { return uid == own || uid == 0 }
