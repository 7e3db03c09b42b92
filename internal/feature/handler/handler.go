// Package handler runs a program for each received message. The store is the
// queue: a message is marked as handled only after the program exits with 0 for
// it. An interrupted run is repeated, however this process stopped.
//
// Each sender's messages are handled in the order of arrival. A failing message
// delays later ones from that sender only.
//
// A [Webhook] can take the place of the program. Start with [Find] and [New].
package handler

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// MaxConcurrency is the maximum number of concurrent runs.
const MaxConcurrency = 64

// shutdownGrace is the longest time that a run may continue after cancellation.
const shutdownGrace = 10 * time.Second

// retryInterval is the pause after the store was busy.
const retryInterval = time.Second

// Config says what to run for which messages.
type Config struct {
	Endpoint *core.Endpoint
	// Changes signals commits to the store, by any process. It may be closed once the
	// context of Run is cancelled. If it is nil, only [Queue.Wake] finds new messages.
	Changes <-chan struct{}
	Command Command
	// Webhook, if not nil, takes the place of Command.
	Webhook *Webhook
	// Input returns the standard input of a run, or the body of a webhook's request.
	Input func(core.Message) []byte
	// Environ is the environment of a run, in addition to [Variables]. Variables that
	// lead to a passphrase are removed.
	Environ []string
	// FileDir is a private folder for the decrypted copies of files. [Queue.Run] first
	// empties it, because a killed process leaves its copies behind.
	FileDir string
	// Types are the message types to handle. Empty means all.
	Types []string
	// Agent, if not nil, limits the queue to the messages that this agent gets.
	Agent *agents.Agent
	// Concurrency is the number of concurrent runs, from 1 to MaxConcurrency.
	Concurrency int
	// Timeout is how long a run may take.
	Timeout time.Duration
	// Attempts is the number of failures after which a message is skipped and left
	// unhandled. 0 means no limit.
	Attempts int
	// MaxAge, if not 0, is the time after its writing at which a message is skipped.
	MaxAge time.Duration
	// OnSkipped, if not nil, is called concurrently for each message that is expired or too old.
	// The reason is [core.SkippedExpired] or [core.SkippedTooOld].
	OnSkipped func(m core.Message, reason string)
	// On is called after the result of a run is saved.
	On func(Result)
	// Line, if not nil, is called concurrently with each line of handler output.
	Line func(messageID, line string)
}

// Result is the outcome of a run.
type Result struct {
	Message core.Message
	Handled bool
	// Handling is the message's stored state. For a handled message, it is the state
	// before the last attempt finished.
	Handling core.Handling
	// Interrupted means that cancellation stopped the run. It is not a failure.
	Interrupted bool
	// Marked means that the handler or another process marked the message as handled
	// during the run, so it is not retried.
	Marked  bool
	Took    time.Duration
	Output  int64 // bytes of output
	Dropped int64 // bytes of output not passed to Line
}

// Queue runs the handler for unhandled messages.
type Queue struct {
	Config
	grace   time.Duration
	stray   time.Duration
	timer   func(time.Duration) *time.Timer // creates the timer for Timeout
	groups  groups
	wake    chan struct{}
	results chan ended

	// Only the goroutine of Run uses the fields below.
	at      core.HandlerQueue
	senders map[string]*sender
	ready   []*sender // senders whose next message is due
	later   []*sender // senders waiting for a retry
	running int
	busy    atomic.Int64 // a copy of running for other goroutines
	failed  error
	stale   bool   // the last poll failed
	agents  string // which agents ran at the last poll

	held atomic.Bool // no new run starts
}

// sender is a sender with unhandled messages.
type sender struct {
	from    string
	ids     []string // message IDs, oldest first
	running bool     // the first message is being handled
	due     time.Time
}

// ended reports a run that finished or did not start.
type ended struct {
	from      string
	result    Result
	hasResult bool  // result is set
	wait      int64 // seconds until the next attempt; 0 if there is none
	err       error // from the store
}

// New returns a queue. Call Run.
func New(c Config) *Queue {
	sealFiles()
	sealProcess()
	c.Environ = scrubbed(c.Environ)
	return &Queue{
		Config: c, grace: shutdownGrace, stray: strayGrace, timer: time.NewTimer, groups: groups{pids: map[int]bool{}},
		wake: make(chan struct{}, 1), results: make(chan ended), senders: map[string]*sender{},
	}
}

// Wake makes the queue check for new messages.
func (q *Queue) Wake() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Busy reports whether a handler is running.
func (q *Queue) Busy() bool { return q.busy.Load() > 0 }

// Hold pauses or resumes the start of new runs. Running handlers continue.
func (q *Queue) Hold(hold bool) {
	if q.held.Swap(hold) && !hold {
		q.Wake()
	}
}

// Kill interrupts all running handlers at once and prevents new ones.
func (q *Queue) Kill() {
	q.Hold(true)
	q.groups.kill()
}

// Run handles messages until ctx is cancelled. Running handlers then have ten
// seconds, or Timeout if that is shorter; the rest are stopped and repeated later.
// Run returns early with storage_failed if the store fails.
func (q *Queue) Run(ctx context.Context) error {
	os.RemoveAll(q.FileDir) // a copy that stays is removed at the next start
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for {
		if ctx.Err() == nil {
			err := q.poll(ctx)
			q.stale = err != nil
			q.fail(err, stop)
			q.start(ctx)
		}
		if ctx.Err() != nil && q.running == 0 {
			return q.failed
		}
		q.await(ctx, stop)
	}
}

// fail stops the loop if err is a permanent store error.
func (q *Queue) fail(err error, stop func()) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, fault.LockBusy) {
		return
	}
	if q.failed == nil {
		q.failed = err
	}
	stop()
}

// await waits for something to do.
func (q *Queue) await(ctx context.Context, stop func()) {
	over, changes, due := ctx.Done(), q.Changes, q.nextDue()
	// An idle queue keeps ctx.Done, because ctx may have been cancelled since Run checked it.
	if ctx.Err() != nil && q.running > 0 {
		over, changes, due = nil, nil, nil // only running handlers remain
	}
	select {
	case <-over:
	case <-changes:
	case <-due:
	case <-q.wake:
	case e := <-q.results:
		q.running--
		q.busy.Store(int64(q.running))
		q.fail(e.err, stop)
		if e.hasResult {
			q.On(e.result)
		}
		q.settle(e)
	}
}

// nextDue returns a channel that fires at the next retry, or nil if there is none.
func (q *Queue) nextDue() <-chan time.Time {
	switch {
	case q.stale:
		return time.After(retryInterval)
	case len(q.later) == 0:
		return nil
	}
	first := slices.MinFunc(q.later, func(a, b *sender) int { return a.due.Compare(b.due) })
	return time.After(time.Until(first.due))
}

// poll adds the messages that arrived since the last poll. It reloads all of them
// if one was marked as unhandled again.
func (q *Queue) poll(ctx context.Context) error {
	if running := q.Agent.Presence(); running != q.agents { // another agent's claims may have ended
		q.agents, q.at = running, core.HandlerQueue{}
		q.forget()
	}
	for {
		list, reset, err := q.Endpoint.Waiting(ctx, &q.at)
		if err != nil {
			return err
		}
		if reset {
			q.forget()
		}
		for _, w := range list {
			q.add(w)
		}
		if len(list) == 0 {
			return nil
		}
	}
}

// forget drops all waiting messages except those being handled.
func (q *Queue) forget() {
	q.ready, q.later = nil, nil
	for from, s := range q.senders {
		if !s.running {
			delete(q.senders, from)
			continue
		}
		s.ids = s.ids[:1]
	}
}

func (q *Queue) add(w core.Waiting) {
	if len(q.Types) > 0 && !slices.Contains(q.Types, w.Type) {
		return
	}
	s := q.senders[w.From]
	switch {
	case s == nil:
		s = &sender{from: w.From}
		q.senders[w.From] = s
		q.ready = append(q.ready, s)
	case s.running && s.ids[0] == w.MessageID:
		return
	}
	s.ids = append(s.ids, w.MessageID)
}

// start fills the free slots, beginning with the sender that has waited longest.
func (q *Queue) start(ctx context.Context) {
	q.later = slices.DeleteFunc(q.later, func(s *sender) bool {
		due := time.Until(s.due) <= 0
		if due {
			q.ready = append(q.ready, s)
		}
		return due
	})
	for q.running < q.Concurrency && len(q.ready) > 0 && ctx.Err() == nil && !q.held.Load() {
		s := q.ready[0]
		q.ready = q.ready[1:]
		s.running = true
		q.running++
		q.busy.Store(int64(q.running))
		go func(id string) { q.results <- q.handle(ctx, s.from, id) }(s.ids[0])
	}
}

// settle requeues a sender after a run.
func (q *Queue) settle(e ended) {
	s := q.senders[e.from]
	s.running = false
	switch {
	case e.wait > 0:
		s.due = time.Now().Add(time.Duration(e.wait) * time.Second)
		q.later = append(q.later, s)
		return
	case len(s.ids) == 1:
		delete(q.senders, e.from)
		return
	}
	s.ids = s.ids[1:]
	q.ready = append(q.ready, s)
}
