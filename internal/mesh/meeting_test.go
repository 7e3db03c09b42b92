package mesh

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (d *device) Deposited(_ context.Context, id, _ string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.backlog, func(m *message) bool { return m.id == id }); i >= 0 {
		d.backlog = slices.Concat(d.backlog[:i], d.backlog[i+1:], d.backlog[i:i+1])
	}
}

func (d *device) DepositOrder(context.Context, string) (ids []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.backlog {
		ids = append(ids, m.id)
	}
	return ids
}

// OfferBacklog goes backwards, because the order of the offers must not matter.
func (d *device) OfferBacklog(context.Context) {
	var backlog []*message
	d.locked(func() { backlog = d.backlog })
	for _, m := range slices.Backward(backlog) {
		if d.node.WantsOffer(m.id) {
			m.attempt()
		}
	}
}

func TestEachTripCarriesOtherMessages(t *testing.T) {
	for name, c := range map[string]struct {
		messages, bodyBytes, trips, arrived int
		restarts                            bool
	}{
		"without restarts": {messages: 100, bodyBytes: custody.MaxBodyBytes, trips: 3, arrived: 100},
		"with restarts":    {messages: 100, bodyBytes: custody.MaxBodyBytes, trips: 3, arrived: 100, restarts: true},
		"beyond the cache": {messages: maxOffers + 10, bodyBytes: 100, trips: 2, arrived: 128},
	} {
		t.Run(name, func(t *testing.T) {
			testsize.Long(t)
			simulate(t, func(t *testing.T, w *world) {
				ann, carrier, bob := w.start(), w.start(), w.start()
				facts := classA
				facts.BodyBytes = c.bodyBytes
				var messages []*message
				for range c.messages {
					m := &message{id: suite.NewMessageID(), from: ann, to: bob, facts: facts}
					ann.locked(func() { ann.pending[m.id] = true })
					messages = append(messages, m)
				}
				ann.locked(func() { ann.backlog = messages })

				for range c.trips {
					for _, visitor := range []*device{ann, bob} {
						link := w.connect(visitor, carrier)
						pass(20 * time.Second)
						link.cut()
						pass(2 * abandonTime)
					}
					if c.restarts {
						ann.restart()
					}
				}

				want(t, "evicted", carrier.counters().Evicted, 0)
				for i, m := range messages {
					if arrived := m.arrivals() > 0; arrived != (i < c.arrived) {
						t.Errorf("message %d arrived %d times", i, m.arrivals())
					}
				}
			})
		})
	}
}

func TestQuotaOfAMeetingDoesNotLimitForwarding(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		ann, carrier, bob := w.start(), w.start(), w.start()
		w.line(ann, carrier, bob)
		var last *message
		for range 65 {
			last = ann.send(bob)
		}
		pass(recheckInterval)
		want(t, "delayed for rate", carrier.node.Status().Governor.PeerRate, 0)
		want(t, "requests", ann.node.Status().Own.WithRequest, 64)
		want(t, "arrivals of the last message", last.arrivals(), 1)

		bob.isolate()
		ann.send(bob)
		pass(abandonTime)
		want(t, "stored after the others were settled", carrier.stored(), 1)
	})
}

func TestFileIsNotDeposited(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		ann, carrier, bob := w.start(), w.start(), w.newDevice()
		w.connect(ann, carrier)
		for _, messageType := range []string{file.ID, fileoffer.ID} {
			facts := classA
			facts.Type = messageType
			ann.sendAs(bob, facts)
		}

		pass(abandonTime)
		want(t, "no_request", carrier.counters().Refused[custody.NoRequest], 2)
	})
}
