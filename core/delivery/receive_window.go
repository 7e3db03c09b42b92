package delivery

import (
	"crypto/sha256"
	"time"
)

// maxWindow limits the entries that a reader processes behind an unfinished one.
const maxWindow = 10_000

// window is the acknowledgement window: the inbox entries that were processed but
// cannot be acknowledged yet (06#receive-pipeline, Acknowledgement). It is not stored,
// because deduplication covers a restart.
type window struct {
	order []*slot          // fetched since the last restart, in stream order
	byID  map[string]*slot // those, and the ones that a restart has yet to fetch again
	last  Outcome          // of the last entry that left the window
}

type slotState int

const (
	unprocessed slotState = iota
	pending               // its receipt is queued or in flight
	retrying              // it must be fetched again
	final
)

// slot is what the window keeps of an entry.
type slot struct {
	streamID string
	digest   [sha256.Size]byte // of the packet; a relay may reuse a stream ID
	state    slotState
	result   Result    // without its events
	at       time.Time // when it was processed
	ready    bool      // retrying: the pin that it waited for has arrived
}

// slotOf returns the slot of an entry, which is new unless the window knows the packet.
func (w *window) slotOf(e Entry) *slot {
	if s := w.byID[e.StreamID]; s != nil && s.digest == digestOf(e) {
		return s
	}
	return &slot{streamID: e.StreamID}
}

func digestOf(e Entry) [sha256.Size]byte { return sha256.Sum256(e.Packet.Canonical()) }

// set records the result of processing the entry.
func (s *slot) set(result Result) {
	// The window may hold many slots, so it does not keep their events in memory.
	result.Message = nil
	result.Withheld = nil
	result.Receipt = nil
	result.Request = nil
	result.Contact = nil

	s.result = result
	s.at = time.Now()
	s.ready = result.early

	switch {
	case result.Outcome.Final():
		s.state = final
	case result.pending != nil:
		s.state = pending
	default:
		s.state = retrying
	}
}

// push appends the next entry in stream order.
func (w *window) push(s *slot, entry Entry) {
	// An entry that joins the final prefix leaves the window at once. It needs no digest, and
	// is not added to byID.
	count := len(w.order)
	followsPrefix := count == 0 || w.byID[w.order[count-1].streamID] == nil
	joinsPrefix := s.state == final && followsPrefix

	if !joinsPrefix && w.byID[s.streamID] != s {
		s.digest = digestOf(entry)
		w.byID[s.streamID] = s
	}
	w.order = append(w.order, s)
}

// slide removes the final prefix, and describes it and the entries that remain.
func (w *window) slide() Page {
	var through string
	for len(w.order) > 0 && w.order[0].state == final {
		through = w.order[0].streamID
		w.last = w.order[0].result.Outcome
		delete(w.byID, through)
		w.order = w.order[1:]
	}
	if len(w.order) == 0 {
		return Page{Through: through, Last: w.last}
	}

	first := w.order[0].result
	page := Page{
		Through:     through,
		Last:        first.Outcome,
		Code:        first.Code,
		Unreceipted: true,
		Pending:     true,
	}
	for _, s := range w.order {
		if s.state == final {
			continue
		}

		// These must hold for every unfinished entry.
		page.Unreceipted = page.Unreceipted && s.result.Unreceipted
		page.Pending = page.Pending && s.state == pending

		// One unfinished entry is enough for these.
		page.Owed = page.Owed || s.state == pending
		page.RateLimited = page.RateLimited || s.result.rateLimited
		page.Ready = page.Ready || s.ready

		if !s.result.Elsewhere {
			page.Last = s.result.Outcome
			page.Code = s.result.Code
			page.Ended = true
		}
	}
	return page
}

// restart prepares for fetching the inbox from its start. It returns the senders that
// have ready entries.
func (w *window) restart() (ready map[string]bool) {
	ready = map[string]bool{}
	for _, s := range w.order {
		if s.ready {
			ready[s.result.From] = true
		}
	}

	if len(w.byID) > 2*maxWindow {
		w.forgetUnfetched()
	}
	w.order = nil
	w.last = ""
	return ready
}

// forgetUnfetched forgets the entries that the relay has not served since the last restart.
func (w *window) forgetUnfetched() {
	if len(w.byID) == len(w.order) {
		return
	}
	w.byID = make(map[string]*slot, len(w.order))
	for _, s := range w.order {
		w.byID[s.streamID] = s
	}
}
