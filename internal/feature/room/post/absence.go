package post

import (
	"strconv"

	"github.com/ace-toolkit/ace/core/store"
)

// The kinds of the local entries about days from which posts may be missing. Member is this
// identity, At is the end of those days, and Ref is their start in Unix seconds.
const (
	EntryAway     EntryKind = "away"
	EntryRestored EntryKind = "restored"
)

// Returned adds an absence to the timeline of each room that this identity is in. It sends
// nothing, so a team that returns at once causes no extra traffic.
func (tx Tx) Returned(a store.Absence) error {
	e := Entry{Kind: EntryAway, Member: tx.Self, At: a.Until, Ref: strconv.FormatInt(a.From, 10)}
	if a.Restored {
		e.Kind = EntryRestored
	}
	rooms, err := tx.Texts("SELECT id FROM room WHERE state = 'member' /* scans: once after an absence */")
	for i := 0; err == nil && i < len(rooms); i++ {
		err = tx.addEntry(rooms[i], e)
	}
	return err
}

// Absence returns the absence that an entry is about. It reports false for another entry.
func (e Entry) Absence() (store.Absence, bool) {
	if e.Kind != EntryAway && e.Kind != EntryRestored {
		return store.Absence{}, false
	}
	from, _ := strconv.ParseInt(e.Ref, 10, 64) // Returned has written it
	return store.Absence{From: from, Until: e.At, Restored: e.Kind == EntryRestored}, true
}
