package task

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/profile"
)

// State is the stage that a task has reached.
type State string

// The states.
const (
	Idle      State = "idle"     // the task does not exist
	Invited   State = "invited"  // there is no proposal yet
	Proposed  State = "proposed" // the latest proposal awaits a response
	Declined  State = "declined" // the latest proposal was rejected; another may follow
	Accepted  State = "accepted"
	Confirmed State = "confirmed"
	Cancelled State = "cancelled"
)

// Final reports whether no message follows the state.
func (s State) Final() bool { return s == Confirmed || s == Cancelled }

// Role is a party of a task.
type Role string

// The roles.
const (
	Inviter Role = "inviter"
	Invitee Role = "invitee"
)

func (r Role) other() Role {
	if r == Inviter {
		return Invitee
	}
	return Inviter
}

func roleOf(t profile.Thread, aceID string) Role {
	if t.Length == 0 || t.Opener == aceID {
		return Inviter
	}
	return Invitee
}

// Move is a message that a task allows: its type, its sender and the resulting
// state. An invite with terms leads to Proposed instead of Invited.
type Move struct {
	Type string
	By   Role
	To   State
}

// Status is where a task stands.
type Status struct {
	State   State
	Version int  // of the latest proposal; 0 if there is none
	Last    Role // sender of the latest message
}

// StatusOf returns the status of a thread that [Rule] has recorded.
func StatusOf(t profile.Thread) Status {
	if t.Length == 0 {
		return Status{State: Idle}
	}
	state, number, _ := strings.Cut(t.State, "/")
	version, _ := strconv.Atoi(number) // written by stored
	return Status{State: State(state), Version: version, Last: roleOf(t, t.Head.From)}
}

// stored returns the thread state that StatusOf reads, such as proposed/3. The
// version is part of it because the history has no message bodies.
func (s Status) stored() string { return fmt.Sprintf("%s/%d", s.State, s.Version) }

// Next returns the messages that the task allows.
func (s Status) Next() []Move {
	either := func(messageType string, to State) []Move {
		return []Move{{messageType, Inviter, to}, {messageType, Invitee, to}}
	}
	var next []Move
	switch s.State {
	case Idle:
		return []Move{{Invite, Inviter, Invited}}
	case Invited, Declined:
		next = either(Proposal, Proposed)
	case Proposed:
		next = append([]Move{{Accept, s.Last.other(), Accepted}, {Reject, s.Last.other(), Declined}}, either(Proposal, Proposed)...)
	case Accepted:
		next = either(Confirm, Confirmed)
	default:
		return nil
	}
	return append(next, either(Cancel, Cancelled)...)
}

// Awaited returns the party that is expected to answer. It returns "" if neither
// is, as when either may confirm.
func (s Status) Awaited() Role {
	if s.State == Invited || s.State == Proposed || s.State == Declined {
		return s.Last.other()
	}
	return ""
}

// VersionFor returns the version that a message of the given type must state now,
// and whether the type has that member.
func (s Status) VersionFor(messageType string) (version int, ok bool) {
	switch messageType {
	case Proposal:
		return s.Version + 1, true
	case Accept, Reject, Confirm:
		return s.Version, true
	}
	return 0, false
}
