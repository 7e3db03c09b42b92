package handler

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/notify"
)

// maxSaveAttempts limits the attempts, one second apart, to save a result while
// another process locks the store. After that, the message is handled again.
const maxSaveAttempts = 60

// take reports whether the handler gets a message. One without an agent name gets a post itself,
// and not the notices of it.
func (q *Queue) take(ctx context.Context, m agents.Mail) (bool, error) {
	if q.Agent != nil || m.Peer != q.Endpoint.ACEID() {
		return q.Agent.Take(ctx, m)
	}
	var isNotice bool
	err := q.Endpoint.Store().View(ctx, func(tx *store.Tx) (err error) {
		isNotice, err = agents.IsNotice(tx.ForFeature(), m)
		return err
	})
	return err == nil && !isNotice, err
}

// handle runs the handler for a message, if an attempt is due.
func (q *Queue) handle(ctx context.Context, from, id string) ended {
	e := ended{from: from}
	if own, err := q.take(ctx, agents.Mail{Peer: from, MessageID: id}); !own {
		if e.err = err; err != nil {
			e.wait = 1
		}
		return e
	}
	m, h, wait, ok, err := q.Endpoint.BeginHandlingWithin(ctx, from, id, int64(q.MaxAge/time.Second))
	if err != nil {
		e.err, e.wait = err, 1
		return e
	}
	if h.IsSkipped() {
		e.err = q.reportSkipped(context.WithoutCancel(ctx), m, h.LastError)
		return e
	}
	if !ok {
		e.wait = wait
		return e
	}
	e.hasResult = true
	e.result = q.attempt(ctx, m, h)
	// Save the result even during shutdown.
	h, err = q.save(context.WithoutCancel(ctx), &e.result)
	if err != nil {
		e.err, e.hasResult, e.wait = err, false, 1
		return e
	}
	if !e.result.Handled && !h.GivenUp {
		e.wait = 1 // the shortest delay; BeginHandling then reports the remainder
	}
	return e
}

// reportSkipped tells the owner and the caller that a message was kept from the handler. The line
// is the same for all messages, so that a backlog causes one notice.
func (q *Queue) reportSkipped(ctx context.Context, m core.Message, reason string) error {
	line := "Your handler did not get mail that is older than --max-age."
	if reason == core.SkippedExpired {
		line = "Mail has expired before your handler could finish with it."
	}
	err := q.Endpoint.Store().Update(ctx, func(tx *store.Tx) error {
		return notify.Owner(tx, line+" See ace inbox list --unhandled.", q.Endpoint.DeadlineClock())
	})

	if q.OnSkipped != nil {
		q.OnSkipped(m, reason)
	}
	return err
}

func (q *Queue) attempt(ctx context.Context, m core.Message, h core.Handling) Result {
	if q.Webhook != nil {
		return q.attemptWebhook(ctx, m, h)
	}
	out := &output{}
	if q.Line != nil {
		out.line = func(line string) { q.Line(m.MessageID, line) }
	}
	began := time.Now()
	env, removeFile, err := q.withFile(ctx, m, environment(q.Environ, q.Endpoint.ACEID(), m, h.Attempts))
	if err != nil {
		h.LastExit, h.LastError = startFailed(err), "cannot provide the file: "+reasonOf(err)
		return Result{Message: m, Handling: h, Interrupted: ctx.Err() != nil, Took: time.Since(began)}
	}
	defer removeFile()
	r := &run{
		cmd: q.Command.prepare(env, q.Input(m), out),
		out: out, timeout: q.Timeout, grace: min(q.Timeout, q.grace), stray: q.stray, timer: q.timer, groups: &q.groups,
	}
	o := r.do(ctx)
	h.LastExit, h.LastError = o.exit, o.reason
	return Result{
		Message: m, Handling: h, Handled: o.reason == "" && !o.interrupted, Interrupted: o.interrupted,
		Took: time.Since(began), Output: o.output, Dropped: o.dropped,
	}
}

// save records the result of a run and returns the message's stored state.
func (q *Queue) save(ctx context.Context, r *Result) (h core.Handling, err error) {
	m := r.Message
	for range maxSaveAttempts {
		switch {
		case r.Handled:
			err = q.Endpoint.MarkHandled(ctx, m.From, m.MessageID)
			if errors.Is(err, fault.InvalidArgument) {
				err = nil // already marked as handled and then removed
			}
		case r.Interrupted:
			h, err = q.Endpoint.InterruptHandling(ctx, m.From, m.MessageID)
		default:
			h, err = q.Endpoint.FailHandling(ctx, m.From, m.MessageID,
				core.HandlerFailure{Exit: r.Handling.LastExit, Reason: r.Handling.LastError, Attempts: q.Attempts})
		}
		if !errors.Is(err, fault.LockBusy) {
			break
		}
		time.Sleep(time.Second)
	}
	switch {
	case h.MessageID != "":
		r.Handling = h
	case err == nil && !r.Handled:
		r.Marked = true
	}
	return h, err
}
