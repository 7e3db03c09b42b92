package rekey_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// No seq may be signed twice (01#rotation-and-recovery).
func TestOutdatedCopySignsNoEvent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	relay, _ := startRelay(t)
	first, _ := newMachine(t, relay)
	second := first.clone()
	before := second.log()
	must(t, first.renew(online))
	if got := first.log().Seq(); got != before.Seq()+1 {
		t.Fatalf("the renewed log ends at seq %d, want %d", got, before.Seq()+1)
	}
	if err := second.renew(online); !errors.Is(err, fault.KELConflict) {
		t.Errorf("renewing the outdated copy: %v, want kel_conflict", err)
	}
	if second.log().LastHash() != before.LastHash() {
		t.Error("the outdated copy signed an event")
	}
}

func TestConcurrentChangesSignOneEvent(t *testing.T) {
	t.Parallel()
	relay, _ := startRelay(t)
	m, _ := newMachine(t, relay)
	late, err := rekey.Begin(t.Context(), m.app, m.id, m.options(online))
	must(t, err)
	defer late.Close()
	late.PlanDelegation()
	must(t, m.renew(online))
	renewed := m.log()
	if err := late.Delegate(); err == nil || m.log().LastHash() != renewed.LastHash() {
		t.Errorf("a change planned before another one was applied: %v", err)
	}
}

func TestUnreachableRelayAllowsOnlyOfflineChanges(t *testing.T) {
	t.Parallel()
	relay, stop := startRelay(t)
	m, _ := newMachine(t, relay)
	before := m.log().Seq()
	stop()
	if err := m.renew(online); err == nil || m.log().Seq() != before {
		t.Errorf("the key was renewed without checking the relay: %v", err)
	}
	if err := m.renew(offline); err != nil || m.log().Seq() != before+1 {
		t.Errorf("the offline renewal did not append one event: %v", err)
	}
}
