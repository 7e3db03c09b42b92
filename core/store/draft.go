package store

// Draft is the unsent text of a conversation.
type Draft struct {
	Peer, ThreadID string
	UpdatedAt      int64
	Text           []byte // nil if damaged
	Damaged        error  // wraps [ErrDamaged] if the text cannot be decrypted

	// The ID and the sender of the message that the draft answers, or "".
	AnswersID, AnswersPeer string
}

const selectDraft = "SELECT peer, thread_id, updated_at, sealed, answers_id, answers_peer FROM draft "

func (tx *Tx) scanDraft(r scanner) (d Draft, err error) {
	err = r.Scan(&d.Peer, &d.ThreadID, &d.UpdatedAt, &d.Text, &d.AnswersID, &d.AnswersPeer)
	d.Text, d.Damaged = tx.openBody(draftTable, d.Peer, d.ThreadID, d.Text)
	return d, err
}

// SaveDraft seals and stores a draft. An empty text deletes it.
func (tx *Tx) SaveDraft(d Draft) error {
	tx.scrub = true // the log holds the previous text
	return tx.unversioned(func() error {
		if len(d.Text) == 0 {
			return tx.run("DELETE FROM draft WHERE peer = ? AND thread_id = ?", d.Peer, d.ThreadID)
		}
		return tx.run("INSERT OR REPLACE INTO draft VALUES (?, ?, ?, ?, ?, ?)",
			d.Peer, d.ThreadID, d.UpdatedAt, tx.sealBody(draftTable, d.Peer, d.ThreadID, d.Text), d.AnswersID, d.AnswersPeer)
	})
}

// Draft returns the draft of a conversation. Its text is empty if there is none.
func (tx *Tx) Draft(peer, threadID string) (Draft, error) {
	list, err := rows(tx, tx.scanDraft, selectDraft+"WHERE peer = ? AND thread_id = ?", peer, threadID)
	if len(list) == 0 {
		return Draft{Peer: peer, ThreadID: threadID}, err
	}
	return list[0], err
}

// Drafts returns all drafts, most recently saved first.
func (tx *Tx) Drafts() ([]Draft, error) {
	return rows(tx, tx.scanDraft, selectDraft+"ORDER BY rowid DESC")
}
