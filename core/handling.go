package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// Handling records the attempts to process a received message with a handler,
// which is application code run once per message. See [Endpoint.BeginHandling].
type Handling struct {
	MessageID, From string
	Attempts        int    // attempts started, including a running one
	Failures        int    // attempts that failed
	Running         bool   // an attempt is running, or its process died
	StartedAt       int64  // start of the last attempt
	LastExit        int    // exit status of the last failure; 128+n for signal n
	LastError       string // locally written description of the last failure
	NextAttemptAt   int64  // when the next attempt is due, if none is running
	GivenUp         bool   // no more attempts will be made
}

// Handlings returns the attempt records of unhandled messages, in no particular
// order. A message that was never attempted has no record.
func (e *Endpoint) Handlings(ctx context.Context) (list []Handling, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		stored, err := tx.Handlings()
		for _, h := range stored {
			list = append(list, handlingOf(h))
		}
		return err
	})
	return list, err
}

func handlingOf(h store.Handling) Handling {
	return Handling{
		MessageID: h.MessageID, From: h.Peer, Attempts: h.Attempts, Failures: h.Failures, Running: h.Running, StartedAt: h.StartedAt,
		LastExit: h.LastExit, LastError: h.LastError, NextAttemptAt: h.NextAttemptAt, GivenUp: h.GivenUp,
	}
}

// Waiting identifies a message that is waiting for a handler.
type Waiting struct{ MessageID, From, Type string }

// HandlerQueue is a cursor for [Endpoint.Waiting]. The zero value is the start
// of the queue.
type HandlerQueue struct {
	seq   int64
	again int64
}

// waitingPage is the maximum number of messages that one Waiting call returns.
const waitingPage = 1000

// Waiting returns the next messages that are neither handled nor given up,
// oldest first, and advances the cursor past them. Call it until it returns
// none.
//
// If a handled or given-up message has been put back in the queue, Waiting
// starts from the beginning and sets restarted. It may then repeat earlier
// results.
func (e *Endpoint) Waiting(ctx context.Context, at *HandlerQueue) (list []Waiting, restarted bool, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		again, err := tx.UnhandledAgain()
		if err != nil {
			return err
		}
		restarted = at.seq != 0 && again != at.again
		if restarted {
			at.seq = 0
		}
		at.again = again
		stored, err := tx.Unhandled(at.seq, waitingPage)
		for _, u := range stored {
			list = append(list, Waiting{u.MessageID, u.Peer, u.Type})
			at.seq = u.Seq
		}
		return err
	})
	return list, restarted, err
}

// BeginHandling records the start of a handler attempt. Call it before running
// the handler, so that after a crash the next attempt can tell that it is a
// retry.
//
// If ok is true, run the handler and then call [Endpoint.MarkHandled],
// [Endpoint.FailHandling] or [Endpoint.InterruptHandling]. Otherwise, wait is
// the number of seconds until the attempt is due, or 0 if the message is
// unknown, handled or given up. A damaged message is given up immediately.
// So is an expired one; that call returns m, and [Handling.IsSkipped] is true for h.
//
// Codes: lock_busy, storage_failed.
func (e *Endpoint) BeginHandling(ctx context.Context, from, messageID string) (m Message, h Handling, wait int64, ok bool, err error) {
	return e.BeginHandlingWithin(ctx, from, messageID, 0)
}

// BeginHandlingWithin is like [Endpoint.BeginHandling], but also skips a message that was
// written more than maxAgeSeconds ago. 0 means no limit. The limit no longer applies to a
// message that it has skipped and that [Endpoint.UnmarkHandled] has put back.
func (e *Endpoint) BeginHandlingWithin(ctx context.Context, from, messageID string, maxAgeSeconds int64) (m Message, h Handling, wait int64, ok bool, err error) {
	now, err := e.now()
	if err != nil {
		return m, h, 0, false, err
	}
	err = e.store.Update(ctx, func(tx *store.Tx) error {
		stored, found, err := unhandled(tx, from, messageID)
		if err != nil || !found {
			return err
		}
		row, err := tx.Handling(from, messageID)
		if err != nil || row.GivenUp {
			return err
		}
		if stored.Damaged != nil {
			row.GivenUp, row.LastError = true, "its stored body cannot be decrypted"
			return giveUp(tx, row, fault.StorageFailed, now)
		}
		if wait = untilDue(row, now); wait > 0 {
			return nil
		}
		if awaited, err := tx.IsAwaited(from, messageID, now); awaited || err != nil {
			wait = 1 // the process that asked is about to mark it as handled
			return err
		}
		name, err := tx.Name(from)
		if err != nil {
			return err
		}
		if m, err = linkedMessageOf(tx, stored, name); err != nil {
			return err
		}

		reason, err := e.reasonToSkip(tx, m, maxAgeSeconds, now)
		if err != nil {
			return err
		}
		if reason != "" {
			row.Running = false
			row.GivenUp = true
			row.LastError = reason
			h = handlingOf(row)
			return giveUp(tx, row, fault.Code(reason), now)
		}

		row.Attempts++
		row.Running, row.StartedAt, row.NextAttemptAt = true, now, now
		h, ok = handlingOf(row), true
		return tx.SetHandling(row)
	})
	return m, h, wait, ok && err == nil, err
}

// untilDue returns the seconds until the next attempt. A wait above the maximum
// delay means that the clock was set back, so the attempt is due now.
func untilDue(row store.Handling, now int64) int64 {
	wait := row.NextAttemptAt - now
	if wait < 0 || wait > maxHandlerDelay {
		return 0
	}
	return wait
}

// unhandled returns the given message if it exists and is not handled.
func unhandled(tx *store.Tx, from, messageID string) (m store.Message, found bool, err error) {
	list, err := tx.MessagesWithPrefix(messageID, from, 1)
	if err != nil || len(list) == 0 || list[0].Handled {
		return m, false, err
	}
	return list[0], true, nil
}

// HandlerFailure describes a failed handler attempt.
type HandlerFailure struct {
	Exit     int    // exit status; 128+n for signal n
	Reason   string // description written by the caller, not by the peer or handler
	Attempts int    // give up after this many failures; 0 means never
}

// FailHandling records a failed attempt and schedules the next one. The delay
// starts at one second and doubles with each failure, up to five minutes.
func (e *Endpoint) FailHandling(ctx context.Context, from, messageID string, f HandlerFailure) (Handling, error) {
	return e.endHandling(ctx, from, messageID, func(row *store.Handling, now int64) {
		row.Failures++
		row.LastExit, row.LastError = f.Exit, f.Reason
		row.NextAttemptAt = now + handlerDelay(row.Failures)
		row.GivenUp = f.Attempts > 0 && row.Failures >= f.Attempts
	})
}

// InterruptHandling records that an attempt was interrupted, for example by
// shutdown. That does not count as a failure, and the next attempt is due
// immediately.
func (e *Endpoint) InterruptHandling(ctx context.Context, from, messageID string) (Handling, error) {
	return e.endHandling(ctx, from, messageID, func(*store.Handling, int64) {})
}

// endHandling updates the record of a finished attempt, unless the message was
// marked as handled in the meantime.
func (e *Endpoint) endHandling(ctx context.Context, from, messageID string, change func(*store.Handling, int64)) (h Handling, err error) {
	now, err := e.now()
	if err != nil {
		return h, err
	}
	err = e.store.Update(ctx, func(tx *store.Tx) error {
		_, found, err := unhandled(tx, from, messageID)
		if err != nil || !found {
			return err
		}
		row, err := tx.Handling(from, messageID)
		if err != nil {
			return err
		}
		row.Running = false
		change(&row, now)
		h = handlingOf(row)
		if row.GivenUp {
			return giveUp(tx, row, "", now)
		}
		return tx.SetHandling(row)
	})
	return h, err
}

// giveUp stores the final handling record and adds an audit entry, which
// outlives it.
func giveUp(tx *store.Tx, row store.Handling, code fault.Code, now int64) error {
	if err := tx.SetHandling(row); err != nil {
		return err
	}
	return tx.AddAudit(store.Audit{
		At: now, Event: audit.MessageGivenUp, Code: string(code), Peer: row.Peer, MessageID: row.MessageID, Count: int64(row.Failures),
	})
}

// maxHandlerDelay is the longest time between two attempts, in seconds.
const maxHandlerDelay = 300

// handlerDelay returns the retry delay in seconds for a failure count.
func handlerDelay(failures int) int64 {
	return backoff.Delay[int64](failures, 1, maxHandlerDelay)
}

// UnmarkHandled marks a received message as unhandled and clears its handler
// attempts.
//
// Code: invalid_argument if the message is unknown.
func (e *Endpoint) UnmarkHandled(ctx context.Context, from, messageID string) error {
	return e.store.Update(ctx, func(tx *store.Tx) error {
		found, err := tx.UnsetHandled(from, messageID)
		if err == nil && !found {
			err = fault.New(fault.InvalidArgument, "no message %.80q in the inbox", messageID)
		}
		return err
	})
}

// MarkAllHandled marks every message from a peer as handled, or from all peers
// if from is "". It returns the number of messages changed.
func (e *Endpoint) MarkAllHandled(ctx context.Context, from string) (n int64, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	err = e.store.Update(ctx, func(tx *store.Tx) error {
		n, err = tx.SetAllHandled(from, now)
		return err
	})
	return n, err
}

// LockHandlers acquires the lock that lets only one process run handlers at a
// time.
//
// Code: lock_busy, which names the holder.
func (e *Endpoint) LockHandlers() (release func() error, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	return e.store.LockHandlers(e.config.ReceiveBy, now)
}
