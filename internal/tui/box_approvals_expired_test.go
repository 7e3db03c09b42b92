package tui

import (
	"strings"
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
	bob.say(alice, "", "Never mind.")
	alice.pull()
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
	w.openAlice().press("3").see("! approval overdue", "1 newer message", "bob: Never mind.", "When do we meet?").press("a", "y").see("No message waits")
	wantReceived(t, bob, "At noon.")
}

func TestCorrectionIsCheckedForSecrets(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.configure(`identities.alice.policy.rules = [{ do = "ask" }]`)
	alice, bob := w.pair()
	const random = "aB3dE5gH7jK9mN1pQ2sT4vW6yZ8cF0iL3oR5"
	const text = "ghp_" + random + "\nnpm_" + random
	alice.say(bob, "", text)

	screen := w.openAlice().press("3").see("a GitHub token in line 1", "an npm token in line 2")
	screen.press("w").see("Edit and send").feed(keyOf("ctrl+s"))
	screen.until("the question", func() bool { return strings.Contains(screen.screen(), "corrected message contains") })
	screen.press("y").see("No message waits")
	wantReceived(t, bob, "npm_"+random)
}
