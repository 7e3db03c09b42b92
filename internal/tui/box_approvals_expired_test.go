package tui

import (
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

func TestApprovalsListExpiredHolds(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.configure(`identities.alice.policy.rules = [{ do = "ask" }]`)
	alice, bob := w.pair()
	bob.say(alice, "", "When do we meet?")
	alice.pull()
	held := alice.say(bob, "", "At noon.")
	// The clock of the test stands still, so the test records the expiry.
	err := alice.Endpoint().Store().Update(w.ctx, func(tx *store.Tx) error {
		e, _, err := tx.Outbox(held.MessageID)
		if err != nil {
			return err
		}
		e.State, e.Reason, e.SettledAt = store.Rejected, delivery.ReasonApprovalExpired, epoch.Unix()
		return tx.SaveOutbox(e)
	})
	if err != nil {
		t.Fatal(err)
	}
	if counts := must(alice.Mailbox().Counts(w.ctx)); counts.ExpiredHolds != 1 {
		t.Errorf("the counts are %+v", counts)
	}
	w.openAlice().press("3").see("period has expired", "When do we meet?").press("a", "y").see("No message waits")
	wantReceived(t, bob, "At noon.")
}
