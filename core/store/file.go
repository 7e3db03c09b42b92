package store

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
)

// The states of a [File]. A received file that was refused has the refusal's code as
// its state.
const (
	FileOpen       = transfer.Open       // parts are being sent or received
	FilePosted     = transfer.Posted     // every part is confirmed or at a relay
	FileComplete   = "complete"          // received and checked; its message is stored
	FileCancelling = transfer.Cancelling // the sender has stopped, and has not told the peer yet
	FileEnded      = transfer.Ended      // the outgoing message has an outcome
)

// File is the content and progress of a file's message.
type File struct {
	MessageID, Peer      string
	Outgoing             bool
	State                string
	Way                  transfer.Way
	DueAt                int64 // when its download or its receipt is due, or 0; SaveFile ignores it
	Size                 int64
	Parts                int64  // confirmed if Outgoing, else stored
	Blob                 string // names the encrypted copy; "" once it is deleted
	StartedAt, UpdatedAt int64  // UpdatedAt is the time of the last progress
	Missing              bool   // a complete file's copy is not in the files folder; see [Store.ReconcileFiles]
	FileSecrets
	Damaged error // wraps [ErrDamaged] if FileSecrets cannot be decrypted
}

// FileSecrets are the encrypted columns of a [File].
type FileSecrets struct {
	Key  []byte `json:"key"`  // of the encrypted copy
	Have []byte `json:"have"` // one bit for each part that Parts counts
	// Stream means that the copy has the format of an upload.
	Stream bool `json:"stream,omitempty"`
	// Source is the upload that was last offered, or nil.
	Source *transfer.Source `json:"source,omitempty"`

	// Of a received file: the body of its message once known, and the state of the
	// digest after the first Hashed parts.
	Body   []byte `json:"body,omitempty"`
	Hash   []byte `json:"hash,omitempty"`
	Hashed int64  `json:"hashed,omitempty"`
	// CaptionBytes is the length of the caption in Body, which counts towards the quota.
	CaptionBytes int64 `json:"caption_bytes,omitempty"`

	// Of an outgoing file: the attempts that its message had at the last sync, and how often
	// parts had to be sent again since the last progress. [FileRoute] has replaced SyncDue.
	SyncDue  bool `json:"sync_due,omitempty"`
	SyncedAt int  `json:"synced_at,omitempty"`
	Setbacks int  `json:"setbacks,omitempty"`
}

// Has reports whether a part is confirmed or stored.
func (f *File) Has(part int64) bool {
	return part/8 < int64(len(f.Have)) && f.Have[part/8]&(1<<(part%8)) != 0
}

// Add records a new part as progress at now.
func (f *File) Add(part, now int64) {
	if f.Has(part) {
		return
	}
	for part/8 >= int64(len(f.Have)) {
		f.Have = append(f.Have, 0)
	}
	f.Have[part/8] |= 1 << (part % 8)
	f.Parts, f.UpdatedAt = f.Parts+1, now
}

// Done returns the bytes of the parts that are confirmed or stored.
func (f *File) Done() int64 {
	if last := filepart.Count(f.Size) - 1; last >= 0 && f.Has(last) {
		return (f.Parts-1)*filepart.Size + filepart.Length(f.Size, last)
	}
	return f.Parts * filepart.Size
}

const (
	fileTable  = "file"
	selectFile = `SELECT message_id, peer, outgoing, state, size, parts, blob, started_at, updated_at, sealed,
		state = 'complete' AND size > 0 AND used = 0, way, due_at FROM file `
)

func (tx *Tx) scanFile(r scanner) (f File, err error) {
	var sealed []byte
	var transport string
	if err := r.Scan(&f.MessageID, &f.Peer, &f.Outgoing, &f.State, &f.Size, &f.Parts, &f.Blob, &f.StartedAt, &f.UpdatedAt, &sealed, &f.Missing, &transport, &f.DueAt); err != nil {
		return f, err
	}
	f.Way = transfer.Way(transport)
	if sealed, f.Damaged = tx.openBody(fileTable, f.Peer, f.MessageID, sealed); f.Damaged != nil {
		return f, nil
	}
	return f, json.Unmarshal(sealed, &f.FileSecrets)
}

func (tx *Tx) oneFile(peer, messageID string, outgoing bool) (File, bool, error) {
	return firstRow(rows(tx, tx.scanFile, selectFile+"WHERE message_id = ? AND peer = ? AND outgoing = ?", messageID, peer, outgoing))
}

// SentFile returns an outgoing file and whether there is one.
func (tx *Tx) SentFile(peer, messageID string) (File, bool, error) {
	return tx.oneFile(peer, messageID, true)
}

// ReceivedFile returns an incoming file and whether there is one.
func (tx *Tx) ReceivedFile(peer, messageID string) (File, bool, error) {
	return tx.oneFile(peer, messageID, false)
}

// Files returns the files whose message ID starts with prefix, oldest first. The prefix
// must consist of hex digits and hyphens. An outgoing file whose message was deleted is
// left out.
func (tx *Tx) Files(prefix string) ([]File, error) {
	return rows(tx, tx.scanFile, selectFile+`WHERE message_id IN (SELECT message_id FROM file WHERE message_id >= ?1 AND message_id < ?2
			UNION ALL SELECT message_id FROM post WHERE id >= ?1 AND id < ?2 AND ?1 <> ''
			UNION ALL SELECT message_id FROM room_file WHERE post_id >= ?1 AND post_id < ?2 AND ?1 <> '')
		AND (outgoing = 0 OR EXISTS (SELECT 1 FROM outbox o WHERE o.message_id = file.message_id)) ORDER BY +rowid`, prefix, prefix+"~")
}

// SaveFile adds or updates a file.
func (tx *Tx) SaveFile(f File) error {
	secrets, err := json.Marshal(f.FileSecrets)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	var used int64
	if !f.Outgoing && f.Blob != "" && !f.Missing {
		used = f.Done() + f.CaptionBytes
	}
	return tx.run(`INSERT INTO file VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0) ON CONFLICT DO UPDATE SET state = excluded.state, way = excluded.way,
		parts = excluded.parts, blob = excluded.blob, updated_at = excluded.updated_at, sealed = excluded.sealed, used = excluded.used`,
		f.MessageID, f.Peer, f.Outgoing, f.State, f.Size, f.Parts, f.Blob, f.StartedAt, f.UpdatedAt, tx.sealBody(fileTable, f.Peer, f.MessageID, secrets), used, string(f.Way))
}
