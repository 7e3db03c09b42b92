// Package roomstate is a read-only view of the membership of rooms. It is all that posts and
// mentions know of the members. Package room changes the membership.
package roomstate

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// State says whether this identity belongs to a room.
type State string

// The states of a [Room].
const (
	Joined  = State(roster.Joined)
	Left    = State(roster.Left)
	Removed = State(roster.Removed)
	// Unknown is a room of which this identity has only received posts.
	Unknown State = "unknown"
)

// Room is a room to which this identity belongs, or once belonged.
type Room struct {
	ID      string
	Name    string // local and unique
	Title   string // the owner's name for the room; untrusted
	State   State
	Owner   string   // ACE ID
	Number  int64    // of the roster in force
	Members []Member // present and former ones, in the order of joining
}

// Member is one entry of a roster.
type Member struct {
	ACEID string `json:"aceId"`
	Name  string `json:"name"` // unique in the room; untrusted
	Relay string `json:"relay"`
	// Joined is the number of the roster that added the member. It rises if the member
	// joins again.
	Joined   int64 `json:"joined"`
	JoinedAt int64 `json:"joinedAt"` // by the owner's clock
	Gone     bool  `json:"gone,omitempty"`
}

// Present returns the members who have not left or been removed.
func (r Room) Present() (present []Member) {
	for _, m := range r.Members {
		if !m.Gone {
			present = append(present, m)
		}
	}
	return present
}

// Member returns the present or former member with an ACE ID.
func (r Room) Member(aceID string) (Member, bool) {
	for _, m := range r.Members {
		if m.ACEID == aceID {
			return m, true
		}
	}
	return Member{}, false
}

// Has reports whether an identity is a present member.
func (r Room) Has(aceID string) bool {
	m, ok := r.Member(aceID)
	return ok && !m.Gone
}

// ErrNotMember is the cause of the error of [Room.CheckJoined].
var ErrNotMember = roster.ErrNotMember

// CheckJoined fails unless this identity belongs to the room. Code: not_permitted.
func (r Room) CheckJoined() error {
	if r.State != Joined {
		return fault.Wrapf(fault.NotPermitted, ErrNotMember, "room %s", cmp.Or(r.Name, r.ID))
	}
	return nil
}
