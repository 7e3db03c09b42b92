// Package sender schedules everything that an endpoint sends on its own initiative:
// messages, their retries, permit refreshes and the parts of files.
//
// Callers add jobs and wait. Each peer has a queue for messages and one for files. The
// sender takes routes, which are peers' relay lists, in turn, and runs a round for each:
// one job, or the messages that fit one request.
package sender

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/delivery"
)

// Job is a message to attempt, or other work that sends to a peer.
type Job struct {
	Peer      string
	MessageID string
	// Run replaces the attempt if it is not nil. While it returns more and no error, it
	// runs again after other peers have had their turn. It must not call the same sender.
	Run func(context.Context) (more bool, err error)
	// File puts the job into the peer's queue for files, which never delays messages.
	File bool
}

// Result is the outcome of a [Job]. Only Err is set for a job with Run, and for one that
// was not started because its relay is unresponsive or limits the rate.
type Result struct {
	Index int // in the list of jobs
	delivery.Attempted
}

// Sender runs jobs. It is safe for concurrent use, and has no goroutine while no call is
// waiting.
type Sender struct {
	node  *delivery.Node
	clock func() int64
	slots int

	mu     sync.Mutex
	queues map[queueKey]*queue
	routes []*route // those with a queue, in the order of their next turn
	rounds map[*round]bool
	calls  map[*call]bool
	silent map[string]int64 // by route, the value of trips when it last failed to respond
	trips  int64
}

// New returns a sender that runs slots rounds of messages at once, and as many of files.
// With one slot, all rounds are sequential.
func New(node *delivery.Node, clock func() int64, slots int) *Sender {
	return &Sender{
		node: node, clock: clock, slots: slots,
		queues: map[queueKey]*queue{}, rounds: map[*round]bool{}, calls: map[*call]bool{}, silent: map[string]int64{},
	}
}

// call is a caller that waits for its jobs.
type call struct {
	ctx     context.Context
	results chan Result // has room for all
}

// job is a queued [Job].
type job struct {
	Job
	call  *call
	index int
}

func (j *job) finish(a delivery.Attempted) { j.call.results <- Result{j.index, a} }

// Do queues jobs and passes the result of each to report, which may be nil. Each peer's jobs
// run in order. When ctx is done, Do withdraws the remaining jobs and returns its error.
func (s *Sender) Do(ctx context.Context, jobs []Job, report func(Result)) error {
	return s.do(ctx, jobs, report, func(queueKey) bool { return true })
}

// DoIfIdle is [Sender.Do], except that it omits the jobs of a queue that another call is
// using.
func (s *Sender) DoIfIdle(ctx context.Context, jobs []Job, report func(Result)) error {
	return s.do(ctx, jobs, report, func(key queueKey) bool { return s.queues[key] == nil })
}

func (s *Sender) do(ctx context.Context, jobs []Job, report func(Result), admits func(queueKey) bool) error {
	routes := map[string]string{}
	for _, j := range jobs {
		if routes[j.Peer] == "" {
			routes[j.Peer] = cmp.Or(s.routeOf(ctx, j.Peer), j.Peer)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	c := &call{ctx: ctx, results: make(chan Result, len(jobs))}
	for left := s.add(c, jobs, routes, admits); left > 0 && ctx.Err() == nil; left-- {
		select {
		case r := <-c.results:
			c.report(r, report)
		case <-ctx.Done():
		}
	}
	for _, r := range s.withdraw(c) {
		<-r.ended
	}
	for len(c.results) > 0 {
		c.report(<-c.results, report)
	}
	return ctx.Err()
}

// report passes on a result. A round is only ever cancelled, so the call's own error tells
// whether that was for a timeout.
func (c *call) report(r Result, report func(Result)) {
	if errors.Is(r.Err, context.Canceled) {
		r.Err = cmp.Or(c.ctx.Err(), r.Err)
	}
	if report != nil {
		report(r)
	}
}

// routeOf returns "" for a peer that shares its route with no other. A link works whatever
// state the relays are in.
func (s *Sender) routeOf(ctx context.Context, peer string) string {
	if s.node.Linked(ctx, peer) {
		return ""
	}
	name, _ := s.node.Route(ctx, peer) // the job reports a failure
	return name
}

// add queues a call's jobs and returns how many it has admitted.
func (s *Sender) add(c *call, jobs []Job, routes map[string]string, admits func(queueKey) bool) (added int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[c] = true
	admitted := map[queueKey]bool{}
	for i, j := range jobs {
		key := queueKey{j.Peer, j.File}
		if admitted[key] = admitted[key] || admits(key); admitted[key] {
			q := s.queueOf(key, routes[j.Peer])
			q.jobs = append(q.jobs, &job{j, c, i})
			added++
		}
	}
	s.dispatch()
	return added
}

// withdraw removes a call's waiting jobs. It cancels and returns the rounds that no other
// call waits for.
func (s *Sender) withdraw(c *call) (cancelled []*round) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.calls, c)
	if c.ctx.Err() == nil {
		return nil
	}
	for _, q := range s.queues {
		q.jobs = slices.DeleteFunc(q.jobs, func(j *job) bool { return j.call == c })
	}
	for r := range s.rounds {
		if !slices.ContainsFunc(r.jobs, func(j *job) bool { return s.calls[j.call] }) {
			r.cancel()
			cancelled = append(cancelled, r)
		}
	}
	s.dispatch()
	return cancelled
}
