package delivery

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

// Enqueued is the result for one message of [Node.EnqueueAll]. Entry is zero if Err
// is not nil.
type Enqueued struct {
	Entry store.OutboxEntry
	Err   error
}

// EnqueueAll is [Node.Enqueue] for several messages, with one commit. It returns one
// result per message, in order. Each message is checked against the state that the
// earlier ones leave. A refused message does not affect the others. A storage failure
// is the result of every message that was to be stored.
func (n *Node) EnqueueAll(ctx context.Context, messages []Message, now int64) []Enqueued {
	b := make(enqueueBatch, len(messages))
	files := map[*store.Staged]secretSearch{nil: noSecret} // recipients share a file
	for i, m := range messages {
		entry, err := n.newEntry(m, now)
		if entry.Control {
			err = fault.New(fault.InvalidArgument, "ace queues messages of type %s itself; choose another type", m.Type)
		}
		if files[m.File] == nil {
			files[m.File] = searchFile(ctx, n.store, m.File.File)
		}
		b[i] = &enqueuing{Message: m, Enqueued: Enqueued{Entry: entry, Err: err}, search: searchMessage(m.ThreadID, m.Body, files[m.File])}
	}
	// A repeated request and a policy denial need no descriptor. This pass also searches
	// for secrets, so that a large file is not read under the write lock.
	b.each(ctx, n.store.View, func(tx *store.Tx, q *enqueuing) error {
		earlier, isNew, err := n.judgeEntry(tx, q.Entry, q.search, now)
		if err == nil && !isNew {
			q.Entry, q.repeated = AsOf(earlier, now), true
		}
		return err
	})
	lookups := map[string]error{}
	for _, q := range b.undecided() {
		if _, done := lookups[q.To]; !done {
			lookups[q.To] = n.ensureDescribed(ctx, q.To, now)
		}
		if q.Err = lookups[q.To]; q.Err == nil && q.File != nil {
			q.Err = n.files.ensureTakesFiles(ctx, q.To, now)
		} else if q.Err != nil && n.isAwaited(ctx, featureEntry(q.Entry, q.Body), now) {
			q.Err = nil // the descriptor arrives with the permit
		}
	}
	b.undecided().groupCopies()
	b.each(ctx, n.store.Update, func(tx *store.Tx, q *enqueuing) error {
		if len(q.copies) > 1 {
			if err := n.judgePost(tx, q.copies, now); err != nil {
				return err
			}
		}
		var v verdict
		if q.verdict != nil {
			v = *q.verdict
		} else {
			v.entry, v.isNew, v.err = n.judgeEntry(tx, q.Entry, q.search, now)
		}
		if q.Entry = v.entry; v.err != nil || !v.isNew {
			return v.err
		}
		if err := n.enqueue(tx, v.entry, q.Body, now); err != nil || q.File == nil {
			return err
		}
		return addFile(tx, v.entry, q.File)
	})
	results := make([]Enqueued, len(b))
	for i, q := range b {
		results[i] = q.Enqueued
		if q.Err != nil {
			results[i] = Enqueued{Err: n.noteDenial(ctx, q.To, q.Err, now)}
		}
	}
	return results
}

// newEntry checks a message and returns its outbox entry, which is due at now.
func (n *Node) newEntry(m Message, now int64) (store.OutboxEntry, error) {
	content, err := n.content(m)
	entry := store.OutboxEntry{
		MessageID: suite.NewMessageID(), Peer: m.To, Content: content, Type: m.Type, ThreadID: m.ThreadID,
		RequestID: m.RequestID, CreatedAt: now, State: store.Pending, NextAttemptAt: now, Control: n.features.IsControl(m.Type),
	}
	if m.Lifetime > 0 {
		entry.Deadline = now + m.Lifetime
	}
	return entry, err
}

// enqueuing is one message of an EnqueueAll call.
type enqueuing struct {
	Message
	Enqueued
	search   secretSearch
	repeated bool // an earlier entry has the same request ID

	copies  enqueueBatch // in the first copy of a post: all of its copies
	verdict *verdict     // set if it was judged with its post
}

type enqueueBatch []*enqueuing

func (b enqueueBatch) undecided() (rest enqueueBatch) {
	for _, q := range b {
		if q.Err == nil && !q.repeated {
			rest = append(rest, q)
		}
	}
	return rest
}

// each calls step for the undecided messages in one transaction. A step must not
// write before it refuses its message.
func (b enqueueBatch) each(ctx context.Context, transact func(context.Context, func(*store.Tx) error) error, step func(*store.Tx, *enqueuing) error) {
	rest := b.undecided()
	if len(rest) == 0 {
		return
	}
	err := transact(ctx, func(tx *store.Tx) error {
		for _, q := range rest {
			q.Err = step(tx, q)
			if errors.Is(q.Err, fault.StorageFailed) && !errors.Is(q.Err, store.ErrDamaged) || errors.Is(q.Err, fault.LockBusy) {
				return q.Err
			}
		}
		return nil
	})
	for _, q := range rest.undecided() {
		q.Err = err
	}
}

// ErrOtherContent reports that a request ID was repeated with another message.
var ErrOtherContent = errors.New("different content")

func errOtherContent(requestID, earlierID string) error {
	return fault.Wrap(fault.InvalidArgument, fmt.Errorf("the request ID %.80q was already used for message %s, which has %w", requestID, earlierID, ErrOtherContent))
}
