package view

import (
	"strings"

	"github.com/ace-toolkit/ace/core"
)

// MissingCopies lists the members who have not confirmed a post. It separates the copies that
// are in flight from those that have failed.
type MissingCopies struct{ waiting, held, expired, failed []string }

// Add records the state of a member's copy. It ignores a delivered one.
func (m *MissingCopies) Add(member, state string) {
	switch state {
	case core.StateDelivered:
	case core.StateRelayed:
		m.waiting = append(m.waiting, member)
	case core.StateQueued:
		m.waiting = append(m.waiting, member+" (still in your outbox)")
	case core.StatePendingApproval:
		m.held = append(m.held, member)
	case core.StateExpired: // it may have arrived
		m.expired = append(m.expired, member+" (expired)")
	default:
		m.failed = append(m.failed, member+" ("+state+")")
	}
}

// Len returns the number of members.
func (m MissingCopies) Len() int {
	return len(m.waiting) + len(m.held) + len(m.expired) + len(m.failed)
}

// String returns a text such as "waiting for team/bob; failed for team/eve (rejected)".
func (m MissingCopies) String() string {
	var parts []string
	add := func(label string, members []string) {
		if len(members) > 0 {
			parts = append(parts, label+strings.Join(members, ", "))
		}
	}
	add("waiting for ", m.waiting)
	add("needs your approval for ", m.held)
	add("no receipt from ", m.expired)
	add("failed for ", m.failed)
	return strings.Join(parts, "; ")
}
