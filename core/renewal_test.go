package core_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Permits were renewed by receipts alone, so that peers who had nothing to say for thirty
// days lost each other. The upkeep of one side is enough: the other only answers.
func TestQuietPeersKeepTheirPermits(t *testing.T) {
	testsize.Long(t)
	if testing.Short() {
		t.Skip("shorter tests run the same code under the race detector")
	}
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	alice.reopen(func(c *core.Config) { c.Card = closed() })
	var renewed []int
	for day := 3; day <= 36; day += 3 {
		r.ahead.Add(3 * 86400)
		bob.publish(false)
		if alice.upkeep().Permits > 0 {
			renewed = append(renewed, day)
		}
		bob.pull()
		alice.pull()
	}
	if len(renewed) != 12 {
		t.Errorf("renewed on the days %v", renewed)
	}
	alice.send(bob, "still there?")
	bob.send(alice, "still here")
	if bob.pullTexts() != 1 || alice.pullTexts() != 1 {
		t.Error("a message has not come")
	}
}

// A contact packet has one attempt (06#outbox-sender) and may be lost. A permit refresh
// is therefore repeated daily until it is answered or no valid permit is left.
func TestUnansweredRefresh(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	after := func(seconds int64, want int) {
		t.Helper()
		r.ahead.Add(seconds)
		alice.publish(false)
		if report := bob.upkeep(); report.Permits != want || len(report.Failures) > 0 {
			t.Errorf("want %d refreshes: %+v", want, report)
		}
	}
	bob.delegate(r)
	after(0, 1)
	after(23*3600, 0)
	after(3600, 1)
	alice.pull()
	bob.pull()
	after(86400, 0)
	after(86400, 1)
	after(20*86400, 1)
	after(10*86400, 0)
}
