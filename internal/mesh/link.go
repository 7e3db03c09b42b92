package mesh

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
)

const (
	// stallTimeout is how long a write may block before the link takes no more frames.
	// The link stays up for as long as the neighbour sends keepalives.
	stallTimeout      = 5 * time.Second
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
	configured    bool // this node dialled it because the owner listed the address
	dataVersions  []int64
	waitsForRoom  bool       // the neighbour does not drop packets that arrive too fast
	agent         []byte     // the PublishedAgent in the peer's proof
	ownSeq        int64      // of the key that signed this node's proof
	state         *kel.State // that the peer's proof verified under
	expiresAt     int64      // of the peer's descriptor, Unix seconds
	ownDescriptor string     // digest of the descriptor in this node's proof

	refuseAt time.Time // when to close after an invalid proof, or zero

	wake signal
	done chan struct{} // closed when the link is down

	malformed []time.Time // of recent malformed frames; used by the reader only

	// Guarded by Node.mu.
	standing            Standing
	upAt                int64
	down                bool
	queue               []queued
	directBytes         int // of the directFrames in queue
	writing             bool
	stalled             bool // a write has blocked for stallTimeout
	announced           bool // the custodian should look for frames to redeliver
	framesIn, framesOut int64
	meeting             meeting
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
	deadline time.Time // the write must start by then, unless it is zero
}

func newLink(raw net.Conn, role, addr string) *link {
	return &link{raw: raw, role: role, addr: addr, wake: newSignal(), done: make(chan struct{})}
}

// hasRoom and push require Node.mu.
func (l *link) hasRoom() bool { return !l.down && !l.stalled && len(l.queue) < maxLinkQueue }

func (l *link) push(item outgoing, deadline time.Time) {
	l.queue = append(l.queue, queued{item, deadline})
	l.wake.notify()
}

func (l *link) event(kind string) Event {
	return Event{Kind: kind, Peer: l.peer, Direction: l.role, Addr: l.addr}
}

// rank orders links for the last free places. It requires Node.mu once the link is up.
func (l *link) rank() int {
	switch {
	case l.standing == Admitted:
		return 2
	case l.standing == Pending || l.configured:
		return 1
	}
	return 0
}

// findRoom returns the link that must close for l to come up, or nil. At the limit, that
// is the newest of the lowest rank below that of l. It requires Node.mu.
func (n *Node) findRoom(l *link) (displaced *link, err error) {
	if old := n.links[l.peer]; old != nil || len(n.links) < n.cfg.MaxLinks {
		return old, nil
	}
	lowest := slices.MinFunc(slices.Collect(maps.Values(n.links)), func(a, b *link) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(b.upAt, a.upAt))
	})
	if lowest.rank() >= l.rank() {
		return nil, errLinkLimit
	}
	return lowest, nil
}

// register makes a proven link the node's link to its neighbour. Of two links,
// both sides keep the one that the smaller ACE ID dialled, or else the newer.
func (n *Node) register(ctx context.Context, l *link) error {
	n.linkEventMu.Lock()
	defer n.linkEventMu.Unlock()
	preferred := func(l *link) bool { return (l.role == roleDial) == (n.id < l.peer) }

	n.mu.Lock()
	old, err := n.findRoom(l)
	cause := errReplaced
	switch {
	case old == nil:
	case old.peer != l.peer:
		cause = errDisplaced
		n.status.LinkClosed[string(cause)]++
	case preferred(old) && !preferred(l):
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
	l.meeting.planning = true
	n.offerTo(l.peer)
	n.flush()
	n.mu.Unlock()

	if old != nil {
		n.closeConn(old, cause)
	}
	n.emit(up)
	n.host.Linked(l.peer)
	n.wakeMeetings.notify()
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
	l.conn.SetWriteDeadline(time.Time{})
	keepalive := time.NewTimer(keepaliveInterval)
	defer keepalive.Stop()
	write := func(data []byte) bool {
		stalled := make(chan struct{})
		stall := time.AfterFunc(stallTimeout, func() {
			defer close(stalled)
			n.stall(l)
		})
		err := writeBody(l.conn, data)
		if !stall.Stop() {
			<-stalled
			n.unstall(l)
		}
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

// stall returns the queued frames that have a deadline to their owners, which find them
// another route or keep them.
func (n *Node) stall(l *link) {
	var returned []outgoing
	n.mu.Lock()
	l.stalled = true
	l.queue = slices.DeleteFunc(l.queue, func(q queued) bool {
		if !q.deadline.IsZero() {
			returned = append(returned, q.item)
		}
		return !q.deadline.IsZero()
	})
	n.mu.Unlock()
	for _, item := range returned {
		item.finish(n, l, false)
	}
}

// unstall resumes the redelivery that a stalled link could not take.
func (n *Node) unstall(l *link) {
	n.mu.Lock()
	l.stalled, l.announced = false, true
	n.mu.Unlock()
	n.wakeCustodian.notify()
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
	return q.item, !l.down && (q.deadline.IsZero() || !time.Now().After(q.deadline)), l.down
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
