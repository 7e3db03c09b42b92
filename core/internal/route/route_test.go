package route

import (
	"context"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// silentNet counts posts and answers none.
type silentNet struct{ posts *int }

func (n silentNet) Post(ctx context.Context, _ string, _, _ []byte) error {
	*n.posts++
	<-ctx.Done()
	return ctx.Err()
}

// Receipts that come late over a link cost one wait for a silent relay, not one per packet.
func TestLateReceiptsSpareSilentRelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		start, posts := time.Now(), 0
		router := New(Config{
			Link: func(_ context.Context, packets []*packet.Packet) int { return len(packets) },
			Net:  silentNet{&posts},
		})
		parcels := make([]*Parcel, 20)
		for i := range parcels {
			parcels[i] = &Parcel{
				Packet:  &packet.Packet{},
				Settled: func(context.Context) bool { return time.Since(start) > 2*LinkHeadStart },
				Offer:   func(context.Context) {},
			}
		}
		router.Post(t.Context(), Route{Relays: []string{"silent"}, Link: LinkUntilSilent}, parcels...)
		for i, p := range parcels {
			if !p.Done || p.Relay != "" || p.Err != nil {
				t.Errorf("parcel %d: %+v", i, p.Result)
			}
		}
		if posts != 1 {
			t.Errorf("%d posts in %s", posts, time.Since(start))
		}
	})
}
