package store

import "github.com/ace-toolkit/ace/core/wire"

// declinedNote is the prefix of the notes that hold the reasons of peers.
const declinedNote = "declined "

// SetDeclineReason records why a peer declined the owner's contact request. The text is
// encrypted like the note of a request. An empty reason deletes the record.
func (tx *Tx) SetDeclineReason(peer, reason string) error {
	if reason == "" {
		return tx.run("DELETE FROM note WHERE name = ?", declinedNote+peer)
	}
	sealed := tx.sealBody(requestTable, peer, declinedNote, []byte(reason))
	return tx.run("INSERT OR REPLACE INTO note VALUES (?, ?)", declinedNote+peer, wire.EncodeBase64(sealed))
}

// DeclineReason returns the text of [Tx.SetDeclineReason], or "" if there is none or it
// is damaged.
func (tx *Tx) DeclineReason(peer string) (string, error) {
	var text string
	if ok, err := tx.get("SELECT value FROM note WHERE name = ?", []any{declinedNote + peer}, &text); !ok || err != nil {
		return "", err
	}
	sealed, _ := wire.DecodeBase64(text)
	reason, _ := tx.openBody(requestTable, peer, declinedNote, sealed)
	return string(reason), nil
}
