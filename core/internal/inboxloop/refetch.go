package inboxloop

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/wire"
)

// refetchSeconds is how long a listener waits before refetching an entry that ended in
// retry or hold. A shorter wait could use up MAX_FETCH_ATTEMPTS while the pin refresh
// is still rate-limited.
const refetchSeconds = wire.PinRefreshIntervalSeconds + 1

// lastRefetchSeconds is the delay from the second refetch on, for a packet that
// cannot be authenticated and does not block others. It outlasts a relay outage
// of a minute or two. That matters for permits, which unlike messages are not
// resent by their sender.
const lastRefetchSeconds = 5 * refetchSeconds

// resendSeconds is the first delay when only receipts failed to send. Most relay
// failures are over by then.
const resendSeconds = 1

// refetch is a scheduled read of the inbox from its start, for unfinished entries.
type refetch struct {
	at    time.Time
	ready bool // it is early, because a pin that entries wait for has arrived
	first bool // it is the first since the last acknowledgement
}

// time returns when r is due, or the zero time if r is nil.
func (r *refetch) time() time.Time {
	if r == nil {
		return time.Time{}
	}
	return r.at
}

// scheduleRefetch schedules a refetch of the unfinished entries, unless they only wait
// for pending receipts. They share the first entry's delay, which is shortened when an
// awaited pin arrives.
func (l *loop) scheduleRefetch() {
	w := l.window
	if w.Last.Final() || w.Pending || l.refetch != nil && l.refetch.ready == w.Ready {
		return
	}
	if l.refetch != nil && l.refetch.first {
		l.refetched = false // the first delay has not elapsed yet
	}
	first := !l.refetched && !w.Ready // an early refetch does not count
	l.refetched = l.refetched || first
	delay := refetchDelay(w, first)
	l.refetch = &refetch{at: after(delay), ready: w.Ready, first: first}
	l.notify(func() {
		l.on.Connection(Connection{State: stateRefetching, InSeconds: delay, Reason: refetchReason(w).Error(), Relay: l.relay})
	})
}

// awaitUnblocked pauses a loop whose window blocks all later entries, for at least the
// given seconds.
func (l *loop) awaitUnblocked(ctx context.Context, seconds int64) error {
	first := !l.refetched
	l.refetched = true
	return l.pause(ctx, refetchReason(l.window), max(seconds, refetchDelay(l.window, first)))
}

// refetchDelay returns the seconds until the unfinished entries of a window are fetched
// again.
func refetchDelay(w delivery.Page, first bool) int64 {
	switch {
	case w.Ready && !w.Ended, w.Unreceipted && first && !w.Owed && !w.RateLimited:
		return resendSeconds
	case w.Unreceipted || first || w.Ended:
		return refetchSeconds
	}
	return lastRefetchSeconds
}

func refetchReason(w delivery.Page) error {
	return errors.New("an inbox entry will be fetched again: " + string(w.Code))
}
