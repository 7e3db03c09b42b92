package relaysvc

import (
	"net/http"
	"time"
)

// reservation is memory whose release depends on a client: a body that is still
// arriving, or a response that is still being written.
type reservation struct {
	since time.Time
	size  int64
	abort func()
}

// track records that size bytes are held until a client finishes. If other
// requests are waiting for memory and the client has taken longer than m.slow,
// abort is called once; it must not block. abort is not called after done
// returns.
func (m *memory) track(size int64, abort func()) (done func()) {
	if size <= int64(sizes[0]) {
		return func() {} // too small to block other requests
	}
	r := &reservation{time.Now(), size, abort}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reserved[r] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.reserved, r)
	}
}

// reclaim aborts slow clients until enough memory will be free for the waiting
// requests. The caller holds mu.
func (m *memory) reclaim() {
	need := m.limit/4 - m.left
	for _, w := range m.waiting {
		need += w.size
	}
	for r := range m.reserved {
		if need <= 0 || len(m.waiting) == 0 {
			return
		}
		if time.Since(r.since) >= m.slow {
			delete(m.reserved, r)
			r.abort()
			need -= r.size
		}
	}
}

// acceptReserved is accept for a body that holds size bytes of m. It returns
// when the client has read the body or was aborted.
func (s *Server) acceptReserved(w http.ResponseWriter, body []byte, m *memory, size int64) error {
	writing := &deadline{set: http.NewResponseController(w).SetWriteDeadline}
	defer m.track(size, writing.abort)()
	s.writeBefore(writing, w, http.StatusOK, body)
	return nil
}
