package store

// The states of an [OutboxEntry] (06#outbox-sender).
const (
	Pending         = "pending"
	Delivered       = "delivered"
	Rejected        = "rejected"
	Expired         = "expired"
	PendingApproval = "pending_approval" // waiting for the owner's approval to enter the Outbox
)

// OutboxEntry is one message of the Outbox (06#outbox-sender).
type OutboxEntry struct {
	MessageID      string
	Peer           string
	Content        []byte // canonical private content without protocol members; nil if damaged
	Type           string
	ThreadID       string
	RequestID      string // local idempotency key, or ""
	CreatedAt      int64
	State          string
	Attempts       int
	FirstAttemptAt int64  // 0 before the first attempt; that of a file's content counts
	NextAttemptAt  int64  // may be [Parked]
	ClaimedUntil   int64  // when the running attempt's claim expires, or when the last was stopped; 0 for none
	Prekey         string // of the latest attempt; "" if it built no packet
	PrekeyIsPeer   bool   // that prekey was a peer prekey
	Relay          string // that last accepted it, or ""
	SettledAt      int64  // 0 while pending
	Abandoned      bool
	RemoteCode     string
	LastError      string
	Secret         string // the kind and the place of the secret for which it was held, or ""
	HeldAt         int64  // when it was held for approval, or 0
	HeldUntil      int64  // when it is rejected unless approved, or 0
	Reason         string // why it is stalled or how its owner ended it, or ""
	Deadline       int64  // when the sender wants the retries to stop, or 0
	Restored       bool   // a backup stopped it, and its owner has neither retried nor abandoned it since
	Control        bool   // a bundled feature queued it for its own purposes; it is not the owner's mail
	Damaged        error  // wraps [ErrDamaged] if the content cannot be decrypted

	ValidUntil int64 // from this time on, the recipient must not act on it; 0 means never
	Enforced   bool  // the recipient could enforce ValidUntil when the message was queued
}

const (
	// outboxHead are the columns of an entry without its content.
	outboxHead = `message_id, peer, type, thread_id, request_id, created_at, state, attempts, first_attempt_at,
	next_attempt_at, claimed_until, prekey, prekey_is_peer, relay, settled_at, abandoned, remote_code, last_error,
	held_at, held_until, reason, deadline, restored, control, secret, valid_until, enforced`
	// outboxColumns adds whether the content is the text of a post, and the content.
	outboxColumns = outboxHead + `, length(sealed) = 0,
	iif(length(sealed) > 0, sealed, coalesce((SELECT p.sealed FROM ` + postOfCopy + ` WHERE c.message_id = outbox.message_id), x''))`
)

// LongestDelay is the maximum backoff between two attempts, in seconds
// (06#outbox-sender). Only a relay can ask for more.
const LongestDelay = 3600

// postponed matches pending entries that were scheduled by a clock that was
// ahead. Their next attempt is more than ?2 (LongestDelay) after ?1 (now), and
// no attempt up to ?1 + ?2 set that time. The margin allows for an attempt that
// another process made after the clock was read.
const postponed = `state = 'pending' AND next_attempt_at > ?1 + ?2 AND next_attempt_at < ` + parked + ` AND NOT EXISTS (SELECT 1 FROM attempt
	WHERE attempt.message_id = outbox.message_id AND attempt.next_attempt_at = outbox.next_attempt_at AND attempt.at <= ?1 + ?2)`

const (
	selectPending = "SELECT " + outboxColumns + " FROM outbox WHERE state = 'pending' AND next_attempt_at <= ? ORDER BY +seq"
	selectDue     = "SELECT message_id, peer, claimed_until FROM outbox WHERE state = 'pending' AND next_attempt_at <= ? AND NOT " + awaitsParts + " ORDER BY +seq"
	selectStarted = "SELECT " + outboxColumns + " FROM outbox WHERE state = 'pending' AND attempts > 0 AND deadline = 0 AND first_attempt_at <= ? ORDER BY first_attempt_at, seq"
	selectHeld    = "SELECT " + outboxColumns + " FROM outbox WHERE state = 'pending_approval' AND held_until <= ? ORDER BY +seq"
)

func (e *OutboxEntry) fields() []any {
	return []any{&e.MessageID, &e.Peer, &e.Type, &e.ThreadID, &e.RequestID, &e.CreatedAt, &e.State, &e.Attempts, &e.FirstAttemptAt,
		&e.NextAttemptAt, &e.ClaimedUntil, &e.Prekey, &e.PrekeyIsPeer, &e.Relay, &e.SettledAt, &e.Abandoned, &e.RemoteCode, &e.LastError,
		&e.HeldAt, &e.HeldUntil, &e.Reason, &e.Deadline, &e.Restored, &e.Control, &e.Secret, &e.ValidUntil, &e.Enforced}
}

func (tx *Tx) scanOutbox(r scanner) (e OutboxEntry, err error) {
	var ofPost bool
	err = r.Scan(append(e.fields(), &ofPost, &e.Content)...)
	tx.openContent(&e, ofPost)
	return e, err
}

// oneOutbox returns the entry of a query and whether there is one.
func (tx *Tx) oneOutbox(query string, args ...any) (e OutboxEntry, ok bool, err error) {
	var ofPost bool
	if ok, err = tx.get(query, args, append(e.fields(), &ofPost, &e.Content)...); ok {
		tx.openContent(&e, ofPost)
	}
	return e, ok, err
}

func (tx *Tx) openContent(e *OutboxEntry, ofPost bool) {
	if ofPost {
		e.Content, e.Damaged = tx.openBody(outboxTable, roomPrefix, e.ThreadID, e.Content)
	} else {
		e.Content, e.Damaged = tx.openBody(outboxTable, e.Peer, e.MessageID, e.Content)
	}
}

// AddOutbox stores a new entry.
func (tx *Tx) AddOutbox(e OutboxEntry) error {
	err := tx.run("INSERT INTO outbox ("+outboxHead+", sealed) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
		e.MessageID, e.Peer, e.Type, e.ThreadID, e.RequestID, e.CreatedAt, e.State, e.Attempts, e.FirstAttemptAt,
		e.NextAttemptAt, e.ClaimedUntil, e.Prekey, e.PrekeyIsPeer, e.Relay, e.SettledAt, e.Abandoned, e.RemoteCode, e.LastError,
		e.HeldAt, e.HeldUntil, e.Reason, e.Deadline, e.Restored, e.Control, e.Secret, e.ValidUntil, e.Enforced,
		tx.sealBody(outboxTable, e.Peer, e.MessageID, e.Content))
	if err != nil {
		return err
	}
	return tx.recordOutgoing(e)
}

// Outbox returns an entry and whether there is one.
func (tx *Tx) Outbox(messageID string) (OutboxEntry, bool, error) {
	return tx.oneOutbox("SELECT "+outboxColumns+" FROM outbox WHERE message_id = ?", messageID)
}

// OutboxWithPrefix returns at most limit entries whose message ID starts with prefix, which must
// consist of hex digits and hyphens. The ID of an own post finds its entry in the mailbox index.
func (tx *Tx) OutboxWithPrefix(prefix string, limit int) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, "SELECT "+outboxColumns+` FROM outbox WHERE message_id IN (
		SELECT message_id FROM outbox WHERE message_id >= ?1 AND message_id < ?2
		UNION ALL SELECT message_id FROM post WHERE id >= ?1 AND id < ?2 AND own) ORDER BY message_id LIMIT ?3`, prefix, prefix+"~", limit)
}

// OutboxByRequest returns the entry made for a peer with an idempotency key.
func (tx *Tx) OutboxByRequest(peer, requestID string) (OutboxEntry, bool, error) {
	return tx.oneOutbox("SELECT "+outboxColumns+" FROM outbox WHERE peer = ? AND request_id = ? AND request_id <> ''", peer, requestID)
}

// OutboxEntries returns all entries, oldest first.
func (tx *Tx) OutboxEntries() ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, "SELECT "+outboxColumns+" FROM outbox ORDER BY seq")
}

// OutboxListed is [Tx.OutboxEntries] with only one copy of each post: the one in the mailbox index.
func (tx *Tx) OutboxListed() ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, "SELECT "+outboxColumns+" FROM outbox WHERE NOT EXISTS (SELECT 1 FROM "+postOfCopy+
		" WHERE c.message_id = outbox.message_id AND +p.message_id <> c.message_id) ORDER BY seq")
}

// OutboxPending returns the entries without an outcome whose next attempt is at
// or before the given time, in the order they were queued.
func (tx *Tx) OutboxPending(until int64) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, selectPending, until)
}

// Due identifies a message whose attempt is due.
type Due struct {
	MessageID, Peer string
	ClaimedUntil    int64 // see [OutboxEntry]
}

// OutboxDue is [Tx.OutboxPending] without the content. Like the other queries for the
// order of attempts, it leaves out a file that waits for its turn.
func (tx *Tx) OutboxDue(until int64) ([]Due, error) {
	return rows(tx, scanDue, selectDue, until)
}

// OutboxUnattempted returns up to limit pending messages to a peer that have had no
// attempt, in the order they were queued.
func (tx *Tx) OutboxUnattempted(peer string, limit int) ([]Due, error) {
	return rows(tx, scanDue, `SELECT message_id, peer, claimed_until FROM outbox
		WHERE peer = ? AND state = 'pending' AND attempts = 0 AND NOT `+awaitsParts+` ORDER BY seq LIMIT ?`, peer, limit)
}

func scanDue(r scanner) (d Due, err error) { return d, r.Scan(&d.MessageID, &d.Peer, &d.ClaimedUntil) }

// SetClaim sets the ClaimedUntil of an entry.
func (tx *Tx) SetClaim(messageID string, until int64) error {
	return tx.run("UPDATE outbox SET claimed_until = ? WHERE message_id = ?", until, messageID)
}

// OutboxStarted returns the pending entries without a Deadline that were first attempted
// at or before the given time.
func (tx *Tx) OutboxStarted(until int64) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, selectStarted, until)
}

// OutboxPastDeadline returns the pending entries whose Deadline is at or before now.
func (tx *Tx) OutboxPastDeadline(now int64) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, "SELECT "+outboxColumns+" FROM outbox WHERE state = 'pending' AND deadline <> 0 AND deadline <= ?", now)
}

// RecallOutbox makes entries due at now if a clock that was ahead postponed
// them.
func (tx *Tx) RecallOutbox(now int64) error {
	return tx.run("UPDATE outbox SET next_attempt_at = ?1 WHERE "+postponed, now, LongestDelay)
}

// PostponeOutbox delays the pending entries to a peer that are due before until.
func (tx *Tx) PostponeOutbox(peer string, until int64) error {
	return tx.run("UPDATE outbox SET next_attempt_at = ?2 WHERE state = 'pending' AND next_attempt_at < ?2 AND peer = ?1", peer, until)
}

// OutboxPostponed returns the message IDs of the entries that RecallOutbox makes due.
func (tx *Tx) OutboxPostponed(now int64) ([]string, error) {
	return rows(tx, func(r scanner) (id string, err error) { return id, r.Scan(&id) }, "SELECT message_id FROM outbox WHERE "+postponed, now, LongestDelay)
}

// OutboxAhead returns the oldest unattempted message to peer that was queued
// before messageID, or "".
func (tx *Tx) OutboxAhead(peer, messageID string) (ahead string, err error) {
	_, err = tx.get(`SELECT message_id FROM outbox WHERE peer = ? AND state = 'pending' AND attempts = 0 AND NOT `+awaitsParts+`
		AND seq < (SELECT seq FROM outbox WHERE message_id = ?) ORDER BY seq LIMIT 1`, []any{peer, messageID}, &ahead)
	return ahead, err
}

// OutboxHeld returns the entries awaiting approval whose HeldUntil is at or
// before until, in the order they were written.
func (tx *Tx) OutboxHeld(until int64) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, selectHeld, until)
}

// OutboxOverdue returns the entries to a peer that are stored as rejected because their approval
// period has expired.
func (tx *Tx) OutboxOverdue(peer string) ([]OutboxEntry, error) {
	return rows(tx, tx.scanOutbox, "SELECT "+outboxColumns+` FROM outbox
		WHERE state = 'rejected' AND remote_code = '' AND reason = 'approval_expired' AND peer = ?`, peer)
}

// Requeue moves a held entry to the end of the Outbox and sets its creation
// time. The caller saves its other fields.
func (tx *Tx) Requeue(messageID string, createdAt int64) error {
	return tx.run("UPDATE outbox SET seq = (SELECT max(seq) FROM outbox) + 1, created_at = ? WHERE message_id = ?", createdAt, messageID)
}

// CountPending returns how many entries have no outcome, apart from control messages.
func (tx *Tx) CountPending() (int, error) {
	var n int
	_, err := tx.get("SELECT count(*) FROM outbox WHERE state = 'pending' AND NOT control", nil, &n)
	return n, err
}

// CountHeld returns how many entries wait for their owner's decision at now.
func (tx *Tx) CountHeld(now int64) (n int, err error) {
	_, err = tx.get("SELECT count(*) FROM outbox WHERE state = 'pending_approval' AND held_until > ?", []any{now}, &n)
	return n, err
}

// SaveOutbox writes an entry's mutable fields. The message itself is unchanged.
func (tx *Tx) SaveOutbox(e OutboxEntry) error {
	err := tx.run(`UPDATE outbox SET state = ?, attempts = ?, first_attempt_at = ?, next_attempt_at = ?, claimed_until = ?, prekey = ?,
		prekey_is_peer = ?, relay = ?, settled_at = ?, abandoned = ?, remote_code = ?, last_error = ?, reason = ?, restored = ? WHERE message_id = ?`,
		e.State, e.Attempts, e.FirstAttemptAt, e.NextAttemptAt, e.ClaimedUntil, e.Prekey,
		e.PrekeyIsPeer, e.Relay, e.SettledAt, e.Abandoned, e.RemoteCode, e.LastError, e.Reason, e.Restored, e.MessageID)
	if err != nil {
		return err
	}
	return tx.syncFile(e)
}

// ReceiptApplied reports whether a receipt was applied to a message earlier.
func (tx *Tx) ReceiptApplied(messageID, outcome, prekey string) (bool, error) {
	var one int
	return tx.get("SELECT 1 FROM applied_receipt WHERE message_id = ? AND outcome = ? AND prekey = ?", []any{messageID, outcome, prekey}, &one)
}

// SetReceiptApplied records that a receipt was applied to a message.
func (tx *Tx) SetReceiptApplied(messageID, outcome, prekey string) error {
	return tx.run("INSERT OR IGNORE INTO applied_receipt VALUES (?, ?, ?)", messageID, outcome, prekey)
}
