package rekey_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRecoverySupersedesAForkUnderTheSameRoot(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	relay, _ := startRelay(t)
	owner, nextRoot := newMachine(t, relay)
	other := owner.clone()
	must(t, other.renew(online))
	must(t, owner.renew(offline))

	r, err := rekey.FindRecovery(t.Context(), owner.app, rekey.RecoveryOptions{ACEID: owner.log().ACEID()})
	must(t, err)
	c, err := r.Begin(t.Context(), owner.options(online))
	must(t, err)
	defer c.Close()
	if !c.Plan.RelayChecked || len(c.Plan.Dropped) != 2 {
		t.Errorf("the plan is %+v, want a checked relay and two dropped signing keys", c.Plan)
	}
	must(t, r.Apply(t.Context(), c, nextRoots(t, nextRoot, r.Log)))
	if o, err := c.Finish(t.Context()); err != nil || o.Published == nil {
		t.Fatalf("the recovery was not published: %v", err)
	}
	if err := other.renew(online); !errors.Is(err, fault.KELConflict) {
		t.Errorf("renewing the superseded copy: %v, want kel_conflict", err)
	}
	must(t, owner.renew(online))
}

func TestRecoveryRefusesUnrelatedLogs(t *testing.T) {
	t.Parallel()
	relay, _ := startRelay(t)
	owner, nextRoot := newMachine(t, relay)
	stranger, _ := newMachine(t, relay)
	other := owner.clone()
	owner.rotate(nextRoot)
	other.rotate(nextRoot)
	for name, log := range map[string]*kel.State{"a different rotation": other.log(), "another identity": stranger.log()} {
		_, err := rekey.FindRecovery(t.Context(), owner.app, rekey.RecoveryOptions{ACEID: owner.log().ACEID(), FileLog: log, LogFile: "kel.json", Offline: true})
		if !errors.Is(err, fault.KELConflict) {
			t.Errorf("the log of %s: %v, want kel_conflict", name, err)
		}
	}
}

func TestRecoveryUsesTheNewestLog(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	relay, stop := startRelay(t)
	owner, _ := newMachine(t, relay)
	other := owner.clone()
	must(t, other.renew(online))
	o := rekey.RecoveryOptions{ACEID: owner.log().ACEID()}
	r, err := rekey.FindRecovery(t.Context(), owner.app, o)
	must(t, err)
	if r.Log.LastHash() != other.log().LastHash() {
		t.Error("the recovery ignored the relay's newer log")
	}
	stop()
	if _, err := rekey.FindRecovery(t.Context(), owner.app, o); err == nil {
		t.Error("the recovery continued without the relay's log")
	}
	o.Rehearsal = true
	if _, err := rekey.FindRecovery(t.Context(), owner.app, o); err != nil {
		t.Errorf("a rehearsal without the relay: %v", err)
	}
}
