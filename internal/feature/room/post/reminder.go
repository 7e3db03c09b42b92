package post

import "github.com/ace-toolkit/ace/internal/feature/room/roomstate"

// A restored member has also lost the withdrawals that it has made itself, so the others remind it.
// A withdrawal has no signature. The owner's reminder is therefore a withdrawal of its own, and deletes
// the post. Any other member's has the role of a sharer, and only keeps the post from spreading.

// EntryWithdrawalReported says that its member reports a post as withdrawn, and that this identity has
// the post from a backup. Its Ref is the post's ID. The entry is deleted with a withdrawal of the post.
const EntryWithdrawalReported EntryKind = "withdrawal_reported"

// appendReminders adds a peer's withdrawals that have deleted a post here, unless list has that post.
func (tx Tx) appendReminders(list []withdrawBody, room roomstate.Room, peer string) ([]withdrawBody, error) {
	listed := map[postRef]bool{}
	for _, body := range list {
		listed[body.postRef] = true
	}
	body := withdrawBody{Room: room.ID, As: asSharer}
	if room.Owner == tx.Self {
		body.As = asOwner
	}
	err := tx.Rows("SELECT author, key FROM room_withdrawal WHERE room = ? AND +sender = ? AND +applied AND role <> ? AND key <> '' ORDER BY seq",
		[]any{room.ID, peer, asSharer}, func() error {
			if !listed[body.postRef] {
				list, listed[body.postRef] = append(list, body), true
			}
			return nil
		}, &body.Author, &body.Post)
	return list, err
}

// onReminder handles a sharer's withdrawal of a post that this identity has from a backup and can withdraw.
// It keeps the post out of shares and from late members, and tells the user.
func (tx Tx) onReminder(from string, body withdrawBody) error {
	room, err := tx.Room(body.Room)
	if err != nil || room.State != roomstate.Joined || !room.Has(from) || body.Author != tx.Self && room.Owner != tx.Self {
		return err
	}
	restoredAt, err := tx.restoredAt(room.ID)
	if err != nil || restoredAt == 0 {
		return err
	}
	postID := body.idIn(room.ID)
	stopped, err := tx.Exec("UPDATE post SET stopped = 1 WHERE id = ? AND NOT stopped AND written_at <= ?", postID, restoredAt)
	if err != nil || stopped == 0 {
		return err
	}
	return tx.addOnce(room.ID, Entry{Kind: EntryWithdrawalReported, Member: from, At: tx.Now, Ref: postID})
}

// restoredAt returns when this identity first fetched after its last restore, or 0 if it was not restored.
func (tx Tx) restoredAt(room string) (at int64, err error) {
	if open, _, err := tx.Store.OpenAbsence(tx.Now); err != nil || open.Restored { // this is that fetch
		return open.Until, err
	}
	_, err = tx.Row("SELECT coalesce(max(at), 0) / 1000 FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND member = ? AND +kind = ?",
		[]any{room, tx.Self, string(EntryRestored)}, &at)
	return at, err
}

// dropReminders deletes the entries that report a post as withdrawn.
func (tx Tx) dropReminders(room, postID string) error {
	return tx.Run("DELETE FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND +kind = ? AND ref = ?",
		room, string(EntryWithdrawalReported), postID)
}
