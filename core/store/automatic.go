package store

const (
	// automaticSeconds is how long an automatic message is counted.
	automaticSeconds = 86400
	// chainPauseSeconds is the pause after which a chain of replies has ended.
	chainPauseSeconds = 3600
)

// AddAutomatic records that an agent or a handler queued a message to a peer. The
// message extends the peer's [ReplyChain] if it is the first, or if the peer has
// written since the previous one.
func (tx *Tx) AddAutomatic(peer string, now int64) error {
	if err := tx.run("INSERT INTO automatic VALUES (?, ?)", peer, now); err != nil {
		return err
	}
	return tx.run(`INSERT INTO reply_chain VALUES (?1, 1, ?2, ?2, 0) ON CONFLICT DO UPDATE SET
		replies = iif(last_at <= ?3, 1, replies + answered), started_at = iif(last_at <= ?3, ?2, started_at),
		last_at = iif(answered OR last_at <= ?3, ?2, last_at), answered = 0`, peer, now, now-chainPauseSeconds)
}

// CountAutomatic returns how many automatic messages were queued in the given number of
// seconds before now, at most a day. It counts those to peer, or all if peer is "". It
// also counts those dated up to that far ahead, because another process may have read
// the clock later.
func (tx *Tx) CountAutomatic(peer string, seconds, now int64) (n int64, err error) {
	_, err = tx.get("SELECT count(*) FROM automatic WHERE at > ?2 AND at < ?3 AND (?1 = '' OR peer = ?1)", []any{peer, now - seconds, now + seconds}, &n)
	return n, err
}

// ReplyChain is an exchange in which an agent or a handler answers one peer, while the
// owner neither writes to that peer nor approves a message to it.
type ReplyChain struct {
	Peer              string
	Replies           int64
	StartedAt, LastAt int64
}

// ReplyChains returns the chains with at least the given number of replies that have
// not paused for an hour at now, longest first.
func (tx *Tx) ReplyChains(replies, now int64) ([]ReplyChain, error) {
	return rows(tx, func(r scanner) (c ReplyChain, err error) {
		return c, r.Scan(&c.Peer, &c.Replies, &c.StartedAt, &c.LastAt)
	}, "SELECT peer, replies, started_at, last_at FROM reply_chain WHERE replies >= ? AND last_at > ? ORDER BY replies DESC, peer", replies, now-chainPauseSeconds)
}

// EndReplyChain forgets the chain with a peer.
func (tx *Tx) EndReplyChain(peer string) error {
	return tx.run("DELETE FROM reply_chain WHERE peer = ?", peer)
}

// PruneAutomatic removes the counts and chains that no longer matter at now.
func (tx *Tx) PruneAutomatic(now int64) error {
	if err := tx.run("DELETE FROM automatic WHERE at <= ?", now-automaticSeconds); err != nil {
		return err
	}
	return tx.run("DELETE FROM reply_chain WHERE last_at <= ?", now-chainPauseSeconds)
}
