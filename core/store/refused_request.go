package store

import (
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
)

// refusedNote starts the names of the notes that hold a refused request. refusedNoteEnd is
// the first name after them.
const (
	refusedNote    = "refused-request:"
	refusedNoteEnd = "refused-request;"
)

// SetRefusedRequest records that the owner's contact request to a pending peer must be
// repeated. Its note is encrypted.
func (tx *Tx) SetRefusedRequest(peer, note string) error {
	sealed := tx.sealBody(requestTable, peer, refusedNote, []byte(note))
	return tx.run("INSERT OR REPLACE INTO note VALUES (?, ?)", refusedNote+peer, wire.EncodeBase64(sealed))
}

// DeleteRefusedRequest undoes [Tx.SetRefusedRequest].
func (tx *Tx) DeleteRefusedRequest(peer string) error {
	return tx.run("DELETE FROM note WHERE name = ?", refusedNote+peer)
}

// RefusedRequest returns the note of [Tx.SetRefusedRequest], which is "" if it is damaged.
func (tx *Tx) RefusedRequest(peer string) (note string, found bool, err error) {
	if found, err = tx.get("SELECT value FROM note WHERE name = ?", []any{refusedNote + peer}, &note); !found || err != nil {
		return "", false, err
	}
	sealed, _ := wire.DecodeBase64(note)
	text, _ := tx.openBody(requestTable, peer, refusedNote, sealed)
	return string(text), true, nil
}

// RefusedRequests returns the peers of [Tx.SetRefusedRequest].
func (tx *Tx) RefusedRequests() ([]string, error) {
	return rows(tx, func(r scanner) (name string, err error) {
		err = r.Scan(&name)
		return strings.TrimPrefix(name, refusedNote), err
	}, "SELECT name FROM note WHERE name > ? AND name < ?", refusedNote, refusedNoteEnd)
}

// pruneRefusedRequests deletes the refused requests to peers that are no longer pending.
func (tx *Tx) pruneRefusedRequests() error {
	return tx.run(`DELETE FROM note WHERE name > ?1 AND name < ?2
		AND NOT EXISTS (SELECT 1 FROM contact WHERE peer = substr(note.name, length(?1) + 1) AND +state = 'pending')`, refusedNote, refusedNoteEnd)
}
