package store

// Parked is the NextAttemptAt of a pending entry that has no retry schedule, because its peer
// is absent. It is later than every time, so the queries for due entries do not read it.
const Parked = 1 << 62

// parked is [Parked] in SQL.
const parked = "4611686018427387904"

// isTextCopy matches the Outbox entries that deliver the text of a post.
const isTextCopy = "+type = 'ace:text:1' AND EXISTS (SELECT 1 FROM room_copy WHERE message_id = outbox.message_id)"

// AbsentPeer is the state of the copies of posts that wait for a peer.
type AbsentPeer struct {
	Peer       string
	Probe      string // the copy that stays on the retry schedule; "" if the peer is not absent
	FreshUntil int64  // until then, a relay has a recent packet of every parked copy
	ResumedAt  int64  // when the last absence ended, or 0
}

// AbsentPeer returns the state of a peer, which is zero apart from Peer if none is stored.
func (tx *Tx) AbsentPeer(peer string) (a AbsentPeer, err error) {
	a.Peer = peer
	_, err = tx.get("SELECT probe, held_until, resumed_at FROM absent_peer WHERE peer = ?", []any{peer}, &a.Probe, &a.FreshUntil, &a.ResumedAt)
	return a, err
}

// SetAbsentPeer stores the state of a peer.
func (tx *Tx) SetAbsentPeer(a AbsentPeer) error {
	return tx.run("INSERT OR REPLACE INTO absent_peer VALUES (?, ?, ?, ?)", a.Peer, a.Probe, a.FreshUntil, a.ResumedAt)
}

// PeersWithoutProbe returns the absent peers whose probe is no longer pending.
func (tx *Tx) PeersWithoutProbe() ([]string, error) {
	return rows(tx, scanPeer, `SELECT peer FROM absent_peer WHERE probe <> ''
		AND NOT EXISTS (SELECT 1 FROM outbox WHERE message_id = probe AND +state = 'pending')`)
}

// PruneAbsentPeers forgets the absences that ended at or before until.
func (tx *Tx) PruneAbsentPeers(until int64) error {
	return tx.run("DELETE FROM absent_peer WHERE probe = '' AND resumed_at <= ?", until)
}

// scheduledCopies matches the text copies for the peer ?1 that have had an attempt and are due
// by ?4, apart from the probe ?2.
const scheduledCopies = "state = 'pending' AND next_attempt_at <= ?4 AND +peer = ?1 AND +message_id <> ?2 AND +attempts > 0 AND " + isTextCopy

// ParkCopies parks a peer's text copies that are due at now and were first attempted at or before
// started, apart from the probe. It returns their number.
func (tx *Tx) ParkCopies(a AbsentPeer, started, now int64) (int64, error) {
	return tx.exec("UPDATE outbox SET next_attempt_at = "+parked+" WHERE "+scheduledCopies+" AND +first_attempt_at <= ?3", a.Peer, a.Probe, started, now)
}

// acceptedAt is when a relay last accepted an Outbox entry.
const acceptedAt = "(SELECT max(at) FROM attempt WHERE message_id = outbox.message_id AND code = '')"

// ParkRelayedCopies parks a peer's text copies that a relay has accepted at or after since,
// apart from the probe. It returns the oldest of their latest acceptances, or now if there is none.
func (tx *Tx) ParkRelayedCopies(a AbsentPeer, since, now int64) (oldest int64, err error) {
	times, err := rows(tx, scanSeq, "UPDATE outbox SET next_attempt_at = "+parked+" WHERE "+scheduledCopies+" AND "+acceptedAt+" >= ?3 RETURNING "+acceptedAt,
		a.Peer, a.Probe, since, int64(Parked-1))
	oldest = now
	for _, at := range times {
		oldest = min(oldest, at)
	}
	return oldest, err
}

// ResumeCopies makes a peer's probe due at now, and its text copies that are parked or have failed.
func (tx *Tx) ResumeCopies(a AbsentPeer, now int64) error {
	return tx.run("UPDATE outbox SET next_attempt_at = ?3 WHERE state = 'pending' AND next_attempt_at > ?3 AND +peer = ?1 AND "+isTextCopy+
		" AND (+message_id = ?2 OR +next_attempt_at = "+parked+" OR last_error <> '')", a.Peer, a.Probe, now)
}
