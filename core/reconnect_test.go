package core_test

import (
	"context"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/packet"
)

func TestLinkRenewsLapsedPermitsOfClosedContacts(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	r.ahead.Add(60 * 86400)
	var sent []*packet.Packet
	for _, pair := range [][2]*agent{{alice, bob}, {bob, alice}} {
		pair[0].reopen(func(c *core.Config) {
			c.Card = closed()
			c.Mesh.Links = delivery.Links{
				Neighbour: func(ctx context.Context, _ string) []byte {
					published, _ := pair[1].LocalAgent(ctx)
					return published.Raw()
				},
				Send: func(_ context.Context, p *packet.Packet) bool {
					sent = append(sent, p)
					return true
				},
			}
		})
	}
	if err := alice.ResumeLink(t.Context(), bob.ACEID()); err != nil {
		t.Fatal(err)
	}
	for _, to := range []*agent{bob, alice} { // the request, and its answer
		packets := sent
		sent = nil
		_, wait := to.ReceiveDirectAll(t.Context(), packets, nil)
		wait(t.Context())
	}
	for _, pair := range [][2]*agent{{alice, bob}, {bob, alice}} {
		if ok, err := pair[0].Permitted(t.Context(), pair[1].ACEID()); !ok {
			t.Errorf("a permit is missing: %v", err)
		}
	}
}
