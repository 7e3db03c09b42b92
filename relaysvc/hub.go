package relaysvc

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// hub tracks the open listen streams. It wakes an identity's streams when an
// entry is queued and ends them when its registration ends. During a drain, it
// asks all streams to reconnect.
type hub struct {
	perIdentity, limit int
	drained            chan struct{} // closed when the relay drains, after spread is set
	spread             time.Duration // period in which streams are asked to reconnect
	empty              chan struct{} // closed when the last stream ends during a drain

	mu       sync.Mutex
	topics   map[string]*topic // by ACE ID; mu guards this and the fields below
	streams  int
	draining bool
}

// topic holds the streams of one identity.
type topic struct {
	streams map[*stream]bool
	// fences counts the registration changes in progress. No stream opens while it
	// is positive. lifted is closed when it returns to zero.
	fences int
	lifted chan struct{}
}

func newHub(perIdentity, limit int) *hub {
	return &hub{perIdentity: perIdentity, limit: limit, drained: make(chan struct{}), empty: make(chan struct{}), topics: map[string]*topic{}}
}

// open adds a stream for an identity. It waits for fences first, so that the
// caller's later reads see their outcome. Code: rate_limited (07#listen).
func (h *hub) open(ctx context.Context, aceID string, st *stream) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for t := h.topics[aceID]; t != nil && t.fences > 0; t = h.topics[aceID] {
		lifted := t.lifted
		h.mu.Unlock()
		select {
		case <-lifted:
		case <-ctx.Done():
		}
		h.mu.Lock()
		if ctx.Err() != nil {
			return fault.Wrap(relayapi.InternalError, ctx.Err())
		}
	}
	t := h.topics[aceID]
	switch {
	case h.draining:
		// The client was probably just asked to reconnect, and soon can.
		return &fault.Error{Code: relayapi.RateLimited, Msg: "the relay is about to restart", RetryAfter: 1}
	case h.streams >= h.limit:
		return fault.New(relayapi.RateLimited, "the relay has too many open streams")
	case t != nil && len(t.streams) >= h.perIdentity:
		return fault.New(relayapi.RateLimited, "this identity has too many open streams")
	}
	h.topic(aceID).streams[st] = true
	h.streams++
	return nil
}

// topic returns an identity's topic and creates it if necessary. The caller
// holds mu.
func (h *hub) topic(aceID string) *topic {
	t := h.topics[aceID]
	if t == nil {
		t = &topic{streams: map[*stream]bool{}}
		h.topics[aceID] = t
	}
	return t
}

// tidy deletes an identity's topic if it is unused. The caller holds mu.
func (h *hub) tidy(aceID string, t *topic) {
	if len(t.streams) == 0 && t.fences == 0 {
		delete(h.topics, aceID)
	}
}

// close removes a stream. The goroutine that serves the stream calls it last, so
// no frame is in flight.
func (h *hub) close(aceID string, st *stream) {
	st.mu.Lock()
	st.leave()
	st.mu.Unlock()
	if st.shared != nil {
		st.shared.Leave()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[aceID]
	delete(t.streams, st)
	h.streams--
	h.tidy(aceID, t)
	if h.draining && h.streams == 0 {
		close(h.empty) // no stream opens during a drain
	}
}

// wake notifies an identity's streams of a new entry.
func (h *hub) wake(aceID string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[aceID]
	if t == nil {
		return
	}
	now := time.Now()
	for st := range t.streams {
		st.poke(now)
	}
}

// supersede runs decide, a store change that invalidates an identity's streams.
// While it runs, no frame starts and no stream opens. If the change was or may
// have been committed, the streams end and any frame in flight is aborted.
// Otherwise they resume.
func (h *hub) supersede(aceID string, decide func() error) (err error) {
	streams, lift := h.fence(aceID)
	defer lift()
	finish := (*stream).end // also when decide panics
	defer func() {
		for _, st := range streams {
			finish(st)
		}
	}()
	if err = decide(); notCommitted(err) {
		finish = (*stream).resume
	}
	return err
}

// notCommitted reports whether err proves that the change was not committed.
// After a storage failure, the outcome is unknown.
func notCommitted(err error) bool {
	var refusal relaydb.Refusal
	return err != nil && (errors.As(err, &refusal) || !errors.Is(err, fault.StorageFailed))
}

// fence pauses and returns an identity's streams. No new one opens until lift is
// called.
func (h *hub) fence(aceID string) (streams []*stream, lift func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topic(aceID)
	if t.fences == 0 {
		t.lifted = make(chan struct{})
	}
	t.fences++
	for st := range t.streams {
		st.hold()
		streams = append(streams, st)
	}
	return streams, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if t.fences--; t.fences == 0 {
			close(t.lifted)
			h.tidy(aceID, t)
		}
	}
}

// drain refuses new streams and asks each open one to reconnect at a random time
// within spread, so that the clients do not all return at once.
func (h *hub) drain(spread time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.draining {
		h.draining, h.spread = true, spread
		close(h.drained)
		if h.streams == 0 {
			close(h.empty)
		}
	}
}

// cut ends every stream that is still open.
func (h *hub) cut() {
	var open []*stream
	h.mu.Lock()
	for _, t := range h.topics {
		for st := range t.streams {
			open = append(open, st)
		}
	}
	h.mu.Unlock()
	for _, st := range open {
		st.end()
	}
}

func (h *hub) isDraining() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.draining
}
