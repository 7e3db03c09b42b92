package post

import (
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// A file becomes a post when its last part has arrived. This file gives a mark in the timeline to one
// that is refused or withdrawn before that.

// EntryFileRefused is the mark of a file that this identity had no space for. Its member is the
// author, its Ref the post's ID, and its Detail the code of the refusal.
const EntryFileRefused EntryKind = "file_refused"

// unfinishedFile is a row of room_file.
type unfinishedFile struct {
	messageID, author, postID, threadID string
	entry                               int64
}

// examineFiles handles the incoming files whose transfer has ended, or whose post is withdrawn.
func (tx Tx) examineFiles() error {
	var list []unfinishedFile
	var u unfinishedFile
	err := tx.Rows("SELECT message_id, peer, post_id, thread_id, entry FROM room_file WHERE examined = 0", nil,
		func() error { list = append(list, u); return nil }, &u.messageID, &u.author, &u.postID, &u.threadID, &u.entry)
	for i := 0; err == nil && i < len(list); i++ {
		err = tx.examineFile(list[i])
	}
	return err
}

func (tx Tx) examineFile(u unfinishedFile) error {
	f, _, err := tx.Store.ReceivedFile(u.author, u.messageID)
	if err != nil {
		return err
	}
	w, withdrawn, err := tx.withdrawalOf(u.postID)
	switch code := fault.Code(f.State); {
	case err != nil:
		return err
	case f.State == store.FileComplete:
		return tx.Run("DELETE FROM room_file WHERE message_id = ? AND peer = ?", u.messageID, u.author)
	case withdrawn:
		return tx.withdrawFile(u, w)
	case f.State == store.FileOpen:
		return nil
	case u.entry == 0 && (code == file.NoSpace || code == file.TooLarge):
		u.entry, err = tx.markFile(u, f, Entry{Kind: EntryFileRefused, Detail: f.State})
	}
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_file SET examined = 1, entry = ? WHERE message_id = ? AND peer = ?", u.entry, u.messageID, u.author)
}

// withdrawFile stops a transfer, erases the file's name and digest, and leaves the mark of a withdrawal.
func (tx Tx) withdrawFile(u unfinishedFile, w storedWithdrawal) error {
	if _, err := delivery.CancelIncomingFile(tx.Store, u.author, u.messageID); err != nil {
		return err
	}
	f, _, err := tx.Store.ReceivedFile(u.author, u.messageID)
	if err != nil {
		return err
	}
	f.Body, f.State = nil, string(file.Cancelled)
	if err := tx.Store.SaveFile(f); err != nil {
		return err
	}
	// Erase also has the earlier row of the file removed from the store's log.
	if _, err := tx.Erase("UPDATE room_file SET examined = 1 WHERE message_id = ? AND peer = ?", u.messageID, u.author); err != nil {
		return err
	}
	if err := tx.Run("DELETE FROM room_entry WHERE seq = ? AND kind = ?", u.entry, string(EntryFileRefused)); err != nil || w.applied {
		return err
	}
	if _, err := tx.markFile(u, f, Entry{Kind: EntryWithdrawn, Detail: w.sender}); err != nil {
		return err
	}
	return tx.noteApplied(u.postID, w.sender, w.role, u.messageID)
}

// markFile adds an entry at the place of a member's file, and returns its seq. It returns 0 if the
// file's sender is no member.
func (tx Tx) markFile(u unfinishedFile, f store.File, e Entry) (seq int64, err error) {
	p, _ := threadid.ParsePost(u.threadID) // the store has checked it
	if member, err := tx.BothBelong(p.Room, u.author); err != nil || !member {
		return 0, err
	}
	p.WrittenAt, e.Member, e.Ref = p.ShownAt(0, f.StartedAt), u.author, u.postID
	return tx.placeWithoutMessage(p, e)
}
