package relaysvc

import (
	"io"
	"sync"
	"time"
)

// paceBytes is how much of a body, response or stream event must pass within one
// Timeouts.Body or Timeouts.Write. With the defaults, a client needs about 9 kbit/s. A
// slower one cannot hold a connection and its memory by trickling.
const paceBytes = 64 << 10

// deadline is a connection's read or write deadline. Progress extends it, unless it was
// aborted.
type deadline struct {
	set func(time.Time) error // fails only without a connection, which needs no deadline

	mu      sync.Mutex
	aborted bool
}

// extend moves the deadline to d from now.
func (l *deadline) extend(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.aborted {
		_ = l.set(time.Now().Add(d))
	}
}

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// abort fails the read or write in flight, and all later ones.
func (l *deadline) abort() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.aborted = true
	_ = l.set(longAgo)
}

// write writes b, and extends the deadline by timeout after every paceBytes.
func (l *deadline) write(w io.Writer, b []byte, timeout time.Duration) error {
	for len(b) > paceBytes {
		if _, err := w.Write(b[:paceBytes]); err != nil {
			return err
		}
		b = b[paceBytes:]
		l.extend(timeout)
	}
	_, err := w.Write(b)
	return err
}

// pacedReader calls extend after every paceBytes that it reads.
type pacedReader struct {
	src    io.Reader
	extend func()
	read   int // since the last call of extend
}

func (r *pacedReader) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	if r.read += n; r.read >= paceBytes && err == nil {
		r.read = 0
		r.extend()
	}
	return n, err
}
