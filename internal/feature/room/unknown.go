package room

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// A post can arrive for a room that this identity does not have: it may be joining that room, or
// it may have lost its data. Such a post is no private message, so it waits in a room with the
// state Unknown. That room has a name and a timeline, but no members. [txn.room] does not find it.

const (
	unknownName     = "unknown-room"
	maxUnknownRooms = 20 // any contact can name a room
)

const emptyUnknownRooms = "SELECT id FROM room AS r WHERE state = 'unknown' AND NOT EXISTS (SELECT 1 FROM post WHERE room = r.id) /* scans: once for each unknown room */"

// addUnknownRoom adds a room for its first post. It deletes the unknown rooms that have none left.
func (tx txn) addUnknownRoom(id string) error {
	for _, query := range []string{"DELETE FROM alias WHERE room IN (" + emptyUnknownRooms + ")", "DELETE FROM room WHERE id IN (" + emptyUnknownRooms + ")"} {
		if err := tx.Run(query); err != nil {
			return err
		}
	}
	others, err := tx.Texts("SELECT id FROM room WHERE state = 'unknown' /* scans: once for each unknown room */")
	if err != nil || len(others) >= maxUnknownRooms {
		return cmp.Or[error](err, fault.New(fault.NotPermitted, "the recipient does not have the room"))
	}
	for n := 1; ; n++ {
		name := roster.Numbered(unknownName, n)
		if holder, err := tx.holderOf(name, id, true); err != nil {
			return err
		} else if holder != "" {
			continue
		}
		if err := tx.saveName(id, name); err != nil {
			return err
		}
		return tx.Run("UPDATE room SET title = ?, state = 'unknown' WHERE id = ?", unknownName, id)
	}
}

// roomOrUnknown is [txn.room], and also finds a room with the state Unknown.
func (tx txn) roomOrUnknown(id string) (r Room, found bool, err error) {
	if r, found, err = tx.room(id); err != nil || found {
		return r, found, err
	}
	if found, err = tx.Row("SELECT name FROM room WHERE id = ?", []any{id}, &r.Name); found {
		r.ID, r.State = id, Unknown
	}
	return r, found, err
}

// askForRoom tells the author of a post that this identity lacks its room. An owner answers with
// the roster, which is an invitation here.
func (tx txn) askForRoom(room, author string) error {
	if _, invited, err := tx.invitation(room, author, false); err != nil || invited {
		return err
	}
	return tx.queue().Ensure(tx.newTask(room, author, reportType))
}
