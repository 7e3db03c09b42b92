package store

import (
	"cmp"
	"math"
)

// WalkMessages calls visit for at most f.Limit selected messages, until it
// returns false. Unhandled messages come oldest first, so that they can be
// processed in order; any other selection comes newest first. behind is a
// position from an earlier call of visit, or 0 to start at the beginning.
func (tx *Tx) WalkMessages(f MessageFilter, behind int64, visit func(position int64, m Message) bool) error {
	where, args := f.where()
	query := "SELECT seq, " + messageColumns + " FROM message INDEXED BY message_unhandled WHERE " + where + " AND seq > ? ORDER BY seq LIMIT 1"
	if !f.Unhandled {
		query = "SELECT seq, " + messageColumns + " FROM message NOT INDEXED WHERE " + where + " AND seq < ? ORDER BY seq DESC LIMIT 1"
		behind = cmp.Or(behind, math.MaxInt64)
	}
	for range f.Limit { // one row at a time, because a body may have a megabyte
		var m Message
		found, err := tx.get(query, append(args, behind), append([]any{&behind}, m.fields()...)...)
		if err != nil || !found {
			return err
		}
		m.Body, m.Damaged = tx.openBody(messageTable, m.Peer, m.MessageID, m.Body)
		if !visit(behind, m) {
			break
		}
	}
	return nil
}
