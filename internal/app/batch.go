package app

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/keystore"
)

const (
	// batchGroup limits the lines that share one commit.
	batchGroup = 256
	// batchWindow limits the lines that are queued but not yet reported. When it is
	// full, SendBatch stops reading.
	batchWindow = 4 * batchGroup
	// batchRetryInterval is how often a running batch checks for due upkeep and retries.
	batchRetryInterval = 15 * time.Second
)

// BatchLine is one message of [Session.SendBatch]. The recipient and the thread of
// Request are as the user typed them.
type BatchLine struct {
	Number  int
	Request SendRequest
	Err     error // if not nil, the line is only reported
}

// BatchResult is the outcome of a [BatchLine].
type BatchResult struct {
	Number int
	// Outgoing is zero if nothing was queued. It has no body.
	Outgoing core.Outgoing
	Err      error
}

// Batch describes a stream of messages.
type Batch struct {
	// Next waits for one line and returns it with those that are ready, up to most.
	// It returns io.EOF at the end, and must return when ctx is cancelled.
	Next func(ctx context.Context, most int) ([]BatchLine, error)
	// Report is called once per line, in input order. An error stops the batch.
	Report func(BatchResult) error
	// Wait is the state that each message must reach before it is reported, or "".
	Wait string
	// QueueOnly skips all attempts.
	QueueOnly bool
}

// SendBatch is [Session.Send] for a stream of messages, which may be endless. A failed
// line does not stop it. The timeout applies to each network operation and each wait.
//
// Three stages run concurrently: one queues the lines in groups, the endpoint attempts
// them, and one waits for each result and reports it. Every queued line is reported,
// even after ctx is cancelled. SendBatch returns the number of the last line that it
// took, and an error if it stopped before the end of the input.
func (s *Session) SendBatch(ctx context.Context, b Batch) (last int, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	r := &batchRun{Batch: b, session: s, window: make(chan *batchEntry, batchWindow), handles: map[string]string{}}
	var background sync.WaitGroup
	defer func() { stop(nil); background.Wait(); r.attempts.Wait() }()
	background.Go(func() { r.followConfig(ctx) })
	if !b.QueueOnly {
		defer s.UpkeepAroundSend(ctx)()
		background.Go(func() { r.retryDue(ctx) })
		defer s.checkKeys(ctx)()
	}
	var inputErr error
	background.Go(func() {
		defer close(r.window)
		last, inputErr = r.queueLines(ctx)
	})
	r.reportLines(ctx, stop)
	return last, cmp.Or(context.Cause(ctx), inputErr)
}

// batchRun is one call of [Session.SendBatch].
type batchRun struct {
	Batch
	session  *Session
	window   chan *batchEntry
	attempts sync.WaitGroup
	handles  map[string]string // ACE IDs by handle; a binding is permanent (04#card-record)
	failing  sync.Map          // peers whose latest attempt has failed
}

// batchEntry is a line on its way from the commit to the report.
type batchEntry struct {
	BatchResult
	attempted chan struct{} // closed after the first attempt, or at once if none is due
	// waitCtx expires at the timeout, which starts after the first attempt.
	waitCtx context.Context
	cancel  context.CancelFunc
}

func (r *batchRun) queueLines(ctx context.Context) (last int, err error) {
	for {
		lines, err := r.Next(ctx, batchGroup)
		if errors.Is(err, io.EOF) {
			return last, nil
		}
		if err == nil && errors.Is(r.session.Keys().CheckCurrent(), keystore.ErrReplaced) {
			err = (&runner{session: r.session}).reloadKeys(ctx)
		}
		if err != nil {
			return last, err
		}
		entries := r.queueGroup(ctx, lines)
		for ctx.Err() != nil && len(entries) > 0 && entries[len(entries)-1].Outgoing.MessageID == "" {
			entries = entries[:len(entries)-1] // cancelled before the commit, like unread input
		}
		r.attempt(ctx, entries)
		for _, e := range entries {
			r.window <- e // reportLines drains the window, even after cancellation
			last = e.Number
		}
	}
}

// queueGroup queues the valid lines of a group. Each peer's lines have their own commit
// and timeout, so that a failed lookup affects no other peer.
func (r *batchRun) queueGroup(ctx context.Context, lines []BatchLine) []*batchEntry {
	s := r.session
	defer s.hold()()
	var entries []*batchEntry
	var peers []string
	valid, requests := map[string][]*batchEntry{}, map[string][]SendRequest{}
	resolved := map[destination]resolution{}
	for _, line := range lines {
		e := &batchEntry{BatchResult: BatchResult{Number: line.Number, Err: line.Err}, attempted: make(chan struct{})}
		entries = append(entries, e)
		if e.Err != nil {
			continue
		}
		request := line.Request
		typed := destination{request.To, request.ThreadID}
		found, ok := resolved[typed]
		if !ok {
			found = r.resolve(ctx, typed)
			resolved[typed] = found
		}
		request.To, request.ThreadID = found.peer, found.thread
		if e.Err = found.err; e.Err != nil {
			continue
		}
		peer := found.peer
		if valid[peer] == nil {
			peers = append(peers, peer)
		}
		valid[peer], requests[peer] = append(valid[peer], e), append(requests[peer], request)
	}
	for _, peer := range peers {
		for i, q := range s.enqueueAll(ctx, requests[peer], s.app.Deadline) {
			q.Outgoing.Body = wire.Value{}
			valid[peer][i].Outgoing, valid[peer][i].Err = q.Outgoing, q.Err
		}
	}
	return entries
}

// attempt makes the first attempts of entries in the background, and passes each on to the
// reporting stage.
func (r *batchRun) attempt(ctx context.Context, entries []*batchEntry) {
	finish := func(e *batchEntry) {
		e.waitCtx, e.cancel = r.session.app.Deadline(ctx)
		close(e.attempted)
	}
	var queued []*batchEntry
	var list []core.Outgoing
	for _, e := range entries {
		if r.QueueOnly || e.Err != nil {
			finish(e)
		} else {
			queued, list = append(queued, e), append(list, e.Outgoing)
		}
	}
	r.attempts.Go(func() {
		limited, cancel := r.session.app.Deadline(ctx)
		defer cancel()
		r.session.transmit(limited, list, (*core.Endpoint).SendFiles, func(i int, o core.Outgoing, cause string) {
			o.Body = wire.Value{}
			queued[i].Outgoing = o
			if r.startsFailing(o.To, cause != "") && ctx.Err() == nil {
				r.session.app.Warn("messages to %s are not relayed yet: %s; see ace why %[1]s", o.To, cause)
			}
			finish(queued[i])
		})
	})
}

// startsFailing records whether a peer's messages stay queued, and reports whether that is new.
func (r *batchRun) startsFailing(peer string, fails bool) bool {
	if !fails {
		r.failing.Delete(peer)
		return false
	}
	_, known := r.failing.Swap(peer, true)
	return !known
}

type destination struct{ peer, thread string }

type resolution struct {
	destination
	err error
}

func (r *batchRun) resolve(ctx context.Context, typed destination) (found resolution) {
	ctx, cancel := r.session.app.Deadline(ctx)
	defer cancel()
	if found.peer = r.handles[typed.peer]; found.peer == "" {
		if found.peer, found.err = r.session.ResolveOther(ctx, typed.peer); found.err != nil {
			return found
		}
		if strings.Contains(typed.peer, "@") {
			r.handles[typed.peer] = found.peer
		}
	}
	found.thread, found.err = r.session.ResolveThread(ctx, found.peer, typed.thread)
	return found
}

// reportLines reports the entries of the window until it is closed.
func (r *batchRun) reportLines(ctx context.Context, stop context.CancelCauseFunc) {
	w := r.session.newWaiter(ctx)
	defer w.close()
	var failed error
	for e := range r.window {
		<-e.attempted
		if e.Err == nil && r.Wait != "" {
			e.Outgoing, e.Err = w.waitFor(e.waitCtx, e.Outgoing, r.Wait)
			e.Outgoing.Body = wire.Value{}
		}
		e.cancel()
		switch {
		case e.Outgoing.MessageID != "":
		case errors.Is(e.Err, context.Canceled):
			e.Err = apperr.Hintf(context.Cause(ctx), "this line was not queued")
		case errors.Is(e.Err, context.DeadlineExceeded) && fault.CodeOf(e.Err) == "":
			e.Err = apperr.Hintf(apperr.ErrDeadline, "this line was not queued")
		}
		if failed != nil {
			continue
		}
		if failed = r.Report(e.BatchResult); failed != nil {
			stop(failed)
		}
	}
}

// followConfig applies changed policy rules, as a listener does.
func (r *batchRun) followConfig(ctx context.Context) {
	s := r.session
	follower := configFollower{app: s.app, stray: s.app.WarnOfStrayRules(s.app.Config(), nil)}
	for changes := s.files.Subscribe(ctx, settingsInterval, s.app.configFiles()...); awaitSettings(ctx, changes, follower.pending()); {
		release := s.hold()
		follower.poll(ctx, s)
		release()
	}
}

func (r *batchRun) retryDue(ctx context.Context) {
	s := r.session
	every(ctx, batchRetryInterval, func() {
		defer s.hold()()
		s.upkeepOrRetry(ctx)
	})
}

// every calls f after each interval until ctx is cancelled.
func every(ctx context.Context, interval time.Duration, f func()) {
	for pause(ctx, interval) {
		f()
	}
}

// pause waits for d. It returns false if ctx is cancelled first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
