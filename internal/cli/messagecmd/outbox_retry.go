package messagecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// retryAll retries all unfinished messages, and prints each when its attempt ends.
func retryAll(ctx context.Context, a *command.Invocation, s *app.Session) error {
	list, err := send.New(s).Unsettled(ctx)
	if err != nil {
		return err
	}
	if len(list) == 1 && resultKey(list[0]) == list[0].MessageID {
		return retry(ctx, a, s, list[0])
	}
	batch := &command.Batch{Invocation: a, Worst: apperr.ExitOK}
	left, err := retryConcurrently(ctx, s, list, func(r retryResult) error { return r.print(batch, r.MessageID) })
	if err != nil && errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.SetHint(apperr.ErrDeadline, "%s did not finish in time; the messages stay queued: ace outbox list", view.Count(left, "attempt"))
	}
	endErr := batch.End()
	return cmp.Or(err, endErr)
}

// retryIDs retries the messages with the typed IDs, and prints them in that order. After a
// timeout, it prints those whose attempts have ended.
func retryIDs(ctx context.Context, a *command.Invocation, s *app.Session, ids []string) error {
	if len(ids) == 1 {
		out, err := send.New(s).Outgoing(ctx, ids[0])
		if err != nil {
			return err
		}
		return retry(ctx, a, s, out)
	}
	var list []core.Outgoing
	results := make([]*retryResult, len(ids))
	positions := map[string][]int{} // by resultKey
	for i, id := range ids {
		out, err := send.New(s).Outgoing(ctx, id)
		if err != nil && ctx.Err() != nil {
			return err
		} else if err != nil {
			results[i] = &retryResult{err: err}
			continue
		}
		key := resultKey(out)
		if positions[key] = append(positions[key], i); len(positions[key]) == 1 {
			list = append(list, room.Messages(out)...)
		}
	}
	_, failure := retryConcurrently(ctx, s, list, func(r retryResult) error {
		for _, i := range positions[resultKey(r.Outgoing)] {
			results[i] = &r
		}
		return nil
	})
	batch := &command.Batch{Invocation: a, Worst: apperr.ExitOK}
	for i, r := range results {
		if r == nil {
			continue
		}
		if err := r.print(batch, ids[i]); err != nil {
			return err
		}
	}
	endErr := batch.End()
	return cmp.Or(failure, endErr)
}

// retryResult is a message or a whole post after its retry.
type retryResult struct {
	core.Outgoing
	err error
}

// print prints the result, or records it as the failure of a target.
func (r retryResult) print(batch *command.Batch, target string) error {
	if r.err != nil {
		return batch.Record(target, r.err)
	}
	return batch.Record(target, batch.Print(view.NewOutgoingResult(r.Outgoing)))
}

// retryConcurrently retries messages so that an unresponsive relay does not block other peers.
// It calls done, one call at a time, for each message and for each post whose listed copies
// have all been attempted. It returns how many calls are missing.
func retryConcurrently(ctx context.Context, s *app.Session, list []core.Outgoing, done func(retryResult) error) (left int, err error) {
	attempts, failures := map[string]int{}, map[string]error{} // by resultKey
	for _, out := range list {
		attempts[resultKey(out)]++
	}
	var mu sync.Mutex
	left = len(attempts)
	err = s.Endpoint().SideBySide(ctx, list, func(ctx context.Context, out core.Outgoing) error {
		key := resultKey(out)
		after, failed := retryWithParts(ctx, s, out)
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil && failed != nil {
			return ctx.Err()
		}
		if isCopy := key != out.MessageID; isCopy && failed != nil && out.State != core.StatePendingApproval {
			failed = fmt.Errorf("%s: %w", termtext.Line(cmp.Or(out.PeerName, view.ShortID(out.To))), failed)
		}
		failures[key] = cmp.Or(failures[key], failed)
		if attempts[key]--; attempts[key] > 0 {
			return nil
		}
		after, unread := send.New(s).Post(context.WithoutCancel(ctx), after)
		left--
		return done(retryResult{after, cmp.Or(failures[key], unread)})
	})
	return left, err
}
