package calendar_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (p *person) sealsPermits() bool {
	return strings.Contains(p.served("descriptor"), sealedpermit.ID)
}

// expireKeys gives people signing keys that expire on day 10, one after the other.
func (w *world) expireKeys(people ...*person) {
	for _, p := range people {
		p.delegate("--not-after", "10d")
		p.must("maintain")
		w.on(0, w.people...)
		p.must("pull")
	}
}

func TestKeysThatExpireDuringAnAbsenceCostNoContact(t *testing.T) {
	testsize.Long(t)
	a, b := contacts(t)
	a.expireKeys(a, b)
	a.on(20)
	a.delegate()
	a.must("pull")
	a.wasTold("it resumes by itself", 1)
	wantCount(t, "the cause", a.run("why", b.id).Out, sealedpermit.Rule, 1)
	a.on(21)
	b.delegate()
	b.must("pull")
	if descriptor := b.served("descriptor"); !b.sealsPermits() || strings.Contains(descriptor, a.id) {
		t.Fatal("the descriptor of bob lacks the permit, or names ann")
	}
	if diff := b.look("card", "diff"); strings.Contains(diff, sealedpermit.ID) {
		t.Errorf("the permit counts as a change of settings: %.200s", diff)
	}
	stranger := (&world{Stage: a.Stage, relay: a.relay}).add("eve", false)
	if r := stranger.run("connect", b.id); r.Status != apperr.ExitNotAllowed {
		t.Errorf("a stranger connects: %+v", r)
	}
	a.on(27)
	a.send(b, "back")
	b.must("pull")
	b.send(a, "welcome")
	a.must("pull")
	a.has("welcome")
	b.has("back")
	if a.sealsPermits() || b.sealsPermits() {
		t.Error("a descriptor still carries a permit")
	}
}

func TestOneNewKeyDuringAnAbsenceCostsNoContact(t *testing.T) {
	a, b := contacts(t)
	a.on(6, a)
	a.on(14)
	a.delegate()
	for _, d := range []int64{14, 20, 26} { // bob's permit for ann expires on day 30
		a.on(d, a)
	}
	a.on(27, b)
	a.on(32, a)
	a.on(33, b, a)
	a.send(b, "back")
	b.send(a, "welcome")
}

// Ann leaves first and returns when Bob has left, so both permits expire.
func TestAbsencesInARowCostNoContact(t *testing.T) {
	testsize.Long(t)
	for _, bobLeaves := range []int64{15, 20} {
		t.Run(fmt.Sprint(bobLeaves), func(t *testing.T) {
			a, b := contacts(t)
			for _, d := range []int64{5, 10, bobLeaves} {
				a.on(d, b)
			}
			for _, d := range []int64{21, 27, 33} {
				a.on(d, a)
			}
			back := bobLeaves + 21
			for _, d := range []int64{back, back + 6, back + 12} {
				a.on(d, b, a)
			}
			a.send(b, "back")
			b.send(a, "welcome")
			a.checkClosed()
			b.checkClosed()
		})
	}
}

func TestMoreContactsResumeThanFitIntoADescriptor(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t)
	a := w.add("ann", false)
	var others []*person
	for i := range sealedpermit.Max + 1 {
		other := (&world{Stage: w.Stage, relay: w.relay}).add(fmt.Sprint("peer", i), false)
		a.invite(other)
		others = append(others, other)
	}
	w.on(31, others...)
	a.delegate()
	for _, round := range []int{sealedpermit.Max, len(others)} {
		a.must("maintain")
		resumed := 0
		for _, other := range others {
			if other.must("maintain"); other.canWriteTo(a) {
				resumed++
			}
		}
		if resumed != round {
			t.Fatalf("%d contacts have resumed, want %d", resumed, round)
		}
	}
}

func TestNoPermitIsSealedForAnEndedContact(t *testing.T) {
	testsize.Long(t)
	for name, end := range map[string]func(a, b *person){
		"blocked":   func(a, b *person) { a.must("contact", "block", b.id, "--yes") },
		"forgotten": func(a, b *person) { a.must("contact", "forget", b.id, "--yes") },
		"revoked":   func(a, b *person) { a.must("contact", "revoke", b.id, "--yes") },
		"400 days later": func(a, b *person) {
			a.on(432)
			b.delegate()
			a.delegate()
			a.must("lookup", b.id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := contacts(t)
			a.on(31, b)
			a.delegate()
			if a.must("maintain"); !a.sealsPermits() {
				t.Fatal("there is no permit to withdraw")
			}
			end(a, b)
			if a.must("pull"); a.sealsPermits() {
				t.Error("the permit is still published")
			}
		})
	}
}
