package core

import (
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
)

// TestRefetchDelay: a receipt alone that failed is tried again soon, once, and what
// cannot be authenticated waits longer from the second time on, unless others do too.
func TestRefetchDelay(t *testing.T) {
	t.Parallel()
	l := &listening{}
	for n, c := range []struct {
		again delivery.Page
		want  int64
	}{
		{delivery.Page{}, refetchSeconds},
		{delivery.Page{Unreceipted: true}, refetchSeconds},
		{delivery.Page{}, lastRefetchSeconds},
		{delivery.Page{Ended: true}, refetchSeconds},
	} {
		if got := l.refetchDelay(refetchOf(c.again)); got != c.want {
			t.Errorf("%d: %d s, want %d", n, got, c.want)
		}
	}
	l = &listening{}
	if got := l.refetchDelay(refetchOf(delivery.Page{Unreceipted: true, Owed: true})); got != refetchSeconds {
		t.Errorf("while receipts are in line: %d s", got)
	}
	l = &listening{}
	if got := l.refetchDelay(refetchOf(delivery.Page{Unreceipted: true})); got != resendSeconds {
		t.Errorf("first: %d s", got)
	}
}
