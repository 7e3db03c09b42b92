package store

import "strings"

// Message is a delivered message: the delivery record of 06#receive-pipeline
// step 10 and what the application reads.
type Message struct {
	MessageID  string
	Peer       string // the sender
	Type       string
	ThreadID   string
	Body       []byte // canonical JSON, nil when it is damaged
	SentAt     int64
	ReceivedAt int64
	Handled    bool
	HandledAt  int64 // when it was marked, or 0 if it is unhandled or the time is unknown
	HandledRun int   // the handler attempt that was running when it was marked, or 0
	Damaged    error // wraps [ErrDamaged] if the body cannot be decrypted

	WrittenAt  int64 // as the message states it, or 0; see [Message.TimeOfWriting]
	ValidUntil int64 // the message is expired from this time on; 0 means never
}

const messageColumns = `message_id, peer, type, thread_id, sealed, sent_at, received_at,
	handled, handled_at, handled_run, written_at, valid_until`

func (m *Message) fields() []any {
	return []any{&m.MessageID, &m.Peer, &m.Type, &m.ThreadID, &m.Body, &m.SentAt, &m.ReceivedAt,
		&m.Handled, &m.HandledAt, &m.HandledRun, &m.WrittenAt, &m.ValidUntil}
}

func (tx *Tx) scanMessage(r scanner) (m Message, err error) {
	err = r.Scan(m.fields()...)
	m.Body, m.Damaged = tx.openBody(messageTable, m.Peer, m.MessageID, m.Body)
	return m, err
}

// lastNumber is the highest seq ever assigned to a message.
const lastNumber = `(SELECT max(value, coalesce((SELECT max(seq) FROM message), 0)) FROM counter WHERE name = 'message_removed')`

// countUnhandled subtracts the handled and removed messages from all that were
// ever stored.
const countUnhandled = "SELECT " + lastNumber + " - value FROM counter WHERE name = 'handled'"

// AddMessage stores a delivered message, unless one with the same peer and
// message ID exists.
func (tx *Tx) AddMessage(m Message) error {
	added, err := tx.exec("INSERT INTO message (seq, "+messageColumns+") VALUES (1 + "+lastNumber+", ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING",
		m.MessageID, m.Peer, m.Type, m.ThreadID, tx.sealBody(messageTable, m.Peer, m.MessageID, m.Body),
		m.SentAt, m.ReceivedAt, m.Handled, m.HandledAt, m.HandledRun, m.WrittenAt, m.ValidUntil)
	if err != nil || added == 0 {
		return err
	}
	return tx.recordReceived(m)
}

// HasMessage reports whether there is a delivery record of a peer's message.
func (tx *Tx) HasMessage(peer, messageID string) (bool, error) {
	var one int
	return tx.get("SELECT 1 FROM message WHERE message_id = ? AND peer = ?", []any{messageID, peer}, &one)
}

// MessageFilter selects messages. Zero fields match everything.
type MessageFilter struct {
	Peer, Type, ThreadID string
	Unhandled            bool
	Since                int64 // received at or after
	Limit                int   // only the newest Limit messages
}

// filedUnder is the peer of a message's conversation. For a post it names the room.
const filedUnder = "(SELECT mail.peer FROM mail WHERE source = seq)"

// where returns the condition of a filter and its parameters.
func (f MessageFilter) where() (string, []any) {
	where, args := []string{"received_at >= ?"}, []any{f.Since}
	peer := "peer"
	if strings.HasPrefix(f.Peer, roomPrefix) {
		peer = filedUnder
	}
	for _, c := range [...]struct{ column, value string }{{peer, f.Peer}, {"type", f.Type}, {"thread_id", f.ThreadID}} {
		if c.value != "" {
			where, args = append(where, c.column+" = ?"), append(args, c.value)
		}
	}
	if f.Unhandled {
		where = append(where, "handled = 0")
	}
	return strings.Join(where, " AND "), args
}

// Messages returns the selected messages, oldest first.
func (tx *Tx) Messages(f MessageFilter) ([]Message, error) {
	where, args := f.where()
	limit := -1
	if f.Limit > 0 {
		limit = f.Limit
	}
	return rows(tx, tx.scanMessage, "SELECT "+messageColumns+" FROM (SELECT seq, "+messageColumns+" FROM message WHERE "+
		where+" ORDER BY seq DESC LIMIT ?) ORDER BY seq", append(args, limit)...)
}

// FirstMessage returns the oldest selected message and whether there is one. It
// skips damaged messages, so that they do not block the others.
func (tx *Tx) FirstMessage(f MessageFilter) (m Message, ok bool, err error) {
	where, args := f.where()
	for damaged := 0; ; damaged++ {
		list, err := rows(tx, tx.scanMessage, "SELECT "+messageColumns+" FROM message WHERE "+where+" ORDER BY seq LIMIT 1 OFFSET ?", append(args, damaged)...)
		if err != nil || len(list) == 0 {
			return Message{}, false, err
		}
		if list[0].Damaged == nil {
			return list[0], true, nil
		}
	}
}

// MessagesWithPrefix returns at most limit messages from peer, or from anyone if
// peer is "", whose message ID or post ID starts with prefix. prefix must consist of hex digits
// and hyphens.
func (tx *Tx) MessagesWithPrefix(prefix, peer string, limit int) ([]Message, error) {
	return rows(tx, tx.scanMessage, "SELECT "+messageColumns+" FROM message WHERE seq IN ("+receivedWithPrefix+`)
		AND (?3 = '' OR ?3 IN (peer, `+filedUnder+")) ORDER BY message_id, peer LIMIT ?4", prefix, prefix+"~", peer, limit)
}

// receivedWithPrefix selects the received messages with a message ID or a post ID from ?1 up to ?2.
const receivedWithPrefix = `SELECT seq FROM message WHERE message_id >= ?1 AND message_id < ?2
	UNION ALL SELECT seq FROM post AS p CROSS JOIN message AS m ON m.message_id = p.message_id AND m.peer = p.author WHERE p.id >= ?1 AND p.id < ?2`

// SetHandled marks a peer's message as handled at now and reports whether the
// message exists. An earlier mark is kept.
func (tx *Tx) SetHandled(peer, messageID string, now int64) (bool, error) {
	return tx.mark("UPDATE message SET "+setHandled+" WHERE message_id = ? AND peer = ?", now, messageID, peer)
}

// setHandled sets the mark and records the running handler attempt, if any.
const setHandled = `handled = 1, handled_at = CASE handled WHEN 0 THEN ? ELSE handled_at END,
	handled_run = CASE handled WHEN 0 THEN coalesce((SELECT attempts FROM handling h
		WHERE h.message_id = message.message_id AND h.peer = message.peer AND running), 0) ELSE handled_run END`

// UnsetHandled removes a message's mark and its handler attempts. It reports
// whether the message exists.
func (tx *Tx) UnsetHandled(peer, messageID string) (bool, error) {
	if _, err := tx.mark("DELETE FROM handling WHERE message_id = ? AND peer = ?", messageID, peer); err != nil {
		return false, err
	}
	return tx.mark("UPDATE message SET handled = 0, handled_at = 0, handled_run = 0 WHERE message_id = ? AND peer = ?", messageID, peer)
}

func (tx *Tx) mark(query string, args ...any) (found bool, err error) {
	err = tx.unversioned(func() error {
		n, err := tx.exec(query, args...)
		found = n > 0
		return err
	})
	return found, err
}

// SetAllHandled marks the messages from peer, or from anyone if peer is "", as
// handled at now. It returns how many were newly marked.
func (tx *Tx) SetAllHandled(peer string, now int64) (n int64, err error) {
	err = tx.unversioned(func() error {
		n, err = tx.exec("UPDATE message SET "+setHandled+" WHERE handled = 0 AND (? = '' OR ? IN (peer, "+filedUnder+"))", now, peer, peer)
		return err
	})
	return n, err
}

// CountUnhandled returns how many messages are not marked as handled.
func (tx *Tx) CountUnhandled() (int64, error) {
	var n int64
	_, err := tx.get(countUnhandled, nil, &n)
	return n, err
}
