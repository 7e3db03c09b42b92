package upload

import (
	"testing"
	"time"
)

// TestWindowGrowsOnALongPath uploads over a path that limits only the round trip.
func TestWindowGrowsOnALongPath(t *testing.T) {
	for _, roundTrip := range []time.Duration{40 * time.Millisecond, 600 * time.Millisecond, 1050 * time.Millisecond} {
		p := pace{span: uploadSpan, growth: uploadGrowth, most: 32 << 20, window: minWindow}
		p.responded(roundTrip)
		for range 8 {
			size := p.piece()
			for i := range p.window / size {
				p.confirmed(size, (i+1)*size, roundTrip)
			}
		}
		if p.window < 1<<20 {
			t.Errorf("after 8 round trips of %s, the window has %d bytes", roundTrip, p.window)
		}
	}
}
