package kel

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// maxEventBytes bounds the canonical JSON of one event and its comma. The
	// key takes 2604 characters, the signature 4412.
	maxEventBytes = 7312

	// maxDescriptorBytes bounds the canonical JSON of a descriptor and of the
	// {"descriptor":,"kel":} around it, from the rules of 04#fields: four relay
	// URLs of 2048 characters, each up to 4 bytes of UTF-8; 32 profiles; ext;
	// and 8192 bytes for prekey, signature, times and names. A card record or a
	// registration request is smaller.
	maxDescriptorBytes = 4*4*2048 + 32*(wire.MaxTypeBytes+128) + wire.MaxExtBytes + 8192

	// maxLogBytes is the space that remains for the log in a PublishedAgent.
	maxLogBytes = wire.MaxPublishedAgentBytes - maxDescriptorBytes

	// emergencyEvents is the room kept free for a rot and its dlg.
	emergencyEvents = 2
)

// Budget is the room left in a log, in events and in bytes. With only
// MAX_KEL_EVENTS, a log could outgrow MAX_PUBLISHED_AGENT_BYTES, and the
// identity could then neither publish nor register. The last of the room is
// reserved for a rot and its dlg, so that a stolen key can be replaced.
type Budget struct {
	Events int // of MAX_KEL_EVENTS
	Bytes  int // of canonical JSON, allowing for the largest descriptor
}

// Budget returns the room that is left. Either number can be negative in a log
// built by another implementation.
func (s *State) Budget() Budget {
	return Budget{Events: wire.MaxKELEvents - len(s.events), Bytes: maxLogBytes - len(s.Raw())}
}

// RecoveryBudget returns the room that [State.Recover] has: it drops the events
// of the current root epoch.
func (s *State) RecoveryBudget() Budget { return s.epochBase().Budget() }

// After returns the room that is certain to remain after appending the given
// number of events.
func (b Budget) After(events int) Budget {
	return Budget{Events: b.Events - events, Bytes: b.Bytes - events*maxEventBytes}
}

// Routine reports whether a rot and its dlg fit without using the emergency
// reserve. If not, the log can be rotated at most once more.
func (b Budget) Routine() bool { return b.Appends() >= 2*emergencyEvents }

// Emergency reports whether at most the emergency reserve is left.
func (b Budget) Emergency() bool { return b.Appends() <= emergencyEvents }

// Appends returns how many events of any kind are certain to fit.
func (b Budget) Appends() int {
	return max(0, min(b.Events, b.Bytes/maxEventBytes))
}

// admitDelegation refuses a dlg that would use the emergency reserve, unless it
// is the first dlg after an icp or a rot.
func (b Budget) admitDelegation(replaces bool) error {
	need := 1
	if replaces {
		need += emergencyEvents
	}
	if b.Appends() < need {
		return b.refuse("delegation")
	}
	return nil
}

// admitRotation refuses a rot that leaves no room for its dlg.
func (b Budget) admitRotation() error {
	if b.Appends() < emergencyEvents {
		return b.refuse("rotation")
	}
	return nil
}

func (b Budget) refuse(what string) error {
	return fault.New(fault.InvalidArgument, "no room for a %s: %d events and %d bytes are left in the log", what, b.Events, b.Bytes)
}
