package relaysvc

import (
	"container/list"
	"sync"

	"github.com/ace-toolkit/ace/core/kel"
)

// maxStateEvents limits the events of the cached KELs, each about 16 KB.
const maxStateEvents = 4096

// states is an LRU cache of verified KELs, keyed by the hash of their last
// event. Events are hash-chained, so that hash identifies the whole log. The
// store gives each identity's current hash, so a hit is never stale.
type states struct {
	mu     sync.Mutex
	recent *list.List               // of *kel.State, most recently used first; mu guards this and the fields below
	byEnd  map[string]*list.Element // by the hash of the last event
	latest map[string]*list.Element // by ACE ID: the one used last
	events int                      // total of all cached logs
}

func newStates() *states {
	return &states{recent: list.New(), byEnd: map[string]*list.Element{}, latest: map[string]*list.Element{}}
}

// get returns the state of the KEL that ends in kelEnd, or nil.
func (s *states) get(kelEnd string) *kel.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.byEnd[kelEnd]
	if e == nil {
		return nil
	}
	return s.use(e)
}

// of returns an identity's most recently used state, or nil. It may be stale.
func (s *states) of(aceID string) *kel.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.latest[aceID]
	if e == nil {
		return nil
	}
	return s.use(e)
}

func (s *states) put(state *kel.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byEnd[state.LastHash()]; e != nil {
		s.use(e)
		return
	}
	e := s.recent.PushFront(state)
	s.byEnd[state.LastHash()] = e
	s.use(e)
	// Always keep the newest log, even if it exceeds the limit.
	for s.events += len(state.Events()); s.events > maxStateEvents && s.recent.Len() > 1; {
		s.forget(s.recent.Back())
	}
}

// use marks a state as used. The caller holds mu.
func (s *states) use(e *list.Element) *kel.State {
	state := e.Value.(*kel.State)
	s.recent.MoveToFront(e)
	s.latest[state.ACEID()] = e
	return state
}

// forget drops a state. The caller holds mu.
func (s *states) forget(e *list.Element) {
	state := s.recent.Remove(e).(*kel.State)
	s.events -= len(state.Events())
	delete(s.byEnd, state.LastHash())
	if s.latest[state.ACEID()] == e {
		delete(s.latest, state.ACEID())
	}
}
