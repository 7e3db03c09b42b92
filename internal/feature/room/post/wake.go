package post

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room/mention"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// decideWaking decides whether a received post wakes agents and handlers. No other code does.
// Only a post that wakes them can be a step of a loop.
func (tx Tx) decideWaking(room roomstate.Room, p Post, m feature.Message) error {
	answers, question, err := tx.answersMe(p)
	if err != nil || question {
		return err
	}
	if !answers && !mention.OfMember(room, tx.Self, TextOf(m.Type, m.Body)) && !tx.posts.WakesOnAll(room) {
		return agents.Silence(tx.Tx.Tx, m)
	}
	return tx.Run("UPDATE reply_chain SET answered = 1 WHERE peer = ?", Address(room.ID))
}

// exemptAnswer keeps an outgoing post from extending the room's chain of replies, if it answers
// a post that itself answers nothing. That post may be a question, which its thread ID does not
// show. Its author still detects a loop.
func (tx Tx) exemptAnswer(p Post) error {
	if p.ReplyTo == "" {
		return nil
	}
	threads, err := tx.Texts(`SELECT m.thread_id FROM room_received AS r CROSS JOIN message AS m ON m.message_id = r.message_id AND m.peer = r.peer
		WHERE r.room = ? AND r.post = ?`, p.Room, p.ReplyTo)
	answersNothing := func(thread string) bool { return threadid.Answers(thread) == "" }
	if err != nil || !slices.ContainsFunc(threads, answersNothing) {
		return err
	}
	return tx.Run("UPDATE reply_chain SET answered = 0 WHERE peer = ?", Address(p.Room))
}

// answersMe reports whether a post answers one of this identity, and whether that is a question.
func (tx Tx) answersMe(p Post) (answers, question bool, err error) {
	answers, err = tx.Row(`SELECT q.message_id IS NOT NULL AS question FROM room_copy c LEFT JOIN room_question q USING (message_id)
		WHERE room = ? AND post = ? ORDER BY question DESC LIMIT 1`, []any{p.Room, p.ReplyTo}, &question)
	return answers, question, err
}

// concernsMe reports whether a received post mentions this identity or answers one of its posts.
func (tx Tx) concernsMe(room roomstate.Room, p Post, m feature.Message) (bool, error) {
	answers, _, err := tx.answersMe(p)
	return answers || mention.OfMember(room, tx.Self, TextOf(m.Type, m.Body)), err
}

// ConcernsMe reports whether a received message is a post that mentions this identity or answers
// one of its posts.
func (r Posts) ConcernsMe(ctx context.Context, m store.Message) (concerns bool, err error) {
	p, ok, err := r.PostOf(ctx, m)
	if err != nil || !ok {
		return false, err
	}
	body, _ := wire.Parse(m.Body, wire.MaxJSONDepth) // a damaged post mentions nobody
	err = r.view(ctx, func(tx Tx) error {
		room, err := tx.Room(p.Room)
		if err == nil {
			concerns, err = tx.concernsMe(room, p, feature.Message{Type: m.Type, Body: body})
		}
		return err
	})
	return concerns, err
}

// ReadPost is the [agents.PostReader].
func (r Posts) ReadPost(t *feature.Tx, record store.Post, m feature.Message) (agents.Post, error) {
	tx, p := r.In(t), agents.Post{Post: record, Text: TextOf(m.Type, m.Body)}
	room, err := tx.Room(p.Room)
	find := mention.Find
	if p.RoomName = room.Name; p.Own {
		find = mention.FindAsAuthor
	}
	for _, m := range find(room, p.Text).Found {
		if m.Includes(tx.Self) && m.Agent != "" {
			p.Mentioned = append(p.Mentioned, m.Spellings())
		}
	}
	return p, err
}

// reserveAnswer records a copy of a question. It reserves the answer at once, because that
// may arrive before the wait starts.
func (tx Tx) reserveAnswer(m feature.Message) error {
	if err := tx.Run("INSERT INTO room_question VALUES (?)", m.ID); err != nil {
		return err
	}
	return tx.Store.SetAwaited(m.ID, threadid.Opens(m.ThreadID), tx.Now+store.MaxAwaitSeconds)
}
