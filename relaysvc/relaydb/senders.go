package relaydb

import (
	"context"
	"database/sql"

	"github.com/ace-toolkit/ace/core/wire"
)

// QueueShare is one sender's part of a recipient's queue.
type QueueShare struct {
	Sender         string // ACE ID
	Entries, Bytes int64
	OldestAt       int64 // when the relay accepted the oldest of these packets
}

// An entry has no time of arrival, but its lifetime is fixed (07#send).
const selectShares = `
SELECT 'ace:sha256:' || lower(hex(sender)), count(*), sum(size), min(expires_at - iif(stranger, ?, ?)) AS oldest
FROM entries WHERE identity = (SELECT id FROM identities WHERE ace_id = ?) AND expires_at > ?
GROUP BY sender ORDER BY oldest, min(seq)`

// QueueShares returns the senders of the unexpired packets in an identity's queue. The sender of
// the oldest packet comes first. It reads no packet.
func (d *DB) QueueShares(ctx context.Context, aceID string, now int64) ([]QueueShare, error) {
	var shares []QueueShare
	args := []any{int64(wire.ContactRequestTTLSeconds), int64(wire.OfflineWindowSeconds), aceID, now}
	err := d.each(ctx, selectShares, args, func(rows *sql.Rows) (bool, error) {
		var s QueueShare
		if err := rows.Scan(&s.Sender, &s.Entries, &s.Bytes, &s.OldestAt); err != nil {
			return false, err
		}
		shares = append(shares, s)
		return true, nil
	})
	return shares, err
}
