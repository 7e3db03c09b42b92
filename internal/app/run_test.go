package app

import (
	"fmt"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
)

func TestRecoverable(t *testing.T) {
	clock := fault.New(fault.RelayRejected, "x")
	clock.Remote = string(fault.StaleTimestamp)
	for _, c := range []struct {
		err  error
		want bool
	}{
		{fault.New(fault.RelayUnavailable, "x"), true},
		{clock, true},
		{fault.Wrap(fault.IdentityUnavailable, fmt.Errorf("%w at 5", kel.ErrDelegationEnded)), true},
		{fault.New(fault.IdentityUnavailable, "x"), false},
		{fault.New(fault.RelayRejected, "x"), false},
		{fault.New(fault.NotRegistered, "x"), false},
		{fault.New(fault.StorageFailed, "x"), false},
	} {
		if got := recoverable(c.err); got != c.want {
			t.Errorf("%v passes: %t", c.err, got)
		}
	}
}
