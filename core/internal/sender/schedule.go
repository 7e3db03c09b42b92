package sender

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

var errUnresponsive = fault.New(fault.RelayUnavailable, "the peer's relay does not respond")

type queueKey struct {
	peer string
	file bool
}

// queue holds the waiting jobs of one peer.
type queue struct {
	queueKey
	route   string
	jobs    []*job
	running int  // rounds
	works   bool // its last round has succeeded
	alone   bool // its next round has one job
}

// shares reports whether the queue's next round may also serve other peers. A peer with
// several messages fills a request of its own.
func (q *queue) shares() bool { return !q.alone && len(q.jobs) == 1 && q.jobs[0].Run == nil }

// The methods of this file require Sender.mu.

// dispatch starts every round that may start, and forgets the idle queues.
func (s *Sender) dispatch() {
	for i := s.next(); i >= 0; i = s.next() {
		q := s.order[i]
		s.order = append(slices.Delete(s.order, i, i+1), q)
		s.start(q)
	}
	s.order = slices.DeleteFunc(s.order, func(q *queue) bool {
		if len(q.jobs) == 0 && q.running == 0 {
			delete(s.queues, q.queueKey)
		}
		return s.queues[q.queueKey] == nil
	})
}

// next returns the index of the queue whose round starts next, or -1. The route with the
// fewest rounds goes first. A route that has not responded goes last, and gets one round at
// a time. Peers with one message wait while a request to their relay is moving, and then
// share the next one.
func (s *Sender) next() int {
	slots, best, probes := s.config.Slots, -1, 0
	if slots == 1 && len(s.rounds) > 0 {
		return best
	}
	used, rounds, sharing := map[bool]int{}, map[string]int{}, map[string]bool{} // by queueKey.file; by route
	for r := range s.rounds {
		rounds[r.route]++
		if !r.stalled {
			used[r.jobs[0].File]++
			sharing[r.route] = sharing[r.route] || r.shared
		}
		if s.silent[r.route] != 0 {
			probes++
		}
	}
	precedes := func(a, b string) bool {
		return cmp.Or(cmp.Compare(s.silent[a], s.silent[b]), cmp.Compare(rounds[a], rounds[b])) < 0
	}
	for i, q := range s.order {
		switch silent := s.silent[q.route] != 0; {
		case len(q.jobs) == 0, q.running > 0 && (!q.works || q.running >= s.config.Width):
		case silent && rounds[q.route] > 0:
		case silent && probes >= slots:
			q.jobs = s.skip(q.jobs, errUnresponsive, nil)
		case used[q.file] >= slots, q.shares() && sharing[q.route]:
		case best < 0 || precedes(q.route, s.order[best].route):
			best = i
		}
	}
	return best
}

// take moves a queue's next job into a round, with the messages that follow it.
func (r *round) take(q *queue) {
	n := 1
	for !q.alone && n < min(len(q.jobs), relayapi.MaxBatchEntries) && q.jobs[0].Run == nil && q.jobs[n].Run == nil {
		n++
	}
	r.jobs, r.queues = append(r.jobs, q.jobs[:n]...), append(r.queues, q)
	q.jobs = q.jobs[n:]
	q.running++
}

// idleOn returns the queues of a route that have no running round.
func (s *Sender) idleOn(route string) []*queue {
	return slices.DeleteFunc(slices.Clone(s.order), func(q *queue) bool { return q.route != route || q.running > 0 })
}
