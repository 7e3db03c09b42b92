package inboxloop

import (
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
)

func TestRefetchDelay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		window delivery.Page
		first  bool
		want   int64
	}{
		"unauthenticated, first":  {delivery.Page{}, true, refetchSeconds},
		"unauthenticated, later":  {delivery.Page{}, false, lastRefetchSeconds},
		"pin has arrived":         {delivery.Page{Ready: true}, false, resendSeconds},
		"blocks later entries":    {delivery.Page{Ended: true}, false, refetchSeconds},
		"failed receipt, first":   {delivery.Page{Unreceipted: true}, true, resendSeconds},
		"failed receipt, later":   {delivery.Page{Unreceipted: true}, false, refetchSeconds},
		"receipts still in queue": {delivery.Page{Unreceipted: true, Owed: true}, true, refetchSeconds},
	} {
		if got := refetchDelay(c.window, c.first); got != c.want {
			t.Errorf("%s: %d s, want %d", name, got, c.want)
		}
	}
}
