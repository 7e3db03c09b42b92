package mailbox

import "slices"

const (
	// clockTolerance is how many seconds the clocks of two identities may differ. A relay
	// accepts 300 seconds in either direction from each of them.
	clockTolerance = 600
	// maxMove is how many earlier arrivals a late message may pass. The time of writing is the
	// sender's claim, so it must not bury a new message in the history.
	maxMove = 40
)

// InOrderOfWriting returns the messages of w as a screen shows them. A received message stands
// before the first one that was certainly written after it.
func (w Window) InOrderOfWriting() []Message {
	ordered := make([]Message, 0, len(w.Messages))
	for _, m := range w.Messages {
		place := max(len(ordered)-maxMove, 0)
		for place < len(ordered) && !m.wasOvertakenBy(&ordered[place]) {
			place++
		}
		ordered = slices.Insert(ordered, place, m)
	}
	return ordered
}

// wasOvertakenBy reports whether a message that was stored before m was written after it.
func (m *Message) wasOvertakenBy(other *Message) bool {
	clockWasSetBack := other.At > m.At
	if m.Outgoing || clockWasSetBack {
		return false
	}

	if other.Outgoing { // a slow clock must not put an answer before its question
		return other.At > m.ShownAt()+clockTolerance
	}
	return other.ShownAt() > m.ShownAt()
}
