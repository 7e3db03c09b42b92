package core_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
)

// A contact's request needs no decision, even if its reply fails. Upkeep repeats the reply,
// which also needs no decision from a requester that has forgotten the contact.
func TestFailedReplyToAContactIsRepeated(t *testing.T) {
	t.Parallel()
	for name, forgets := range map[string]bool{"renewal": false, "requester is pending": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ours, theirs := newRelay(t), newRelay(t)
			ann, bob := newAgent(t, ours, open()), newAgent(t, theirs, closed())
			made := ann.createLink(core.LinkOptions{})
			bob.join(made, core.PairingWaiting)
			ann.pull()
			bob.pull()
			ours.ahead.Add(60)
			theirs.ahead.Add(60)
			before, _, err := bob.Contact(t.Context(), ann.ACEID())
			if err != nil {
				t.Fatal(err)
			}
			if forgets {
				if err := bob.Store().Update(t.Context(), func(tx *store.Tx) error { return tx.DeleteContact(ann.ACEID()) }); err != nil {
					t.Fatal(err)
				}
				_, err = bob.Connect(t.Context(), ann.ACEID(), "", "")
			} else {
				_, err = bob.RenewPermit(t.Context(), ann.ACEID())
			}
			if err != nil {
				t.Fatal(err)
			}

			theirs.stop()
			if kinds := ann.pull(); slices.Contains(kinds, core.EventContactRequest) {
				t.Errorf("events %v", kinds)
			}
			ann.wantAdmitted(bob) // and no request
			if report := ann.upkeep(); report.Permits != 0 || len(report.Failures) != 1 {
				t.Errorf("while the relay is down: %+v", report)
			}

			theirs.serve(t, strings.TrimPrefix(theirs.url, "http://"))
			for _, want := range []int{1, 0} {
				if report := ann.upkeep(); report.Permits != want || len(report.Failures) > 0 {
					t.Errorf("want %d replies: %+v", want, report)
				}
			}
			bob.pull()
			bob.wantAdmitted(ann)
			if after, _, err := bob.Contact(t.Context(), ann.ACEID()); err != nil || after.HeldPermit <= before.HeldPermit {
				t.Errorf("the permit is not renewed: %+v, %v", after, err)
			}
		})
	}
}
