package store

import "strings"

// NewsKind says what a row of [News] reports.
type NewsKind string

// The kinds of news. Code is "" unless a kind says otherwise.
const (
	NewsReceived  NewsKind = "message.received"  // it arrived in the inbox, or was released from quarantine
	NewsHeld      NewsKind = "message.held"      // it awaits approval; Code is over_budget, or "" for a rule
	NewsApproved  NewsKind = "message.approved"  // the owner approved it
	NewsDenied    NewsKind = "message.denied"    // it was held and never approved; Code is the local reason
	NewsDelivered NewsKind = "message.delivered" // the peer's receipt confirmed it; Code is any local reason
	NewsRejected  NewsKind = "message.rejected"  // the peer refused it; Code is the peer's, and untrusted
	NewsExpired   NewsKind = "message.expired"   // its retries ended; Code is any local reason
	NewsAbandoned NewsKind = "message.abandoned" // its retries were stopped; Code is any local reason

	NewsRequested  NewsKind = "contact.requested"  // a peer's request awaits a decision
	NewsAccepted   NewsKind = "contact.accepted"   // the peer accepted this identity's request
	NewsDeclined   NewsKind = "contact.declined"   // the peer declined it
	NewsUnanswered NewsKind = "contact.unanswered" // it expired without an answer
	NewsEnded      NewsKind = "contact.ended"      // the peer ended the contact
)

// A row of news is kept while it is younger than newsSeconds or among the newest
// newsRows. The second condition keeps what happened during a long absence.
const (
	newsSeconds = 90 * 86400
	newsRows    = 1000
)

// News is one event in the durable sequence of what has happened to messages and
// contacts. It is committed together with the change that it reports. It has no
// content, and the message that it names may have been deleted since.
type News struct {
	Seq       int64 // assigned by the store; it increases in commit order and is never reused
	At        int64
	Kind      NewsKind
	Peer      string
	MessageID string // "" for news of a contact
	Code      string
}

// NewsFilter selects news. Zero fields match everything.
type NewsFilter struct {
	After int64 // rows after this Seq
	Kinds []NewsKind
	// Open omits received messages that are handled or deleted, and contact requests
	// that have been decided.
	Open  bool
	Limit int // only the oldest Limit rows
}

// News returns the selected rows, oldest first.
func (tx *Tx) News(f NewsFilter) ([]News, error) {
	limit := -1
	if f.Limit > 0 {
		limit = f.Limit
	}
	var kinds strings.Builder
	for _, k := range f.Kinds {
		kinds.WriteString(" " + string(k) + " ")
	}
	return rows(tx, func(r scanner) (n News, err error) {
		return n, r.Scan(&n.Seq, &n.At, &n.Kind, &n.Peer, &n.MessageID, &n.Code)
	}, `SELECT seq, at, kind, peer, message_id, code FROM news WHERE seq > ?1 AND (?2 = '' OR instr(?2, ' ' || kind || ' ') > 0)
		AND (NOT ?3 OR CASE kind
			WHEN 'message.received' THEN EXISTS (SELECT 1 FROM message WHERE message_id = news.message_id AND peer = news.peer AND handled = 0)
			WHEN 'contact.requested' THEN EXISTS (SELECT 1 FROM request WHERE peer = news.peer)
			ELSE 1 END)
		ORDER BY seq LIMIT ?4`, f.After, kinds.String(), f.Open, limit)
}

// NewsEnd returns the Seq of the newest row, or 0 if there is none.
func (tx *Tx) NewsEnd() (seq int64, err error) {
	_, err = tx.get("SELECT coalesce(max(seq), 0) FROM news", nil, &seq)
	return seq, err
}

// AddNews appends a row of a kind that no trigger writes. It ignores n.Seq.
func (tx *Tx) AddNews(n News) error {
	return tx.run("INSERT INTO news VALUES (NULL, ?, ?, ?, ?, ?)", n.At, string(n.Kind), n.Peer, n.MessageID, n.Code)
}

// NewsCursor returns the last Seq that a named reader has been given, and whether the
// name has been used.
func (tx *Tx) NewsCursor(name string) (seq int64, ok bool, err error) {
	ok, err = tx.get("SELECT seq FROM news_cursor WHERE name = ?", []any{name}, &seq)
	return seq, ok, err
}

// SetNewsCursor moves a reader's cursor forward to seq. It never moves it back.
func (tx *Tx) SetNewsCursor(name string, seq int64) error {
	return tx.run("INSERT INTO news_cursor VALUES (?, ?) ON CONFLICT DO UPDATE SET seq = max(seq, excluded.seq)", name, seq)
}

// PruneNews removes the rows that are too old at now. It stops at the first row that
// is not, so that it does not read the rest.
func (tx *Tx) PruneNews(now int64) error {
	return tx.run(`DELETE FROM news WHERE seq <= (SELECT max(seq) FROM news) - ?1
		AND seq < coalesce((SELECT seq FROM news WHERE seq > 0 AND at > ?2 AND at <= ?3 ORDER BY seq LIMIT 1), 1 << 62)`, newsRows, now-newsSeconds, now)
}
