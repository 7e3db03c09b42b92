package sender

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/progress"
)

const (
	// stallTimeout is how long a round may move no byte before it frees its slot. An eighth
	// of it applies while another round is stalled, so that many unresponsive relays do not
	// cost a second each.
	stallTimeout = time.Second
	// silentSeconds is how long a round must have waited in vain for its route to count as
	// unresponsive.
	silentSeconds = 10
	// maxSilentRoutes limits the unresponsive routes that are remembered.
	maxSilentRoutes = 4096
)

// round is jobs that are running.
type round struct {
	route  *route
	queues []*queue
	jobs   []*job
	shared bool // other peers of the route wait for it

	started time.Time
	cancel  context.CancelFunc
	stall   *time.Timer
	stalled bool
	ended   chan struct{}
}

// start starts a round with the next jobs of a queue. The caller holds mu.
func (s *Sender) start(q *queue) {
	r := &round{route: q.route, shared: q.shares(), started: time.Now(), ended: make(chan struct{})}
	r.jobs, r.queues = s.gather(q)
	for _, q := range r.queues {
		q.running = true
	}
	timeout := stallTimeout
	if s.load(r.route).stalled > 0 {
		timeout /= 8
	}
	r.stall = time.AfterFunc(timeout, func() { s.stall(r) })
	s.rounds[r] = true
	// The round may serve several calls, and ends with the last of them.
	var ctx context.Context
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(r.jobs[0].call.ctx))
	go func() {
		defer close(r.ended)
		defer r.cancel()
		began := s.clock()
		results := s.run(progress.Observe(ctx, func(d time.Duration) { s.moved(r, d) }), r.jobs, began)
		s.finish(r, results, ctx.Err() != nil, s.clock()-began)
	}()
}

func (s *Sender) run(ctx context.Context, jobs []*job, now int64) []delivery.Attempted {
	if run := jobs[0].Run; run != nil {
		more, err := run(ctx)
		return []delivery.Attempted{{Done: !more || err != nil, Err: err}}
	}
	if err := wire.CheckTime(now); err != nil {
		return slices.Repeat([]delivery.Attempted{failed(fault.Wrap(fault.InvalidArgument, err))}, len(jobs))
	}
	messages := make([]store.Due, len(jobs))
	for i, j := range jobs {
		messages[i] = store.Due{MessageID: j.MessageID, Peer: j.Peer}
	}
	return s.node.AttemptRound(ctx, messages, now)
}

func failed(err error) delivery.Attempted { return delivery.Attempted{Done: true, Err: err} }

// moved notes that a round's bytes have been crossing the line for d. Every call may be
// waiting behind them, so their timeouts stand still.
func (s *Sender) moved(r *round, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rounds[r] {
		r.stall.Reset(stallTimeout)
	}
	for c := range s.calls {
		progress.Report(c.ctx, d)
	}
}

// stall frees the slot of a round of messages. Files keep theirs, which limits the memory
// that their parts take.
func (s *Sender) stall(r *round) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rounds[r] && !r.queues[0].file && s.load(r.route).stalled < maxStalled {
		r.stalled = true
		s.dispatch()
	}
}

// finish reports the results of a round, which took some seconds, and starts the next.
func (s *Sender) finish(r *round, results []delivery.Attempted, cancelled bool, seconds int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.dispatch()
	r.stall.Stop()
	delete(s.rounds, r)
	for _, q := range r.queues {
		q.running, q.alone = false, false
	}
	var unanswered error
	for i, j := range r.jobs {
		result, q := results[i], s.queues[queueKey{j.Peer, j.File}]
		q.alone = q.alone || result.Alone
		if result.Done {
			q.jobs = slices.DeleteFunc(q.jobs, func(other *job) bool { return other == j })
			j.finish(result)
		}
		if result.Accepted {
			r.route.single = !s.node.Batches(r.route.name)
		}
		if isUnanswered(result.Err) {
			unanswered = result.Err
		}
	}
	for i, j := range r.jobs {
		// The peer's other messages would fail too.
		if err := results[i].Err; j.Run == nil && (delivery.IsRateLimit(err) || relayerr.Remote(err) == string(fault.StaleTimestamp)) {
			s.queues[queueKey{j.Peer, j.File}].skip(err, nil)
		}
	}
	if !r.queues[0].file && slices.ContainsFunc(results, func(a delivery.Attempted) bool { return a.Done && a.Err == nil }) {
		r.route.advanced(time.Since(r.started))
	}
	switch {
	case cancelled:
	case unanswered != nil && seconds >= silentSeconds:
		s.noteSilent(r, unanswered)
	default:
		delete(s.silent, r.route.name)
	}
}

// advanced postpones the timeouts of the calls that still have jobs on a route, by the time
// of a round that succeeded. The round may have reported no progress, because buffers or a
// proxy can take a whole request at once.
func (r *route) advanced(took time.Duration) {
	waiting := map[*call]bool{}
	for _, q := range r.queues {
		for _, j := range q.jobs {
			waiting[j.call] = true
		}
	}
	for c := range waiting {
		progress.Report(c.ctx, took)
	}
}

// noteSilent ends the waiting jobs of a route that has not responded. A message that follows
// its permit refresh still gets its attempt, which also offers it to the mesh.
func (s *Sender) noteSilent(r *round, err error) {
	if len(s.silent) >= maxSilentRoutes {
		clear(s.silent)
	}
	s.trips++
	s.silent[r.route.name] = s.trips
	var follower *job
	if q := r.queues[0]; r.jobs[0].Run != nil && len(q.jobs) > 0 && q.jobs[0].Run == nil {
		follower = q.jobs[0]
	}
	r.route.skip(err, follower)
}

// isUnanswered reports whether no relay responded, or only a proxy in front of it.
func isUnanswered(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Code == fault.RelayUnavailable && (f.Status == 0 || f.Status >= 500)
}
