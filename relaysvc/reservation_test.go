package relaysvc

import (
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// TestOverdueReservationsAreRevoked waits for memory that clients hold. Only reservations
// past their grace period are revoked, and only as many as needed.
func TestOverdueReservationsAreRevoked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const unit = 1 << 20
		m := newMemory(8*unit, 5*time.Second)
		ended := map[string]int{}
		lend := func(name string) (back func()) {
			if !m.try(unit) {
				t.Fatal("no memory")
			}
			back = m.track(unit, func() {
				ended[name]++
				go m.give(unit) // as the owner does when its client is gone
			})
			return back
		}
		for _, name := range []string{"first", "second", "third", "fourth"} {
			lend(name)
		}
		done := lend("done")
		time.Sleep(5 * time.Second)
		done()
		fresh := lend("fresh")
		if len(ended) > 0 {
			t.Fatal("a reservation was revoked although no request is waiting")
		}
		// The two remaining units are reserved for small buffers.
		for _, size := range []int64{unit, 2 * unit} {
			if !m.take(t.Context(), size, time.Second) {
				t.Fatalf("did not get %d", size)
			}
		}
		if len(ended) != 3 || ended["done"]+ended["fresh"] > 0 {
			t.Fatalf("ended: %v", ended)
		}
		// One more is revoked at once, and the last after its grace period.
		for range 2 {
			if !m.take(t.Context(), unit, 6*time.Second) {
				t.Fatal("a waiting request got no memory")
			}
		}
		for name, n := range ended {
			if n != 1 || name == "done" || len(ended) != 5 {
				t.Fatalf("ended: %v", ended)
			}
		}
		fresh()
		if m.take(t.Context(), unit, 6*time.Second) {
			t.Fatal("took what others use")
		}
		if back := m.track(int64(sizes[0]), func() {}); len(m.reserved) > 0 {
			t.Fatal("a small buffer is noted")
		} else {
			back()
		}
	})
}
