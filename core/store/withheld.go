package store

// maxWithheld is how many messages are withheld at most.
const maxWithheld = 10_000

// Withheld is a delivered message that is held in quarantine.
type Withheld struct {
	Number int64 // quarantine number, assigned by the store
	Message
}

const withheldColumns = "number, message_id, peer, type, thread_id, sealed, sent_at, received_at, written_at, valid_until"

func (w *Withheld) fields() []any {
	return []any{&w.Number, &w.MessageID, &w.Peer, &w.Type, &w.ThreadID, &w.Body, &w.SentAt, &w.ReceivedAt,
		&w.WrittenAt, &w.ValidUntil}
}

func (tx *Tx) scanWithheld(r scanner) (w Withheld, err error) {
	err = r.Scan(w.fields()...)
	w.Body, w.Damaged = tx.openBody(withheldTable, w.Peer, w.MessageID, w.Body)
	return w, err
}

// nextInQuarantine allocates a quarantine number.
func (tx *Tx) nextInQuarantine() (n int64, err error) {
	_, err = tx.get("UPDATE counter SET value = value + 1 WHERE name = 'quarantine' RETURNING value", nil, &n)
	return n, err
}

// AddWithheld quarantines a delivered message, unless it is already there.
// Beyond 10,000 messages, it evicts the oldest one from the sender with the
// most, so that one sender cannot displace the others. It returns the evicted
// message, or nil.
func (tx *Tx) AddWithheld(m Message) (gone *Withheld, err error) {
	n, err := tx.nextInQuarantine()
	if err != nil {
		return nil, err
	}
	err = tx.run("INSERT INTO withheld ("+withheldColumns+") VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING",
		n, m.MessageID, m.Peer, m.Type, m.ThreadID, tx.sealBody(withheldTable, m.Peer, m.MessageID, m.Body),
		m.SentAt, m.ReceivedAt, m.WrittenAt, m.ValidUntil)
	if err != nil || n <= maxWithheld {
		return nil, err
	}
	var oldest, kept int64
	found, err := tx.get("SELECT min(number), sum(count(*)) OVER () FROM withheld GROUP BY peer ORDER BY count(*) DESC, 1 LIMIT 1", nil, &oldest, &kept)
	if err != nil || !found || kept <= maxWithheld {
		return nil, err
	}
	w, found, err := tx.WithheldMessage(oldest)
	if err == nil && found {
		_, err = tx.DropWithheld(oldest)
	}
	return &w, err
}

// HasWithheld reports whether a peer's message is withheld.
func (tx *Tx) HasWithheld(peer, messageID string) (bool, error) {
	var one int
	return tx.get("SELECT 1 FROM withheld WHERE message_id = ? AND peer = ?", []any{messageID, peer}, &one)
}

// CountQuarantined returns how many messages and packets are in quarantine.
func (tx *Tx) CountQuarantined() (n int, err error) {
	_, err = tx.get("SELECT (SELECT count(*) FROM withheld) + (SELECT count(*) FROM quarantine)", nil, &n)
	return n, err
}

// WithheldMessages returns the withheld messages, oldest first.
func (tx *Tx) WithheldMessages() ([]Withheld, error) {
	return rows(tx, tx.scanWithheld, "SELECT "+withheldColumns+" FROM withheld ORDER BY number")
}

// WithheldMessage returns a withheld message and whether there is one of that
// number.
func (tx *Tx) WithheldMessage(number int64) (w Withheld, ok bool, err error) {
	list, err := rows(tx, tx.scanWithheld, "SELECT "+withheldColumns+" FROM withheld WHERE number = ?", number)
	if err != nil || len(list) == 0 {
		return Withheld{}, false, err
	}
	return list[0], true, nil
}

// DropWithheld removes a withheld message, and reports whether there was one. It
// records the ID unless the message was released, so that [Tx.WasDeleted] recognises
// a retry.
func (tx *Tx) DropWithheld(number int64) (bool, error) {
	if err := tx.run("INSERT OR REPLACE INTO deleted SELECT message_id, peer, received_at FROM withheld AS w WHERE number = ?"+
		" AND NOT EXISTS (SELECT 1 FROM message WHERE message_id = w.message_id AND peer = w.peer)", number); err != nil {
		return false, err
	}
	n, err := tx.exec("DELETE FROM withheld WHERE number = ?", number)
	return n > 0, err
}
