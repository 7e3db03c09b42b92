// Package sched is a keyed work queue. Jobs with the same key start in the order they
// were submitted, and different keys run concurrently. The queue never retries,
// cancels or stores a job: each submitted job runs exactly once.
package sched

import (
	"sync"
	"time"
)

const (
	// StallTimeout is how long a key may make no progress before it frees its slot.
	StallTimeout = time.Second
	// shortStallTimeout applies while another key of the queue is stalled, so that
	// many unresponsive relays do not cost a second each.
	shortStallTimeout = StallTimeout / 8
)

// Config sets the limits of a [Queue].
type Config struct {
	// Slots is the number of keys that run at once. A key keeps its slot until it has
	// no jobs left. Other keys wait in the order of their first job.
	Slots int
	// Width is the number of one key's jobs in flight after a job has succeeded. At
	// first, and after a failure, it is one.
	Width int
	// Backlog is the number of jobs that may wait per key; 0 means no limit.
	Backlog int
	// Overflow, if not nil, is a semaphore for stalled keys. A stalled key that can
	// acquire it frees its slot and continues. Queues may share it.
	Overflow chan struct{}
}

// Queue runs jobs. It is safe for concurrent use. Its owner must call [Queue.Wait].
type Queue struct {
	config  Config
	workers sync.WaitGroup

	mu      sync.Mutex
	keys    map[string]*fifo
	waiting []*fifo // for a slot
	active  int     // keys that hold a slot
	stalled int     // keys that hold the overflow semaphore
}

// fifo is the jobs of one key.
type fifo struct {
	key     string
	jobs    []func() error
	running int
	width   int // 0 while it waits for a slot
	stall   *time.Timer
	stalled bool
}

// New returns an empty queue.
func New(c Config) *Queue { return &Queue{config: c, keys: map[string]*fifo{}} }

// Submit adds a job without blocking. It returns false if the key's backlog is full.
func (q *Queue) Submit(key string, job func() error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	f := q.keys[key]
	if f == nil {
		f = &fifo{key: key}
		q.keys[key] = f
		q.waiting = append(q.waiting, f)
	}
	if q.config.Backlog > 0 && len(f.jobs) >= q.config.Backlog {
		return false
	}
	f.jobs = append(f.jobs, job)
	q.start(f)
	q.fillSlots()
	return true
}

// Progress restarts the stall timeout of a running key.
func (q *Queue) Progress(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if f := q.keys[key]; f != nil && f.stall != nil && !f.stalled {
		f.stall.Reset(q.stallTimeout())
	}
}

// Wait returns when all submitted jobs have finished.
func (q *Queue) Wait() { q.workers.Wait() }

// fillSlots admits waiting keys. The caller holds mu.
func (q *Queue) fillSlots() {
	for len(q.waiting) > 0 && q.active < q.config.Slots {
		f := q.waiting[0]
		q.waiting = q.waiting[1:]
		q.active++
		f.width = 1
		if q.config.Overflow != nil {
			f.stall = time.AfterFunc(q.stallTimeout(), func() { q.freeSlot(f) })
		}
		q.start(f)
	}
}

func (q *Queue) stallTimeout() time.Duration {
	if q.stalled > 0 {
		return shortStallTimeout
	}
	return StallTimeout
}

// freeSlot moves a stalled key from its slot to the overflow, if there is room.
func (q *Queue) freeSlot(f *fifo) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if f.running == 0 || f.stalled {
		return
	}
	select {
	case q.config.Overflow <- struct{}{}:
		f.stalled = true
		q.active--
		q.stalled++
		q.fillSlots()
	default:
	}
}

// start starts as many workers for a key as its width allows. The caller holds mu.
func (q *Queue) start(f *fifo) {
	for job := f.next(); job != nil; job = f.next() {
		q.workers.Go(func() {
			for next := job; next != nil; {
				next = q.finish(f, next())
			}
		})
	}
}

// finish records the result of a job and returns its worker's next job, or nil.
func (q *Queue) finish(f *fifo, err error) (next func() error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f.running--
	if f.width = 1; err == nil {
		f.width = max(1, q.config.Width)
	}
	next = f.next()
	if q.start(f); f.running > 0 {
		return next
	}
	delete(q.keys, f.key)
	if f.stall != nil {
		f.stall.Stop()
	}
	if f.stalled {
		<-q.config.Overflow
		q.stalled--
	} else {
		q.active--
	}
	q.fillSlots()
	return nil
}

// next takes the first waiting job if the key's width allows another, or returns nil.
func (f *fifo) next() func() error {
	if len(f.jobs) == 0 || f.running >= f.width {
		return nil
	}
	job := f.jobs[0]
	f.jobs[0], f.jobs = nil, f.jobs[1:]
	f.running++
	return job
}
