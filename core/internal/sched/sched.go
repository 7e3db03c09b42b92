// Package sched is the work queue of receiving. Jobs with the same key start in the order they
// were submitted, and different keys run concurrently. The queue never retries,
// cancels or stores a job: each submitted job runs exactly once.
package sched

import "sync"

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
}

// Queue runs jobs. It is safe for concurrent use. Its owner must call [Queue.Wait].
type Queue struct {
	config  Config
	workers sync.WaitGroup

	mu      sync.Mutex
	keys    map[string]*fifo
	waiting []*fifo // for a slot
	active  int     // keys that hold a slot
}

// fifo is the jobs of one key.
type fifo struct {
	key     string
	jobs    []func() error
	running int
	width   int // 0 while it waits for a slot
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

// Wait returns when all submitted jobs have finished.
func (q *Queue) Wait() { q.workers.Wait() }

// fillSlots admits waiting keys. The caller holds mu.
func (q *Queue) fillSlots() {
	for len(q.waiting) > 0 && q.active < q.config.Slots {
		f := q.waiting[0]
		q.waiting = q.waiting[1:]
		q.active++
		f.width = 1
		q.start(f)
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
	f.width = 1
	if err == nil {
		f.width = max(1, q.config.Width)
	}
	next = f.next()
	q.start(f)
	if f.running > 0 {
		return next
	}
	delete(q.keys, f.key)
	q.active--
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
