package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/shortid"
)

// AuditEntry is one row of the audit log (see package [audit]). Fields that do
// not apply to the event are zero.
type AuditEntry struct {
	Seq       int64 // position in the log
	At        int64
	Event     audit.Event
	Code      string
	Peer      string // ACE ID; for a packet, the claimed sender, which may be forged
	PeerName  string
	MessageID string // for a packet, the claimed ID, which may be forged
	Relay     string
	KELSeq    int64
	ExpiresAt int64
	Count     int64
	PostID    string // the stored post that the message is or delivers
}

// AuditFilter selects rows of the audit log. A zero field matches every row.
type AuditFilter struct {
	After     int64 // only rows with a greater Seq
	Since     int64 // only rows at or after this time
	Peer      string
	MessageID string // a message ID or a post ID, or a prefix of at least 8 characters
	Events    []audit.Event
	Limit     int // return only this many of the newest rows; 0 means all
}

// Audit returns the audit log rows that match f, oldest first.
//
// Code: invalid_argument if f.MessageID is malformed.
func (e *Endpoint) Audit(ctx context.Context, f AuditFilter) (list []AuditEntry, err error) {
	if f.MessageID != "" {
		if err := shortid.Check(f.MessageID); err != nil {
			return nil, err
		}
	}
	if err := e.importJournal(ctx); err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		rows, err := tx.Audits(store.AuditFilter(f))
		if err != nil || len(rows) == 0 {
			return err
		}
		names, err := tx.Names()
		for i := 0; err == nil && i < len(rows); i++ {
			r, postID := rows[i], ""
			if r.MessageID != "" {
				postID, err = tx.PostIDOf(r.Peer, r.MessageID)
			}
			list = append(list, AuditEntry{r.Seq, r.At, r.Event, r.Code, r.Peer, names[r.Peer], r.MessageID, r.Relay, r.KELSeq, r.ExpiresAt, r.Count, postID})
		}
		return err
	})
	return list, err
}
