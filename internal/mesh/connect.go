package mesh

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

const (
	maxUnprovenLinks = 16 // accepted connections in their handshake

	dialTimeout    = 5 * time.Second
	firstDialDelay = time.Second
	lastDialDelay  = 30 * time.Second
	stableLinkAge  = time.Minute // a link that lasted this long resets the delay
)

// listen is the default of [Options.Listen]. It replaces a socket file that a
// killed process left behind.
func listen(ctx context.Context, network, addr string) (net.Listener, error) {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, network, addr)
	if network != "unix" || !errors.Is(err, syscall.EADDRINUSE) || !isDeadSocket(addr) || os.Remove(addr) != nil {
		return listener, err
	}
	return config.Listen(ctx, network, addr)
}

func isDeadSocket(path string) bool {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
		return false
	}
	conn, err := net.DialTimeout("unix", path, dialTimeout)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func addressOf(a net.Addr) string { return address{a.Network(), a.String()}.String() }

func (n *Node) acceptLoop(ctx context.Context, listener net.Listener) {
	for {
		raw, err := listener.Accept()
		if err != nil {
			// Accept also fails while the process is out of file descriptors.
			if errors.Is(err, net.ErrClosed) || !sleep(ctx, flushInterval) {
				return
			}
			continue
		}
		addr := addressOf(raw.RemoteAddr())
		if raw.RemoteAddr().Network() == "unix" { // the dialler's socket has no name
			addr = addressOf(listener.Addr())
		}
		select {
		case n.unproven <- struct{}{}:
			n.tasks.Go(func() {
				defer func() { <-n.unproven }()
				_, _ = n.establish(ctx, raw, roleAccept, addr, "") // establish counts and reports a failure
			})
		default:
			n.refuse(newLink(raw, roleAccept, addr), errLinkLimit)
		}
	}
}

// establish turns a connection into a link, or closes it.
func (n *Node) establish(ctx context.Context, raw net.Conn, role, addr, want string) (*link, error) {
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	l, err := n.handshake(ctx, raw, role, addr, want)
	if !stop() {
		return l, errStopped
	}
	if err == nil {
		err = n.register(ctx, l)
	}
	switch {
	case errors.Is(err, errDuplicate), errors.Is(err, errStopped):
		raw.Close()
	case err != nil:
		n.refuse(l, err)
	}
	return l, err
}

func (n *Node) refuse(l *link, cause error) {
	l.raw.Close()
	// The event names no peer, because the ID in its hello is not proved.
	e := Event{Kind: EventLinkRefused, Direction: l.role, Addr: l.addr, Reason: reasonOf(cause)}
	n.mu.Lock()
	n.status.LinkRefused[e.Reason]++
	n.mu.Unlock()
	n.emit(e)
}

// dialler keeps a link to one configured peer.
type dialler struct {
	address address
	want    string // the required ACE ID, or ""

	// Guarded by Node.mu.
	linked bool
	status Dialling
}

func (n *Node) dialLoop(ctx context.Context, d *dialler) {
	delay := firstDialDelay
	for {
		start := time.Now()
		peer, err := n.dialOnce(ctx, d)
		status := Dialling{Addr: d.address.String(), LastReason: reasonOf(err)}
		if errors.Is(err, errUnreachable) {
			status.LastError = err.Error()
		}
		if peer != "" {
			n.waitWhileLinked(ctx, d, peer)
			if time.Since(start) >= stableLinkAge {
				delay = firstDialDelay
			}
		}
		status.NextTryAt = n.now().Add(delay).Unix()
		n.mu.Lock()
		d.linked, d.status = false, status
		n.mu.Unlock()
		if !sleep(ctx, delay) {
			return
		}
		delay = min(2*delay, lastDialDelay)
	}
}

// dialOnce returns the ACE ID at the address if the node now has a link to it.
func (n *Node) dialOnce(ctx context.Context, d *dialler) (peer string, err error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := n.dial(dialCtx, d.address.network, d.address.addr)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errUnreachable, err)
	}
	l, err := n.establish(ctx, raw, roleDial, d.address.String(), d.want)
	if err != nil && !errors.Is(err, errDuplicate) {
		return "", err
	}
	return l.peer, nil
}

// waitWhileLinked returns when the node has no link to the peer, whichever side
// dialled it.
func (n *Node) waitWhileLinked(ctx context.Context, d *dialler, peer string) {
	for {
		n.mu.Lock()
		l := n.links[peer]
		d.linked = l != nil
		n.mu.Unlock()
		if l == nil {
			return
		}
		select {
		case <-l.done:
		case <-ctx.Done():
			return
		}
	}
}
