package delivery

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
)

const (
	// defaultWaitLimit is how long a reader waits for other peers' relays per page.
	// Once that is used up, it waits an eighth as long for each job.
	defaultWaitLimit = time.Second
	// shutdownGrace is how long Stop waits for running jobs, so that a command that
	// exits after one message still sends its receipt.
	shutdownGrace = 2 * time.Second
	// failPause is how long jobs fail without running after a transient failure of the
	// same kind for the same peer.
	failPause = 5 * time.Second
	// maxQueueWait limits how long a job stays queued, and therefore how long a peer
	// with a slow relay can delay the acknowledgement.
	maxQueueWait = 90 * time.Second

	maxConcurrentJobs     = 64
	maxConcurrentReceipts = 8 // per peer
	maxQueuedReceipts     = maxWindow / 2
)

var (
	errPending = fault.New(fault.RelayUnavailable, "the relay has not answered yet")
	errBacklog = fault.New(fault.RelayUnavailable, "too many requests are waiting for the relay")
)

// job is a request that receiving makes to another peer's relays: a lookup
// (06#receive-pipeline step 3), a receipt (step 11) or a contact reply (05#flow).
type job struct {
	key       string // kind and peer
	submitted time.Time
	receipt   *outgoingReceipt // what a receipt's job sends; nil once the job is finished
	done      chan struct{}
	err       error // valid once done is closed
	late      bool  // the reader has stopped waiting; guarded by dispatcher.mu
}

func newJob(key string, receipt *outgoingReceipt) *job {
	return &job{key: key, submitted: time.Now(), receipt: receipt, done: make(chan struct{})}
}

func (j *job) finished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// jobGroup is a list of jobs that may share requests.
type jobGroup struct {
	queue    string
	capacity func() int                    // how many jobs one request can carry
	run      func(context.Context, []*job) // must complete at least one of the jobs
	waiting  []*job                        // not yet taken by a turn; guarded by dispatcher.mu
}

// dispatcher runs the jobs of one Reading. Only the reader's goroutine calls it.
type dispatcher struct {
	sender    *sender.Sender
	running   sync.WaitGroup
	ctx       context.Context // nil: the reader waits for each job
	cancel    context.CancelFunc
	clock     func() int64
	waitLimit time.Duration

	budget   time.Duration    // what is left of waitLimit for the current page
	overdue  map[string]*job  // by key, the last job that the reader stopped waiting for
	unpinned map[string]int64 // by sender, the lowest seq that waits at step 3

	mu        sync.Mutex
	paused    map[string]pause     // by key
	fullUntil map[string]time.Time // by peer; see isFull
	repinned  map[string]bool      // senders for whom a lookup has found a new signing key
	succeeded bool                 // a late job has succeeded
}

// pause is the failure that a key's jobs return until a given time.
type pause struct {
	err   error
	until time.Time
}

// newDispatcher returns a dispatcher that finishes each job before submit returns.
func (n *Node) newDispatcher() *dispatcher {
	config := sender.Config{
		Clock: func() int64 { return time.Now().Unix() },
		Slots: maxConcurrentJobs,
		Width: maxConcurrentReceipts,
	}
	if n.sequential {
		config.Width = 1
	}

	return &dispatcher{
		// The reader has its own sender, so that a backlog of messages cannot delay receiving.
		sender:    sender.New(config),
		cancel:    func() {},
		overdue:   map[string]*job{},
		unpinned:  map[string]int64{},
		paused:    map[string]pause{},
		fullUntil: map[string]time.Time{},
		repinned:  map[string]bool{},
	}
}

// startDispatcher returns a dispatcher whose jobs run in the background. They outlast
// ctx, so the caller must call stop.
func (n *Node) startDispatcher(ctx context.Context, clock func() int64) *dispatcher {
	d := n.newDispatcher()
	d.ctx, d.cancel = context.WithCancel(context.WithoutCancel(ctx))
	d.waitLimit = n.waitLimit
	d.clock = clock
	return d
}

// submit queues a job behind the others with its key.
func (d *dispatcher) submit(ctx context.Context, key string, run func(context.Context) error) *job {
	j := newJob(key, nil)
	d.submitAll(ctx, &jobGroup{
		queue:    key,
		capacity: func() int { return 1 },
		run:      func(ctx context.Context, _ []*job) { d.complete(ctx, j, run(ctx)) },
		waiting:  []*job{j},
	})
	return j
}

// submitAll queues one turn for each job of a group. A turn takes as many jobs as a request
// can carry, so later turns may find none left.
func (d *dispatcher) submitAll(ctx context.Context, group *jobGroup) {
	for range len(group.waiting) {
		turn := d.newTurn(group)
		d.running.Add(1)

		switch {
		case d.ctx == nil:
			_ = d.sender.Do(ctx, turn) // the errors are in the jobs
		case d.sender.Load(group.queue) >= maxQueuedReceipts:
			turn.Report(sender.Result{Err: errBacklog})
		default:
			d.sender.Start(d.ctx, turn)
		}
	}
}

// newTurn returns one turn of a group in the sender's queue. A turn that never runs fails one
// waiting job, so every job is finished once all turns have ended.
func (d *dispatcher) newTurn(group *jobGroup) sender.Job {
	ran := false // guarded by mu

	run := func(ctx context.Context) (more bool, err error) {
		capacity := max(1, group.capacity())

		d.mu.Lock()
		taken := group.waiting[:min(capacity, len(group.waiting))]
		group.waiting = group.waiting[len(taken):]
		ran = true
		d.mu.Unlock()

		due := d.runnable(ctx, taken)
		for len(due) > 0 {
			group.run(ctx, due)
			due = d.runnable(ctx, due)
		}

		for _, j := range taken {
			if j.err != nil {
				return false, j.err
			}
		}
		return false, nil
	}

	report := func(result sender.Result) {
		defer d.running.Done()
		d.mu.Lock()
		defer d.mu.Unlock()

		if !ran && len(group.waiting) > 0 {
			d.finish(group.waiting[0], result.Err)
			group.waiting = group.waiting[1:]
		}
	}
	return sender.Job{Peer: group.queue, Run: run, Report: report}
}

// runnable returns the unfinished jobs that may run, and finishes the others.
func (d *dispatcher) runnable(ctx context.Context, jobs []*job) (due []*job) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, j := range jobs {
		if j.finished() {
			continue
		}

		paused := d.paused[j.key]
		switch {
		case ctx.Err() != nil:
			d.finish(j, ctx.Err())
		case time.Now().Before(paused.until):
			d.finish(j, paused.err)
		case time.Since(j.submitted) >= maxQueueWait:
			d.finish(j, errBacklog)
		default:
			due = append(due, j)
		}
	}
	return due
}

// complete finishes a job that has run. A transient failure pauses its key.
func (d *dispatcher) complete(ctx context.Context, j *job, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch {
	case IsRateLimit(err):
		d.paused[j.key] = pause{err: err, until: time.Now().Add(rateLimitPause)}
	case isTransient(err) && ctx.Err() == nil:
		d.paused[j.key] = pause{err: err, until: time.Now().Add(failPause)}
	}
	d.finish(j, err)
}

// finish sets the result of a job. The caller holds mu.
func (d *dispatcher) finish(j *job, err error) {
	if j.late && err == nil {
		d.succeeded = true
	}

	j.err = err
	j.receipt = nil
	close(j.done)
}

// await returns a job's result, or errPending if the job continues in the background.
// It does not wait behind an overdue job.
func (d *dispatcher) await(ctx context.Context, j *job) error {
	if !j.finished() && !d.isOverdue(j.key) {
		d.waitWithinBudget(ctx, j)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if j.finished() {
		return j.err
	}

	j.late = true
	d.overdue[j.key] = j
	return errPending
}

// waitWithinBudget waits for a job, and charges the time to the page's budget. Even without
// a budget, a job gets an eighth of the wait limit, counted from its submission.
func (d *dispatcher) waitWithinBudget(ctx context.Context, j *job) {
	began := time.Now()
	minimum := d.waitLimit/8 - began.Sub(j.submitted)
	timer := time.NewTimer(max(d.budget, minimum))
	defer timer.Stop()

	select {
	case <-j.done:
	case <-timer.C:
	case <-ctx.Done():
	}
	d.budget -= time.Since(began)
}

// call submits a job and awaits it. Behind an overdue job it submits nothing, and
// returns nil and errPending.
func (d *dispatcher) call(ctx context.Context, key string, run func(context.Context) error) (*job, error) {
	if d.isOverdue(key) {
		return nil, errPending
	}
	j := d.submit(ctx, key, run)
	return j, d.await(ctx, j)
}

// isOverdue reports whether the reader has stopped waiting for an unfinished job with this key.
func (d *dispatcher) isOverdue(key string) bool {
	j := d.overdue[key]
	return j != nil && !j.finished()
}

// noteRepinned is called by a lookup job that has found a sender's new signing key.
func (d *dispatcher) noteRepinned(sender string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.repinned[sender] = true
}

// sweep forgets finished jobs and ended pauses. It returns the senders that were
// repinned since the last call.
func (d *dispatcher) sweep() (repinned map[string]bool) {
	maps.DeleteFunc(d.overdue, func(_ string, j *job) bool { return j.finished() })

	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.paused, func(_ string, p pause) bool { return !time.Now().Before(p.until) })
	maps.DeleteFunc(d.fullUntil, func(_ string, until time.Time) bool { return !time.Now().Before(until) })

	repinned = d.repinned
	d.repinned = map[string]bool{}
	return repinned
}

// resume ends all pauses.
func (d *dispatcher) resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.paused)
	clear(d.fullUntil)
}

// drain waits for all jobs, and cancels them when ctx is done. It reports whether a
// late job has succeeded since the last call.
func (d *dispatcher) drain(ctx context.Context) (succeeded bool) {
	stopWatching := context.AfterFunc(ctx, d.cancel)
	defer stopWatching()
	d.running.Wait()

	d.mu.Lock()
	defer d.mu.Unlock()
	succeeded = d.succeeded
	d.succeeded = false
	return succeeded
}

// stop waits for all jobs, and cancels them after shutdownGrace. Later jobs fail.
func (d *dispatcher) stop() {
	timeout := time.AfterFunc(shutdownGrace, d.cancel)
	d.running.Wait()

	timeout.Stop()
	d.cancel()
}
