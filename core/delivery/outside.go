package delivery

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

const (
	// defaultPatience is how long who receives waits for an errand before it goes on
	// with what is behind, half as long for the next one that takes longer, and so on.
	// For relays that took longer the last time it is an eighth.
	defaultPatience = time.Second
	// lastPatience is how long errands have to end once the reading has: who shows one
	// message and ends has its receipt sent.
	lastPatience = 2 * time.Second
	// maxUnderWay bounds the errands that go on at a time, a line counting as one.
	maxUnderWay = 64
	// failPause is how long no errand is run like one that failed for now: many in a
	// row would fail for the same reason.
	failPause = 5 * time.Second
	// maxSlow bounds the relays that are remembered as taking long, and the failures.
	maxSlow = 4096
)

// errUnderWay says that an errand takes longer and goes on by itself.
var errUnderWay = fault.New(fault.RelayUnavailable, "the relay has not answered yet")

// errand is something that who receives wants of somebody else's relays: a lookup of
// the sender (06#receive-pipeline step 3), the receipt (step 11, 06#receipts) or the
// reply to a contact request (05#flow).
type errand struct {
	key   string // what it is and for which peer: one at a time, but for a line
	where string // the relays, or the peer where they are not known
	run   func(context.Context) error
	late  func(context.Context, error) // told of the end of one that was left, may be nil
	debt  *debt                        // nil for what is no receipt

	done    chan struct{}
	err     error // valid once it is over
	left    bool  // guarded by outside.mu, as what follows
	over    bool
	lagging bool      // its peer was when it began
	settles mark      // the entry of a receipt that was left
	since   time.Time // in line
}

// outside runs the errands of one reading of the inbox, so that none of them holds up
// what others have sent: one that takes long goes on by itself, and of many that fail
// for now one is run. It is safe for concurrent use.
type outside struct {
	ctx      context.Context // nil: each errand is waited for, however long it takes
	cancel   context.CancelFunc
	running  sync.WaitGroup
	patience time.Duration // for the first errand
	clock    func() int64

	unpinned map[string]int64 // of who reads alone: by sender, the lowest seq that waits at step 3

	mu        sync.Mutex
	wait      time.Duration        // for the next errand
	lags      map[string]lag       // by key
	failed    map[string]failure   // by key, for a while
	underWay  map[string]int       // by key
	slow      map[string]bool      // where one took long the last time
	lines     map[string][]*errand // by key, behind the one under way
	owed      map[mark]bool        // entries whose receipts were left or are in line
	settled   map[mark]bool        // and have left since
	succeeded bool                 // one that was left
}

// failure is that of an errand, and when it is to be run again.
type failure struct {
	why   error
	until time.Time
}

func newOutside() *outside {
	return &outside{failed: map[string]failure{}, unpinned: map[string]int64{}}
}

// startOutside is newOutside that leaves what takes long. The errands outlast ctx, until
// they are stopped. Who starts it stops it.
func startOutside(ctx context.Context, patience time.Duration, clock func() int64) *outside {
	o := newOutside()
	o.patience, o.wait, o.clock = patience, patience, clock
	o.underWay, o.slow, o.lags = map[string]int{}, map[string]bool{}, map[string]lag{}
	o.lines, o.owed, o.settled = map[string][]*errand{}, map[mark]bool{}, map[mark]bool{}
	o.ctx, o.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return o
}

// stop ends what is under way after a moment, and returns when it has ended.
func (o *outside) stop() {
	if o.ctx == nil {
		return
	}
	defer o.cancel()
	defer time.AfterFunc(lastPatience, o.cancel).Stop()
	o.running.Wait()
}

// restart has errands run again that failed, and as much patience as at first: the
// inbox is read from its start.
func (o *outside) restart() {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.failed)
	clear(o.unpinned)
	o.wait = o.patience
}

// do runs an errand and returns its error, or that of one like it which failed, or
// errUnderWay: when it takes long, another like it is under way or there are too many.
// A receipt behind another one waits in line.
func (o *outside) do(ctx context.Context, e *errand) error {
	wait, err := o.begin(e)
	switch {
	case err != nil:
		return err
	case o.ctx == nil:
		e.err = e.run(ctx)
		o.end(ctx, e, false)
		return e.err
	}
	defer o.waited(e, time.Now())
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-e.done:
		return e.err
	case <-timer.C:
	case <-ctx.Done():
	}
	switch over := o.leave(e); {
	case over:
		return e.err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return errUnderWay
}

// refusal is do for an errand that would not run now, and nil for one that would.
func (o *outside) refusal(e *errand) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.refuses(e)
}

// refuses is refusal with mu held.
func (o *outside) refuses(e *errand) error {
	if f := o.failed[e.key]; time.Now().Before(f.until) {
		return f.why
	}
	if o.underWay[e.key] > 0 {
		o.lineUp(e)
		return errUnderWay
	}
	if len(o.underWay) >= maxUnderWay {
		return errUnderWay
	}
	return nil
}

func (o *outside) begin(e *errand) (wait time.Duration, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.refuses(e); err != nil || o.ctx == nil {
		return 0, err
	}
	o.start(e)
	if e.lagging = o.lagging(e); e.lagging || o.slow[e.where] {
		return o.wait / 8, nil
	}
	return o.wait, nil
}

// start runs an errand by itself. mu is held.
func (o *outside) start(e *errand) {
	o.underWay[e.key]++
	e.done = make(chan struct{})
	o.running.Add(1)
	go o.run(e)
}

func (o *outside) run(e *errand) {
	defer o.running.Done()
	began := time.Now()
	e.err = e.run(o.ctx)
	left := o.end(o.ctx, e, time.Since(began) >= o.patience)
	if close(e.done); left && e.late != nil && o.ctx.Err() == nil {
		e.late(o.ctx, e.err)
	}
}

func (o *outside) end(ctx context.Context, e *errand, slow bool) (left bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if isTransient(e.err) && ctx.Err() == nil {
		if len(o.failed) >= maxSlow {
			clear(o.failed)
		}
		pause := failPause
		if IsRateLimit(e.err) {
			pause = rateLimitPause
		}
		o.failed[e.key] = failure{e.err, time.Now().Add(pause)}
	}
	e.over = true
	if o.underWay[e.key] > 1 {
		o.underWay[e.key]--
	} else {
		delete(o.underWay, e.key)
	}
	o.moveLine(e)
	if !slow {
		delete(o.slow, e.where)
	}
	o.succeeded = o.succeeded || e.left && e.err == nil
	return e.left
}

// leave has an errand go on by itself, unless it is over.
func (o *outside) leave(e *errand) (over bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.over {
		return true
	}
	if e.left = true; e.debt != nil {
		o.owe(e, e.debt.entry)
	}
	if e.lagging {
		return false // which says nothing of others
	}
	o.wait /= 2
	if len(o.slow) >= maxSlow {
		clear(o.slow)
	}
	o.slow[e.where] = true
	return false
}

func newErrand(what, peer string, relays []string, run func(context.Context) error) *errand {
	where := strings.Join(relays, " ")
	if where == "" {
		where = peer
	}
	return &errand{key: what + " " + peer, where: where, run: run}
}

// finish waits until no errand is under way, or for the end of ctx, which ends them,
// and reports whether one that was left has come to a good end.
func (o *outside) finish(ctx context.Context) bool {
	ended := make(chan struct{})
	go func() {
		o.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		o.cancel()
		<-ended
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	succeeded := o.succeeded
	o.succeeded = false
	return succeeded
}
