package core

import "time"

const (
	// maxClockOffset is the largest difference, in seconds, at which a relay accepts requests.
	maxClockOffset = 300
	// maxDateDelay is the longest request whose Date header still tells the time well enough.
	maxDateDelay = 10 * time.Second
)

// ClockOffset returns how many seconds the home relay's clock is ahead of the endpoint's, according
// to the last Date header since the endpoint was opened. known is false before the first one. A
// difference of more than 300 seconds counts as 0.
func (e *Endpoint) ClockOffset() (seconds int64, known bool) {
	if offset := e.clockOffset.Load(); offset != nil {
		return *offset, true
	}
	return 0, false
}

func (e *Endpoint) noteRelayDate(date time.Time, took time.Duration) {
	now, err := e.now()
	if err != nil || took > maxDateDelay {
		return
	}
	// Both clocks have whole seconds, and the relay has read its own at some time during the request.
	offset := date.Unix() - now
	if offset <= 1 && offset >= -2-int64(took/time.Second) || max(offset, -offset) > maxClockOffset {
		offset = 0
	}
	e.clockOffset.Store(&offset)
}
