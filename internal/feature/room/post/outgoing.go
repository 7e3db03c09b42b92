package post

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature/names"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// StateSkipped is the state of a member for whom no copy was queued. Such an element of
// [core.Outgoing.Copies] has a Reason and no MessageID. The outbox does not store it.
const StateSkipped = "skipped"

// The reasons for [StateSkipped] that are the user's own decision. Any other is an error code.
const (
	ReasonBlocked  = "blocked"
	ReasonPolicy   = "denied_by_policy"
	ReasonNotShown = "not_shown_for_approval" // see [EntrySkipped]
)

// ParseAddress returns the room's ID if to is a result of [Address].
func ParseAddress(to string) (roomID string, ok bool) {
	roomID, ok = strings.CutPrefix(to, Address(""))
	return roomID, ok && threadid.IsRoomID(roomID)
}

// IsWhole reports whether out is a post with its copies; see [core.Endpoint.OutgoingPost].
func IsWhole(out core.Outgoing) bool { return len(out.Copies) > 0 }

// Messages returns the outbox entries that deliver out: the copies of a post, or else out.
func Messages(out core.Outgoing) []core.Outgoing {
	if !IsWhole(out) {
		return []core.Outgoing{out}
	}
	return slices.DeleteFunc(slices.Clone(out.Copies), func(c core.Outgoing) bool { return c.State == StateSkipped })
}

// Lead returns the outbox entry whose state out has.
func Lead(out core.Outgoing) core.Outgoing {
	if i := slices.IndexFunc(out.Copies, func(c core.Outgoing) bool { return c.State == out.State }); i >= 0 {
		return out.Copies[i]
	}
	return out
}

// Address returns what stands for a room where the store expects an ACE ID.
func Address(roomID string) string { return names.RoomAddress(roomID) }
