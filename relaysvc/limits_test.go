package relaysvc

import (
	"fmt"
	"testing"
)

// TestLimiterKeepsCounts overfills the limiter. It must evict expired counts
// first, and never all live ones.
func TestLimiterKeepsCounts(t *testing.T) {
	t.Parallel()
	const most = 64
	l := newLimiter()
	for n := range most {
		at := int64(1000)
		if n < most/2 {
			at = 2000
		}
		if err := l.allow(fmt.Sprint(n), 10, at); err != nil {
			t.Fatal(err)
		}
	}
	l.makeRoom(most, 2001)
	if len(l.buckets) != most/2 {
		t.Fatalf("%d counts, want those that are not over", len(l.buckets))
	}
	l.makeRoom(most/2, 2001)
	if n := len(l.buckets); n != most/2-most/16 {
		t.Fatalf("%d counts", n)
	}
}

// TestLimiterAfterAClockSetBack exhausts a count while the clock is an hour
// ahead. The count must refill at its normal rate, not an hour later.
func TestLimiterAfterAClockSetBack(t *testing.T) {
	t.Parallel()
	l := newLimiter()
	if err := l.allow("x", 1, 5000); err != nil {
		t.Fatal(err)
	}
	if err := l.allow("x", 1, 1400); err == nil {
		t.Fatal("the count was forgotten")
	}
	if err := l.allow("x", 1, 1460); err != nil {
		t.Fatal(err)
	}
}
