package core_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestWhyNamesSilentRelayWithinDefaultTimeout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, _, behind, _, _ := withSilentRelays(t, 1, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		why, err := bob.Why(ctx, behind[0].ACEID(), core.WhyOptions{})
		if err != nil || why.CanSend || !slices.ContainsFunc(why.Send, func(r core.Reason) bool {
			return r.Code == core.WhyLookupFailed && r.Detail == string(fault.RelayUnavailable)
		}) {
			t.Errorf("%+v, %v", why.Send, err)
		}
	})
}
