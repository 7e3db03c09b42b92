package slownet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// socketBuffer is the size of each send and receive buffer. As with a kernel's, a
	// write returns long before its bytes have crossed the line.
	socketBuffer = 256 << 10
	proxyBuffer  = 4 << 20
	segment      = 1400
)

// pipe is one direction of a connection. The line's mutex guards it.
type pipe struct {
	line    *Line
	way     *direction
	changed *sync.Cond
	proxied bool

	unsent, unread     bytes.Buffer
	written, delivered int64
	busy               bool // a segment is in transit, or the line is dead

	writerClosed, readerClosed  bool
	writeDeadline, readDeadline deadline
}

func newPipe(l *Line, way *direction) *pipe {
	return &pipe{line: l, way: way, changed: sync.NewCond(&l.mu)}
}

// transmit puts the next segment on the line.
func (p *pipe) transmit() {
	defer p.changed.Broadcast()
	n := min(p.unsent.Len(), socketBuffer-p.unread.Len())
	if p.busy || p.readerClosed || n == 0 {
		return
	}
	switch p.way.rate {
	case Unlimited:
		p.deliver(n)
	case Dead:
		p.busy = true
		p.way.stalled = append(p.way.stalled, p)
	default:
		p.busy = true
		n = min(n, segment)
		wait := max(0, time.Until(p.way.free)) + time.Duration(n)*time.Second/time.Duration(p.way.rate)
		p.way.free = time.Now().Add(wait)
		time.AfterFunc(wait, func() {
			p.line.mu.Lock()
			defer p.line.mu.Unlock()
			p.busy = false
			p.deliver(n)
			p.transmit()
		})
	}
}

func (p *pipe) deliver(n int) {
	p.unread.Write(p.unsent.Next(n))
	p.delivered += int64(n)
	p.way.carried += int64(n)
}

// deadline is a read or write deadline.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (p *pipe) setDeadline(d *deadline, at time.Time) error {
	p.line.mu.Lock()
	defer p.line.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
	d.at = at
	if !at.IsZero() {
		d.timer = time.AfterFunc(time.Until(at), func() {
			p.line.mu.Lock()
			defer p.line.mu.Unlock()
			p.changed.Broadcast()
		})
	}
	return nil
}

// conn is one end of a connection.
type conn struct {
	in, out *pipe
	address net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	p := c.in
	p.line.mu.Lock()
	defer p.line.mu.Unlock()
	for ; ; p.changed.Wait() {
		switch {
		case p.readerClosed:
			return 0, net.ErrClosed
		case p.readDeadline.passed():
			return 0, os.ErrDeadlineExceeded
		case p.unread.Len() > 0:
			defer p.transmit()
			return p.unread.Read(b)
		case p.writerClosed && p.unsent.Len() == 0:
			return 0, io.EOF
		}
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	p := c.out
	p.line.mu.Lock()
	defer p.line.mu.Unlock()
	size := socketBuffer
	if p.proxied {
		size = proxyBuffer
	}
	for written < len(b) {
		n := min(len(b)-written, size-p.unsent.Len())
		switch {
		case p.writerClosed || p.readerClosed:
			return written, io.ErrClosedPipe
		case p.writeDeadline.passed():
			return written, os.ErrDeadlineExceeded
		case n == 0:
			p.changed.Wait()
			continue
		}
		p.unsent.Write(b[written : written+n])
		written += n
		p.written += int64(n)
		p.transmit()
	}
	return written, nil
}

// Close lets the bytes that were written reach the other end.
func (c *conn) Close() error {
	c.in.line.mu.Lock()
	defer c.in.line.mu.Unlock()
	c.in.readerClosed, c.out.writerClosed = true, true
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
	return nil
}

// Transferred returns what a kernel counts for a socket: the bytes that the other end has
// acknowledged, and those that have arrived.
func (c *conn) Transferred() (sent, received int64) {
	c.in.line.mu.Lock()
	defer c.in.line.mu.Unlock()
	if c.out.proxied {
		return c.out.written, c.in.delivered
	}
	return c.out.delivered, c.in.delivered
}

func (c *conn) LocalAddr() net.Addr  { return c.address }
func (c *conn) RemoteAddr() net.Addr { return c.address }

func (c *conn) SetReadDeadline(t time.Time) error  { return c.in.setDeadline(&c.in.readDeadline, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.out.setDeadline(&c.out.writeDeadline, t) }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}
