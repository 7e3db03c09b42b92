package core_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

func TestObstacleRefusesBothDirections(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, open())
	var closed atomic.Bool
	obstacle := func(*feature.Tx, feature.Passage) (o feature.Obstacle, err error) {
		if closed.Load() {
			o = feature.Obstacle{Reason: "shop_closed", Advice: advice.New("open the shop"), Refuses: true}
		}
		return o, nil
	}
	bob.reopen(func(c *core.Config) {
		c.Features = append(c.Features, func(*core.Endpoint) feature.Hooks { return feature.Hooks{Obstacle: obstacle} })
	})
	befriend(alice, bob)
	wantOutcome := func(state, code string) {
		t.Helper()
		id := alice.send(bob, "hello").MessageID
		bob.pull()
		alice.pull()
		if out, err := alice.OutboxEntry(t.Context(), id); err != nil || out.State != state || out.RemoteCode != code {
			t.Errorf("outbox entry %+v, %v; want %s %s", out, err, state, code)
		}
	}

	closed.Store(true)
	wantOutcome(core.StateRejected, "not_permitted")
	_, err := bob.Enqueue(t.Context(), core.OutMessage{To: alice.ACEID(), Body: profile.TextBody("hello")})
	if refusal, ok := errors.AsType[*access.Refusal](err); !ok || !errors.Is(err, fault.NotPermitted) || refusal.Advice("", "").String() != "open the shop" {
		t.Errorf("Enqueue: %v", err)
	}
	y, err := bob.Why(t.Context(), alice.ACEID(), core.WhyOptions{Offline: true})
	if err != nil || y.CanSend || y.CanReceive || y.Out.Reason != "shop_closed" || y.In.Reason != "shop_closed" {
		t.Errorf("Why: %+v, %v", y, err)
	}

	closed.Store(false)
	wantOutcome(core.StateDelivered, "")
}
