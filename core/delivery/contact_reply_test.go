package delivery_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

func TestWhenAFailedReplyIsRepeated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failure fault.Code
		later   int64
		block   bool
		want    bool
	}{
		"relay is down":     {failure: fault.RelayUnavailable, want: true},
		"permanent refusal": {failure: fault.NotPermitted},
		"permit expired":    {failure: fault.RelayUnavailable, later: wire.MaxPermitLifetime},
		"peer blocked":      {failure: fault.RelayUnavailable, block: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, alice, bob := friends(t)
			bob.connect(alice)
			w.refuse = fault.New(c.failure, "refused")
			if r := alice.pullOne(delivery.Delivered, ""); r.Request != nil || alice.held(bob) {
				t.Error("the renewal awaits a decision")
			}
			w.refuse, w.now = nil, w.now+c.later
			if c.block {
				if _, err := alice.node.Block(t.Context(), bob.id.ACEID(), w.now); err != nil {
					t.Fatal(err)
				}
			}
			for _, want := range []bool{c.want, false} {
				posted := len(w.posted)
				pending, err := alice.node.RepeatReply(t.Context(), bob.id.ACEID(), w.now)
				if err != nil || pending != want || (len(w.posted) > posted) != want {
					t.Errorf("pending %t, want %t; %d packets: %v", pending, want, len(w.posted)-posted, err)
				}
			}
		})
	}
}
