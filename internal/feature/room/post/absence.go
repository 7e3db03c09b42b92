package post

import (
	"context"
	"strconv"

	"github.com/ace-toolkit/ace/core/store"
)

// The kinds of the local entries about days from which posts may be missing. Member is this
// identity, At is the end of those days, and Ref is their start in Unix seconds.
const (
	EntryAway     EntryKind = "away"
	EntryRestored EntryKind = "restored"
)

// mergeSeconds is the time between two absences below which they share an entry. A person who
// runs ace about once a week would otherwise get a new one in most weeks.
const mergeSeconds = 7 * 86400

// Returned adds an absence to the timeline of each room that this identity is in. It sends
// nothing, so a team that returns at once causes no extra traffic.
func (tx Tx) Returned(a store.Absence) error {
	rooms, err := tx.Texts("SELECT id FROM room WHERE state = 'member' /* scans: once after an absence */")
	for i := 0; err == nil && i < len(rooms); i++ {
		err = tx.addAbsence(rooms[i], a)
	}
	return err
}

// addAbsence adds the entry for an absence. That of a recent absence is replaced by one for both.
// A restore always has its own, because withdrawals refer to its time.
func (tx Tx) addAbsence(room string, a store.Absence) error {
	kind := EntryRestored
	if !a.Restored {
		kind = EntryAway
		recent, err := tx.absences(room, a.From-mergeSeconds)
		for _, e := range recent {
			if earlier, _ := e.Absence(); err == nil && !earlier.Restored {
				a.From = min(a.From, earlier.From)
				err = tx.Run("DELETE FROM room_entry WHERE seq = ?", e.Place.Seq)
			}
		}
		if err != nil {
			return err
		}
	}
	return tx.addEntry(room, Entry{Kind: kind, Member: tx.Self, At: a.Until, Ref: strconv.FormatInt(a.From, 10)})
}

// absences returns the entries of the absences and restores that have ended since a time, oldest first.
func (tx Tx) absences(room string, since int64) ([]Entry, error) {
	return tx.entries("SELECT "+entryColumns+`, 0 FROM room_entry AS e INDEXED BY room_entry_change
		WHERE kind <> 'post' AND room = ? AND member = ? AND at >= ? AND +kind IN (?, ?) ORDER BY at`,
		room, tx.Self, since*1000, string(EntryAway), string(EntryRestored))
}

// Absences returns the absences and restores in a room's timeline that have ended since a time, oldest first.
func (r Posts) Absences(ctx context.Context, roomID string, since int64) (list []store.Absence, err error) {
	err = r.view(ctx, func(tx Tx) error {
		entries, err := tx.absences(roomID, since)
		for _, e := range entries {
			a, _ := e.Absence()
			list = append(list, a)
		}
		return err
	})
	return list, err
}

// Absence returns the absence that an entry is about. It reports false for another entry.
func (e Entry) Absence() (store.Absence, bool) {
	if e.Kind != EntryAway && e.Kind != EntryRestored {
		return store.Absence{}, false
	}
	from, _ := strconv.ParseInt(e.Ref, 10, 64) // Returned has written it
	return store.Absence{From: from, Until: e.At, Restored: e.Kind == EntryRestored}, true
}
