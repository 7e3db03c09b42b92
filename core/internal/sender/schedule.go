package sender

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// maxStalled limits the rounds that have freed their slot because nothing moves. Each holds
// a connection and its packets.
const maxStalled = 128

var errUnresponsive = fault.New(fault.RelayUnavailable, "the peer's relay does not respond")

type queueKey struct {
	peer string
	file bool
}

// queue holds the jobs of one peer, including those of its running round.
type queue struct {
	queueKey
	route   *route
	jobs    []*job
	running bool
	alone   bool // its next round has one job
}

// shares reports whether the queue's next round may also serve other peers. A peer with
// several messages fills a request of its own.
func (q *queue) shares() bool { return !q.alone && q.jobs[0].Run == nil && len(q.jobs) == 1 }

// route holds the queues of the peers that have the same relays.
type route struct {
	name   string
	queues []*queue // in the order of their next turn
	single bool     // its relays are known to take no batches
}

// The methods of this file require Sender.mu.

// queueOf returns a queue, which it adds to the named route if it is new.
func (s *Sender) queueOf(key queueKey, routeName string) *queue {
	if s.queues[key] == nil {
		i := slices.IndexFunc(s.routes, func(r *route) bool { return r.name == routeName })
		if i < 0 {
			i, s.routes = len(s.routes), append(s.routes, &route{name: routeName})
		}
		r := s.routes[i]
		s.queues[key] = &queue{queueKey: key, route: r}
		r.queues = append(r.queues, s.queues[key])
	}
	return s.queues[key]
}

// dispatch starts every round that may start. Routes that have not responded come last,
// starting with the one that was tried longest ago.
func (s *Sender) dispatch() {
	s.prune()
	slices.SortStableFunc(s.routes, func(a, b *route) int { return cmp.Compare(s.silent[a.name], s.silent[b.name]) })
	for started := true; started; {
		started = false
		for _, r := range slices.Clone(s.routes) {
			if q := s.next(r); q != nil {
				s.start(q)
				s.routes, r.queues, started = moveLast(s.routes, r), moveLast(r.queues, q), true
			}
		}
	}
	s.prune()
}

// prune forgets the queues and routes that have no jobs.
func (s *Sender) prune() {
	s.routes = slices.DeleteFunc(s.routes, func(r *route) bool {
		r.queues = slices.DeleteFunc(r.queues, func(q *queue) bool {
			idle := len(q.jobs) == 0 && !q.running
			if idle {
				delete(s.queues, q.queueKey)
			}
			return idle
		})
		return len(r.queues) == 0
	})
}

func moveLast[T comparable](list []T, item T) []T {
	i := slices.Index(list, item)
	return append(slices.Delete(list, i, i+1), item)
}

// load counts the running rounds, as seen from one route.
type load struct {
	messages, files int // rounds that hold a slot
	stalled         int
	probes          int  // rounds on routes that have not responded
	busy, sharing   bool // the route has a round; it has one that waiting peers should follow
}

func (s *Sender) load(of *route) (l load) {
	for r := range s.rounds {
		switch {
		case r.stalled:
			l.stalled++
		case r.queues[0].file:
			l.files++
		default:
			l.messages++
		}
		if s.silent[r.route.name] != 0 {
			l.probes++
		}
		l.busy = l.busy || r.route == of
		l.sharing = l.sharing || r.route == of && r.shared && !r.stalled
	}
	return l
}

// next returns the queue of a route that may start a round, or nil.
//
// Peers with one message wait while a request to their relay is moving, and then share
// the next one. A route that has not responded gets one round at a time.
func (s *Sender) next(r *route) *queue {
	l := s.load(r)
	if s.slots == 1 && len(s.rounds) > 0 || s.silent[r.name] != 0 && l.busy {
		return nil
	}
	if s.silent[r.name] != 0 && l.probes >= s.slots {
		r.skip(errUnresponsive, nil)
		return nil
	}
	for _, q := range r.queues {
		switch {
		case q.running || len(q.jobs) == 0:
		case q.file && l.files >= s.slots, !q.file && l.messages >= s.slots:
		case l.sharing && !r.single && q.shares():
		default:
			return q
		}
	}
	return nil
}

// gather returns the jobs and queues of a round that starts with q.
func (s *Sender) gather(q *queue) (jobs []*job, queues []*queue) {
	if q.alone || q.jobs[0].Run != nil {
		return []*job{q.jobs[0]}, []*queue{q}
	}
	add := func(from *queue) {
		queues = append(queues, from)
		for _, j := range from.jobs {
			if j.Run != nil || len(jobs) == relayapi.MaxBatchEntries {
				break
			}
			jobs = append(jobs, j)
		}
	}
	add(q)
	if !q.shares() || !s.node.Batches(q.route.name) {
		return jobs, queues
	}
	for _, other := range q.route.queues {
		if len(jobs) < relayapi.MaxBatchEntries && other != q && !other.running && len(other.jobs) > 0 && other.shares() {
			add(other)
		}
	}
	return jobs, queues
}

// skip ends the route's waiting jobs with err, except for one. Their messages stay due.
func (r *route) skip(err error, except *job) {
	for _, q := range r.queues {
		if !q.running {
			q.skip(err, except)
		}
	}
}

func (q *queue) skip(err error, except *job) {
	q.jobs = slices.DeleteFunc(q.jobs, func(j *job) bool {
		if j != except {
			j.finish(failed(err))
		}
		return j != except
	})
}
