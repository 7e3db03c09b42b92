package core

import (
	"time"

	"github.com/ace-toolkit/ace/core/internal/relayerr"
)

const (
	// maxClockOffset is the largest difference, in seconds, at which a relay accepts requests.
	maxClockOffset = 300
	// maxDateDelay is the longest request whose Date header still tells the time well enough.
	maxDateDelay = 10 * time.Second
)

// ClockOffset returns how many seconds the home relay's clock is ahead of the endpoint's, according
// to the last Date header since the endpoint was opened. known is false before the first one. A
// difference of more than 300 seconds counts only if the relay has refused a request for its time.
// The result is at most 300, so that a relay cannot make an old post seem new.
func (e *Endpoint) ClockOffset() (seconds int64, known bool) {
	if offset := e.clockOffset.Load(); offset != nil {
		return *offset, true
	}
	return 0, false
}

// DeadlineClock returns the time with which to compare the deadline or the age of a received
// message, in Unix seconds. It is the endpoint's clock, corrected by the home relay's.
func (e *Endpoint) DeadlineClock() int64 { return e.config.Clock() + e.deadlineOffset() }

// deadlineOffset limits the correction to 300 seconds either way, so that a relay cannot revive
// an expired message.
func (e *Endpoint) deadlineOffset() int64 {
	offset, _ := e.ClockOffset()
	return max(offset, -maxClockOffset)
}

func (e *Endpoint) noteRelayDate(date time.Time, took time.Duration, refusal error) {
	now, err := e.now()
	if err != nil || took > maxDateDelay {
		return
	}
	// Both clocks have whole seconds, and the relay has read its own at some time during the request.
	offset := date.Unix() - now
	switch {
	case max(offset, -offset) > maxClockOffset && !relayerr.ClockRefused(refusal): // the header may be a proxy's
		e.clockOffset.CompareAndSwap(nil, new(int64)) // keeps an earlier offset, and otherwise stores 0
		return
	case offset <= 1 && offset >= -2-int64(took/time.Second):
		offset = 0
	}
	offset = min(offset, maxClockOffset)
	e.clockOffset.Store(&offset)
}
