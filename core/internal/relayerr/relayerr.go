// Package relayerr classifies the errors of requests to relays.
package relayerr

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
)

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

// OfOneRelay reports whether err concerns one relay, so that another may work.
func OfOneRelay(err error) bool {
	return Transient(err) || Answered(err) || errors.Is(err, fault.BlockedAddress)
}
