package core

import "testing"

// TestRefetchDelay: a receipt alone that failed is tried again soon, once, and what
// cannot be authenticated waits longer from the second time on, unless others do too.
func TestRefetchDelay(t *testing.T) {
	l := &listening{}
	for n, c := range []struct {
		again refetch
		want  int64
	}{
		{refetch{}, refetchSeconds},
		{refetch{unreceipted: true}, refetchSeconds},
		{refetch{}, lastRefetchSeconds},
		{refetch{ended: true}, refetchSeconds},
	} {
		if got := l.refetchDelay(&c.again); got != c.want {
			t.Errorf("%d: %d s, want %d", n, got, c.want)
		}
	}
	l = &listening{}
	if got := l.refetchDelay(&refetch{unreceipted: true}); got != resendSeconds {
		t.Errorf("first: %d s", got)
	}
}
