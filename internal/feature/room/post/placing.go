package post

import (
	"cmp"

	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// This file writes the timeline. An entry gets its place when it is stored, so reading sorts nothing.

// maxMovedAnswers limits the answers that a late question moves. Members choose what a post answers.
const maxMovedAnswers = 1000

// lastIn returns the millisecond behind the known entries of a second. It places an entry whose
// time is known only to the second.
func (tx Tx) lastIn(room string, second int64) (millis int64, err error) {
	_, err = tx.Row("SELECT coalesce(min(max(at) + 1, ?2 + 999), ?2) FROM room_entry WHERE room = ?1 AND at BETWEEN ?2 AND ?2 + 999", []any{room, second * 1000}, &millis)
	return millis, err
}

// placeOwnPost adds a post of this identity. m is its copy in the mailbox index.
func (tx Tx) placeOwnPost(m feature.Message) error {
	var seq int64
	if _, err := tx.Row("SELECT seq FROM outbox WHERE message_id = ?", []any{m.ID}, &seq); err != nil {
		return err
	}
	return tx.placePost(-seq, tx.Self, m.ThreadID, 0)
}

// placeReceivedPost adds a post from the inbox.
func (tx Tx) placeReceivedPost(author, messageID string) error {
	var seq, sentAt int64
	var threadID string
	if found, err := tx.Row("SELECT seq, thread_id, sent_at FROM message WHERE message_id = ? AND peer = ?", []any{messageID, author}, &seq, &threadID, &sentAt); err != nil || !found {
		return err
	}
	return tx.placePost(seq, author, threadID, sentAt)
}

// placePost adds the message with a source in the mailbox index to the timeline of its room.
// sentAt is the timestamp of its packet, or 0.
func (tx Tx) placePost(source int64, author, threadID string, sentAt int64) error {
	p, _ := threadid.ParsePost(threadID)
	var arrivedAt int64
	if found, err := tx.Row("SELECT at FROM mail WHERE source = ?1 AND NOT EXISTS (SELECT 1 FROM room_entry WHERE source = ?1)", []any{source}, &arrivedAt); err != nil || !found {
		return err
	}
	second := p.ShownAt(sentAt, arrivedAt)
	millis, exact := p.WrittenAtMillis()
	var err error
	if !exact || second != p.WrittenAt || millis/1000 > arrivedAt {
		millis, err = tx.lastIn(p.Room, second)
	}
	question, answers, err2 := tx.firstPost(p.Room, p.ReplyTo)
	_, taken, err3 := tx.firstPost(p.Room, p.ID)
	if err := cmp.Or(err, err2, err3); err != nil {
		return err
	}
	if answers {
		millis = max(millis, question.millis+1)
	}
	err = tx.Run("INSERT INTO room_entry VALUES (NULL, ?, ?, ?, 'post', ?, ?, ?)", p.Room, millis, author, source, p.ID, p.ReplyTo)
	if err != nil || taken {
		return err
	}
	return tx.moveAnswers(p.Room, placedPost{id: p.ID, millis: millis})
}

type placedPost struct {
	id          string
	seq, millis int64
}

// firstPost returns the post that an ID means. Authors choose the IDs, so the first to use one keeps it.
func (tx Tx) firstPost(room, id string) (p placedPost, found bool, err error) {
	found, err = tx.Row("SELECT ref, seq, at FROM room_entry WHERE kind = 'post' AND room = ? AND ref = ? ORDER BY seq LIMIT 1", []any{room, id}, &p.id, &p.seq, &p.millis)
	return p, found, err
}

// moveAnswers moves the answers that have arrived before their question behind it, and likewise
// their own answers.
func (tx Tx) moveAnswers(room string, question placedPost) error {
	moved := []placedPost{question}
	for i := 0; i < len(moved) && len(moved) <= maxMovedAnswers; i++ {
		behind, known := moved[i].millis+1, len(moved)
		answer := placedPost{millis: behind}
		err := tx.Rows(`SELECT ref, seq FROM room_entry INDEXED BY room_entry_answer WHERE kind = 'post' AND detail <> '' AND room = ? AND detail = ? AND at < ? AND ref <> ? LIMIT ?`,
			[]any{room, moved[i].id, behind, question.id, int64(maxMovedAnswers)}, func() error { moved = append(moved, answer); return nil }, &answer.id, &answer.seq)
		for j := known; err == nil && j < len(moved); j++ {
			err = tx.Run("UPDATE room_entry SET at = ? WHERE seq = ?", behind, moved[j].seq)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addEntry adds an entry that is no post. Its time is never later than now.
func (tx Tx) addEntry(room string, e Entry) error {
	millis, err := tx.lastIn(room, min(max(e.At, 0), tx.Now))
	if err != nil {
		return err
	}
	return tx.insertEntry(room, millis, e)
}

func (tx Tx) insertEntry(room string, millis int64, e Entry) error {
	return tx.Run("INSERT INTO room_entry VALUES (NULL, ?, ?, ?, ?, NULL, ?, ?)", room, millis, e.Member, string(e.Kind), e.Ref, e.Detail)
}

// AddChange adds a change of a membership. The changes of one member keep their order, although
// their times are from different clocks.
func (tx Tx) AddChange(room string, e Entry) error {
	var previous int64
	millis, err := tx.lastIn(room, min(max(e.At, 0), tx.Now))
	_, err2 := tx.Row("SELECT coalesce(max(at), 0) FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND member = ?", []any{room, e.Member}, &previous)
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	return tx.insertEntry(room, max(millis, previous), e)
}

// ExplainDeparture gives a member's last entry a kind, if it is an [EntryGone].
func (tx Tx) ExplainDeparture(room, member string, kind EntryKind) error {
	return tx.Run(`UPDATE room_entry SET kind = ? WHERE kind = 'gone' AND seq = (SELECT seq FROM room_entry INDEXED BY room_entry_change
		WHERE kind <> 'post' AND room = ? AND member = ? ORDER BY at DESC, seq DESC LIMIT 1)`, string(kind), room, member)
}
