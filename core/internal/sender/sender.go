// Package sender schedules what an endpoint sends: messages, their retries, receipts,
// contact packets and the parts of files.
//
// Each peer has a queue for files and one for everything else. The queues take turns. A
// turn is a round: one job, or the messages that fit one request. Peers with the same
// relays have the same route, and share its requests and its failures.
package sender

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/store"
)

// Job is a message to attempt, or other work that sends to a peer.
type Job struct {
	Peer      string
	MessageID string
	// Run replaces the attempt if it is not nil. While it returns more and no error, it
	// runs again after other peers have had their turn. It must not wait for the same sender.
	Run func(context.Context) (more bool, err error)
	// File puts the job into the peer's queue for files, which never delays messages.
	File bool
	// Report, if not nil, is called once, also for a job that never starts: because its
	// context is done, or because its relay is unresponsive or limits the rate.
	Report func(Result)
}

// Result is the outcome of a [Job] in one round.
type Result struct {
	// Done means that the job has had its attempt, needs none, or cannot have one now.
	// Otherwise it is left for the next round.
	Done     bool
	Accepted bool              // this round has put the message on its way
	Entry    store.OutboxEntry // the message afterwards; zero if it was not read
	Err      error
}

// Outbox attempts messages. delivery.Node implements it.
type Outbox interface {
	AttemptRound(ctx context.Context, messages []store.Due, now int64) []Result
	Route(ctx context.Context, peer string) (string, error)
	Batches(route string) bool
	Linked(ctx context.Context, peer string) bool
}

// Config configures a [Sender].
type Config struct {
	Outbox Outbox // nil if every job has Run; each peer is then its own route
	Clock  func() int64
	// Slots is the number of rounds for files that run at once, and of other rounds. With
	// one slot, all rounds are sequential.
	Slots int
	// Width, if above 1, is how many rounds of a queue overlap once one has succeeded.
	Width int
}

// Sender runs jobs. It is safe for concurrent use, and has no goroutine while it has no job.
type Sender struct {
	config Config

	mu     sync.Mutex
	queues map[queueKey]*queue
	order  []*queue // of their next turn
	rounds map[*round]bool
	calls  map[*call]bool
	silent map[string]int64 // by route, the value of trips when it last failed to respond
	trips  int64
}

// New returns a sender.
func New(c Config) *Sender {
	return &Sender{config: c, queues: map[queueKey]*queue{}, rounds: map[*round]bool{}, calls: map[*call]bool{}, silent: map[string]int64{}}
}

// call is the jobs that were queued together.
type call struct {
	ctx  context.Context
	left int         // jobs that are not reported
	stop func() bool // stops watching ctx
}

// job is a queued [Job]. Its call is nil once it is reported.
type job struct {
	Job
	call *call
}

func (j *job) wanted() bool { return j.call != nil && j.call.ctx.Err() == nil }

// Do is [Sender.Start], but returns when every job is reported, with the error of ctx. It
// calls the Report functions itself, so they may block.
func (s *Sender) Do(ctx context.Context, jobs ...Job) error {
	jobs, reports := slices.Clone(jobs), make(chan func(), len(jobs))
	for i, j := range jobs {
		jobs[i].Report = func(r Result) { reports <- func() { j.report(r) } }
	}
	s.Start(ctx, jobs...)
	for range jobs {
		(<-reports)()
	}
	return ctx.Err()
}

func (j Job) report(r Result) {
	if j.Report != nil {
		j.Report(r)
	}
}

// Start queues jobs. Each peer's jobs start in order. When ctx is done, the remaining jobs
// end with its error. Their Report functions must not block or call the sender.
func (s *Sender) Start(ctx context.Context, jobs ...Job) {
	if len(jobs) == 0 {
		return
	}
	routes := map[string]string{}
	for _, j := range jobs {
		if routes[j.Peer] == "" {
			routes[j.Peer] = s.routeOf(ctx, j.Peer)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &call{ctx: ctx, left: len(jobs), stop: context.AfterFunc(ctx, s.withdraw)}
	s.calls[c] = true
	for _, j := range jobs {
		key := queueKey{j.Peer, j.File}
		if s.queues[key] == nil {
			s.queues[key] = &queue{queueKey: key, route: routes[j.Peer]}
			s.order = append(s.order, s.queues[key])
		}
		s.queues[key].jobs = append(s.queues[key].jobs, &job{j, c})
	}
	if ctx.Err() == nil {
		s.dispatch()
	}
}

// routeOf returns the name of a peer's route. A neighbour has its own, because a link works
// whatever state the relays are in.
func (s *Sender) routeOf(ctx context.Context, peer string) string {
	if s.config.Outbox == nil || s.config.Outbox.Linked(ctx, peer) {
		return peer
	}
	name, _ := s.config.Outbox.Route(ctx, peer) // the job reports a failure
	return cmp.Or(name, peer)
}

// Load returns the number of a peer's waiting jobs and running rounds, without its files.
func (s *Sender) Load(peer string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.queues[queueKey{peer: peer}]; q != nil {
		return len(q.jobs) + q.running
	}
	return 0
}

// withdraw ends the jobs whose context is done. It cancels a round that has no other jobs,
// and those are reported when the round has ended.
func (s *Sender) withdraw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.queues {
		q.jobs = s.skip(q.jobs, context.Canceled, (*job).wanted)
	}
	for r := range s.rounds {
		if !slices.ContainsFunc(r.jobs, (*job).wanted) {
			r.cancel()
		} else {
			s.skip(slices.Clone(r.jobs), context.Canceled, (*job).wanted)
		}
	}
	s.dispatch()
}

// skip ends jobs with err, and returns those that keep exempts. keep may be nil. The caller
// holds mu.
func (s *Sender) skip(jobs []*job, err error, keep func(*job) bool) []*job {
	return slices.DeleteFunc(jobs, func(j *job) bool {
		if keep != nil && keep(j) {
			return false
		}
		s.end(j, Result{Done: true, Err: err})
		return true
	})
}

// end reports a job unless it is reported. The caller holds mu.
func (s *Sender) end(j *job, r Result) {
	c := j.call
	if c == nil {
		return
	}
	if errors.Is(r.Err, context.Canceled) { // only the call's context tells a timeout
		r.Err = cmp.Or(c.ctx.Err(), r.Err)
	}
	j.call = nil
	c.left--
	if c.left == 0 {
		c.stop()
		delete(s.calls, c)
	}
	j.report(r)
}
