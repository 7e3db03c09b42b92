package kel

import "github.com/ace-toolkit/ace/core/fault"

// Outcome is the effect of a candidate log on a pin (01#pinning).
type Outcome string

// The successful outcomes of 01#pinning.
const (
	Adopted   Outcome = "adopted"   // there was no pin
	Extended  Outcome = "extended"  // the candidate has more events
	Recovered Outcome = "recovered" // the candidate supersedes pinned events
	Unchanged Outcome = "unchanged" // the candidate is the pin or a prefix of it
)

// Reconcile compares a candidate with the pinned state, which may be nil, and
// returns the state to pin (01#pinning). The caller must hold one lock from
// reading the pin until storing the result.
//
// Code: kel_conflict for a different ACE ID or a fork that 01#verifier-rules
// rule 6 does not allow. The pin is then unchanged.
func Reconcile(pin, candidate *State) (Outcome, *State, error) {
	if pin == nil {
		return Adopted, candidate, nil
	}
	if pin.aceID != candidate.aceID {
		return "", nil, fault.New(fault.KELConflict, "kel is that of %s, not of %s", candidate.aceID, pin.aceID)
	}
	at := forkPoint(pin.events, candidate.events)
	switch {
	case at == len(candidate.events):
		return Unchanged, pin, nil
	case at == len(pin.events):
		return Extended, candidate, nil
	case supersedes(candidate.events, pin.events, at):
		return Recovered, candidate, nil
	}
	return "", nil, fault.New(fault.KELConflict, "the history of keys contradicts the known one from key change %d on", at)
}
