// Package relayerr classifies the errors of requests to relays.
package relayerr

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
)

// ErrFull is the cause of a refusal by a relay whose disk is full.
var ErrFull = errors.New("the relay's disk is full")

// ErrBanned is the cause of a refusal by a relay that has banned this machine's network.
var ErrBanned = errors.New("the relay's operator has banned your network")

// Remote returns the error code that the relay sent (07#errors), or "".
func Remote(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.Remote
	}
	return ""
}

// Answered reports whether err came from a relay's HTTP response.
func Answered(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Status != 0
}

// Transient reports whether the same request may succeed later.
func Transient(err error) bool { return fault.CodeOf(err).Category() == fault.Transient }

// RateLimited reports whether a relay, or a proxy in front of it, rate-limited a request
// (07#errors).
func RateLimited(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Status == 429 && f.Remote != "recipient_inbox_full"
}

// ClockRefused reports whether a relay refused a request because of its timestamp.
func ClockRefused(err error) bool { return Remote(err) == string(fault.StaleTimestamp) }

// OfOneRelay reports whether err concerns one relay, so that another may work.
func OfOneRelay(err error) bool {
	return Transient(err) || Answered(err) || errors.Is(err, fault.BlockedAddress)
}
