package delivery

import (
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// An unknown_prekey receipt makes a message due only if the retry can use another
// prekey (06#outbox-sender).
func TestUnknownPrekeyMakesRetryDue(t *testing.T) {
	t.Parallel()
	const now, scheduled = 1000, 1060
	for _, c := range []struct {
		name             string
		isPeer           bool
		named, published string
		lastError        fault.Code
		want             int64
	}{
		{name: "peer prekey", isPeer: true, named: "used", want: now},
		{name: "new published prekey", named: "used", published: "new", want: now},
		{name: "refresh failed", named: "used", want: scheduled},
		{name: "earlier attempt", isPeer: true, named: "older", want: scheduled},
		{name: "relay refused the latest attempt", named: "used", published: "new", lastError: fault.RelayUnavailable, want: scheduled},
	} {
		e := store.OutboxEntry{
			State: store.Pending, Attempts: 1, FirstAttemptAt: now, NextAttemptAt: scheduled,
			Prekey: "used", PrekeyIsPeer: c.isPeer, LastError: string(c.lastError),
		}
		applyReceipt(&e, &ReceiptBody{Outcome: OutcomeRejected, Code: string(fault.UnknownPrekey), Prekey: c.named}, c.published, now)
		if e.State != store.Pending || e.NextAttemptAt != c.want {
			t.Errorf("%s: %s and due at %d, want pending and due at %d", c.name, e.State, e.NextAttemptAt, c.want)
		}
	}
}
