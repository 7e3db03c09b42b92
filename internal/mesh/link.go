package mesh

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
)

const (
	writeTimeout      = 5 * time.Second
	keepaliveInterval = 15 * time.Second
	idleTimeout       = 45 * time.Second

	maxLinkQueue = 32       // frames that wait for one link's writer
	readAhead    = 64 << 10 // bytes allocated before they arrive
)

// link is a connection to a neighbour. The node uses it only after the handshake
// has proved the neighbour's identity.
type link struct {
	raw  net.Conn // closing it ends the link without waiting for the peer
	conn net.Conn // the TLS connection
	role string   // of this node
	addr string

	peer          string
	dataVersions  []int64
	state         *kel.State // that the peer's proof verified under
	expiresAt     int64      // of the peer's descriptor, Unix seconds
	ownDescriptor string     // digest of the descriptor in this node's proof

	wake signal
	done chan struct{} // closed when the link is down

	malformed []time.Time // of recent malformed frames; used by the reader only

	// Guarded by Node.mu.
	standing            Standing
	upAt                int64
	down                bool
	queue               []queued
	writing             bool
	announced           bool // the custodian should look for frames to redeliver
	framesIn, framesOut int64
}

// outgoing is a frame that waits for a link's writer. The writer calls both
// methods without holding Node.mu, and calls finish exactly once.
type outgoing interface {
	// prepare returns the bytes to write, or nil if there is no longer anything
	// to send. It is not called if the frame is overdue or the link is down.
	prepare(ctx context.Context, n *Node, l *link) []byte
	// finish reports whether the link took the whole frame.
	finish(n *Node, l *link, written bool)
}

type queued struct {
	item     outgoing
	deadline time.Time // the write must start by then
}

func newLink(raw net.Conn, role, addr string) *link {
	return &link{raw: raw, role: role, addr: addr, wake: newSignal(), done: make(chan struct{})}
}

// hasRoom and push require Node.mu.
func (l *link) hasRoom() bool { return !l.down && len(l.queue) < maxLinkQueue }

func (l *link) push(item outgoing, deadline time.Time) {
	l.queue = append(l.queue, queued{item, deadline})
	l.wake.notify()
}

func (l *link) event(kind string) Event {
	return Event{Kind: kind, Peer: l.peer, Direction: l.role, Addr: l.addr}
}

// checkRoom requires Node.mu.
func (n *Node) checkRoom(peer string) error {
	if n.links[peer] == nil && len(n.links) >= n.cfg.MaxLinks {
		return errLinkLimit
	}
	return nil
}

// register makes a proven link the node's link to its neighbour. Of two links,
// both sides keep the one that the smaller ACE ID dialled, or else the newer.
func (n *Node) register(ctx context.Context, l *link) error {
	n.linkEventMu.Lock()
	defer n.linkEventMu.Unlock()
	preferred := func(l *link) bool { return (l.role == roleDial) == (n.id < l.peer) }

	n.mu.Lock()
	old, err := n.links[l.peer], n.checkRoom(l.peer)
	if old != nil && preferred(old) && !preferred(l) {
		err = errDuplicate
	}
	if ctx.Err() != nil { // Close may already have listed the links
		err = errStopped
	}
	if err != nil {
		n.mu.Unlock()
		return err
	}
	if old != nil {
		n.unlink(old)
	}
	n.links[l.peer] = l
	l.upAt, l.announced = n.now().Unix(), true
	up := l.event(EventLinkUp)
	up.Tier = l.standing.tier()
	n.offerTo(l.peer)
	n.flush()
	n.mu.Unlock()

	if old != nil {
		n.closeConn(old, errReplaced)
	}
	n.emit(up)
	n.wakeCustodian.notify()
	// New goroutines, because the handshake has grown the stack of this one.
	n.tasks.Go(func() { n.closeLink(l, n.readLoop(ctx, l)) })
	n.tasks.Go(func() { n.writeLoop(ctx, l) })
	return nil
}

// closeLink takes a link down. Only the first cause is reported.
func (n *Node) closeLink(l *link, cause error) {
	n.linkEventMu.Lock()
	defer n.linkEventMu.Unlock()
	n.mu.Lock()
	wasUp := !l.down
	if wasUp {
		n.unlink(l)
		n.status.LinkClosed[reasonOf(cause)]++
	}
	n.mu.Unlock()
	if wasUp {
		n.closeConn(l, cause)
	}
}

// unlink requires Node.mu.
func (n *Node) unlink(l *link) {
	l.down = true
	delete(n.links, l.peer)
	close(l.done)
}

func (n *Node) closeConn(l *link, cause error) {
	l.raw.Close()
	e := l.event(EventLinkDown)
	e.Reason = reasonOf(cause)
	n.emit(e)
}

func (n *Node) readLoop(ctx context.Context, l *link) error {
	for {
		l.conn.SetReadDeadline(time.Now().Add(idleTimeout))
		data, err := readBody(l.conn, 0, maxFrameBytes)
		if err != nil {
			return err
		}
		if len(data) == 0 {
			continue // keepalive
		}
		if err := n.receive(ctx, l, data); err != nil {
			return err
		}
	}
}

// writeLoop runs until the link is down and every queued frame is finished.
func (n *Node) writeLoop(ctx context.Context, l *link) {
	keepalive := time.NewTimer(keepaliveInterval)
	defer keepalive.Stop()
	write := func(data []byte) bool {
		l.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		err := writeBody(l.conn, data)
		if err != nil {
			n.closeLink(l, err)
		}
		keepalive.Reset(keepaliveInterval)
		return err == nil
	}
	for {
		item, usable, down := n.nextOutgoing(l)
		switch {
		case item != nil:
			var data []byte
			if usable {
				data = item.prepare(ctx, n, l)
			}
			written := data != nil && write(data)
			if written {
				n.mu.Lock()
				l.framesOut++
				n.mu.Unlock()
			}
			item.finish(n, l, written)
		case down:
			return
		default:
			select {
			case <-l.wake:
			case <-l.done:
			case <-keepalive.C:
				write(nil)
			}
		}
	}
}

// nextOutgoing removes the first queued frame, if any, and reports whether it
// may still be written.
func (n *Node) nextOutgoing(l *link) (item outgoing, usable, down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.writing = len(l.queue) > 0; !l.writing {
		return nil, false, l.down
	}
	q := l.queue[0]
	l.queue = slices.Delete(l.queue, 0, 1)
	return q.item, !l.down && !time.Now().After(q.deadline), l.down
}

// recheckLinks closes the links that a new handshake would not establish in the
// same way. A dialler then reconnects, which also carries new descriptors and
// keys to neighbours while no relay is reachable.
func (n *Node) recheckLinks(ctx context.Context) {
	links := n.linkList()
	if len(links) == 0 {
		return
	}
	_, own, ownErr := n.host.Identity(ctx)
	for _, l := range links {
		err := n.recheck(ctx, l)
		if err == nil && ownErr == nil && own.ClaimsDigest() != l.ownDescriptor {
			err = errRenewed
		}
		if err != nil {
			n.closeLink(l, err)
		}
	}
}

// recheck ignores the host's failures: they say nothing about the neighbour.
func (n *Node) recheck(ctx context.Context, l *link) error {
	if standing, err := n.host.Standing(ctx, l.peer); err == nil {
		if err := n.checkStanding(standing); err != nil {
			return err
		}
		n.mu.Lock()
		l.standing = standing
		n.mu.Unlock()
	}
	if pin, err := n.host.Pin(ctx, l.peer); err == nil {
		_, current, err := kel.Reconcile(pin, l.state)
		if err != nil {
			return err
		}
		if current.LastHash() != l.state.LastHash() {
			return fault.New(fault.StalePeerBinding, "the neighbour has replaced its keys")
		}
	}
	now := n.now().Unix()
	if now >= l.expiresAt {
		return fault.New(fault.StaleDescriptor, "the neighbour's descriptor has expired")
	}
	return l.state.CheckUsable(now)
}

// writeBody writes a big-endian 32-bit length and the body.
func writeBody(w io.Writer, body []byte) error {
	data := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body)))
	_, err := w.Write(append(data, body...))
	return err
}

// readBody reverses writeBody. It refuses a length outside [low, high] before it
// reads the body, and it allocates for the bytes that arrive, not for the length.
func readBody(r io.Reader, low, high int) ([]byte, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(prefix[:]))
	if size < int64(low) || size > int64(high) {
		return nil, errBadLength
	}
	var body []byte
	for len(body) < int(size) {
		have, chunk := len(body), min(int(size)-len(body), readAhead)
		body = slices.Grow(body, chunk)[:have+chunk]
		if _, err := io.ReadFull(r, body[have:]); err != nil {
			return nil, err
		}
	}
	return body, nil
}
