package rekey

import (
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// Plan describes a key change. Events are appended to the log and supersede
// the Dropped ones.
type Plan struct {
	Name         string  `json:"name"`
	ACEID        string  `json:"ace_id"`
	Events       []Event `json:"events"`
	Dropped      []Event `json:"dropped"`
	KeyExpiresAt int64   `json:"key_expires_at"`
	// ShortensKeyLife is true if a renewal or rotation replaces a key that would last longer.
	ShortensKeyLife bool `json:"shortens_key_life"`
	// ExtraKeys is how many of a recovery's delegations are for keys that it destroys at once.
	ExtraKeys int `json:"extra_keys"`
	// NextRoot is the file of the new next root, null when the root stays.
	NextRoot *string `json:"next_root"`
	// NextRootDigest is set instead if the new next root is held elsewhere.
	NextRootDigest *string `json:"next_root_digest"`
	Budget         Budget  `json:"budget_after"`
	// RelayChecked is true if the home relay was checked for a newer log.
	RelayChecked  bool         `json:"relay_checked"`
	PermitsVoided *int         `json:"permits_voided"` // null if there is no store to count them in
	Refreshes     int          `json:"refreshes"`
	ClosedPeers   []ClosedPeer `json:"closed_peers"`
	NotTakenOver  []Omitted    `json:"not_taken_over"`
}

// Event is an event of the key event log.
type Event struct {
	Seq  int64  `json:"seq"`
	Type string `json:"type"`
}

// Budget is the room left in a log. Appends is the number of events that are
// certain to fit. Emergency is true if at most one rotation fits.
type Budget struct {
	Events    int  `json:"events_left"`
	Bytes     int  `json:"bytes_left"`
	Appends   int  `json:"appends_left"`
	Emergency bool `json:"emergency"`
}

// NewBudget describes the room of a log.
func NewBudget(b kel.Budget) Budget {
	return Budget{Events: b.Events, Bytes: b.Bytes, Appends: b.Appends(), Emergency: b.Emergency()}
}

func (b Budget) String() string {
	text := fmt.Sprintf("%s, %s", view.Count(b.Appends, "event"), view.Count(b.Bytes, "byte"))
	if b.Emergency {
		text += " (reserved for emergencies)"
	}
	return text
}

// ClosedPeer is a contact that may be unable to reach the identity after a key change.
type ClosedPeer struct {
	ACEID string  `json:"ace_id"`
	Name  *string `json:"name"`
	Known bool    `json:"known"` // its card says closed; false if no card is stored
	Lost  bool    `json:"lost"`  // we hold no valid permit with which to send it a new one

	Reconnects bool `json:"-"` // the identity has enabled reconnecting, so the contact comes back
	Sealed     bool `json:"-"` // the descriptor will carry its new permit if no packet can
}

// Omitted is something that a recovery does not restore, with
// the command that sets it again. The command contains no value from the relay, because
// a thief may have chosen it.
type Omitted struct {
	What    string `json:"what"`
	Command string `json:"command"`
}

// droppedKey is the seq of the last signing key that the change drops, -1 for none.
func (p Plan) droppedKey() int64 {
	for _, e := range slices.Backward(p.Dropped) {
		if e.Type == kel.Delegation {
			return e.Seq
		}
	}
	return -1
}

// lastSeq is the seq of the last event that the change appends.
func (p Plan) lastSeq() int64 { return p.Events[len(p.Events)-1].Seq }

// setEvents records the events to append to log after the given seq, the events that
// they supersede, and the room that they leave.
func (p *Plan) setEvents(log *kel.State, after int64, budget kel.Budget, types ...string) {
	p.Events = nil
	for i, t := range types {
		p.Events = append(p.Events, Event{after + int64(i) + 1, t})
	}
	p.Dropped = []Event{}
	for _, e := range log.Events()[after+1:] {
		p.Dropped = append(p.Dropped, Event{e.Seq, e.Type})
	}
	p.Budget = NewBudget(budget.After(len(types)))
}
