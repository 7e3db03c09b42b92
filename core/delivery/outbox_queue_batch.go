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
	batch := n.newEnqueueBatch(ctx, messages, now)

	// A repeated request and a policy denial need no descriptor. This pass also searches
	// for secrets, so that a large file is not read under the write lock.
	batch.each(ctx, n.store.View, func(tx *store.Tx, q *enqueuing) error {
		earlier, isNew, err := n.judgeEntry(tx, q.Entry, q.search, now)
		if err != nil {
			return err
		}
		if !isNew {
			q.Entry = AsOf(earlier, now)
			q.repeated = true
		}
		return nil
	})

	n.lookUpRecipients(ctx, batch.undecided(), now)

	batch.undecided().groupCopies()
	batch.each(ctx, n.store.Update, func(tx *store.Tx, q *enqueuing) error {
		return n.judgeAndStore(tx, q, now)
	})

	results := make([]Enqueued, len(batch))
	for i, q := range batch {
		if q.Err != nil {
			results[i].Err = n.noteDenial(ctx, q.To, q.Err, now)
		} else {
			results[i].Entry = q.Entry
		}
	}
	return results
}

// newEnqueueBatch gives each message its entry, or an error if the message is invalid.
func (n *Node) newEnqueueBatch(ctx context.Context, messages []Message, now int64) enqueueBatch {
	batch := make(enqueueBatch, len(messages))

	// A file is searched for secrets once, however many recipients it has.
	fileSearches := map[*store.Staged]secretSearch{nil: noSecret}
	for i, m := range messages {
		entry, err := n.newEntry(m, now)
		if entry.Control {
			err = fault.New(fault.InvalidArgument, "ace queues messages of type %s itself; choose another type", m.Type)
		}

		if fileSearches[m.File] == nil {
			fileSearches[m.File] = searchFile(ctx, n.store, m.File.File)
		}
		batch[i] = &enqueuing{
			Message:  m,
			Enqueued: Enqueued{Entry: entry, Err: err},
			search:   searchMessage(m.ThreadID, m.Body, fileSearches[m.File]),
		}
	}
	return batch
}

// lookUpRecipients looks up each recipient without a cached descriptor once. It refuses a
// message whose recipient cannot be found, and a file whose recipient accepts none.
func (n *Node) lookUpRecipients(ctx context.Context, batch enqueueBatch, now int64) {
	lookupErrors := map[string]error{}
	for _, q := range batch {
		err, done := lookupErrors[q.To]
		if !done {
			err = n.ensureDescribed(ctx, q.To, now)
			lookupErrors[q.To] = err
		}

		if err != nil {
			// The descriptor of an awaited peer arrives with its permit.
			if !n.isAwaited(ctx, featureEntry(q.Entry, q.Body), now) {
				q.Err = err
			}
			continue
		}

		if q.File != nil {
			q.Err = n.files.ensureTakesFiles(ctx, q.To, now)
		}
	}
}

// judgeAndStore applies the policy to a message under the write lock, and stores the message
// unless it repeats an earlier request.
func (n *Node) judgeAndStore(tx *store.Tx, q *enqueuing, now int64) error {
	if len(q.copies) > 1 {
		if err := n.judgePost(tx, q.copies, now); err != nil {
			return err
		}
	}

	var judged verdict
	if q.verdict != nil {
		judged = *q.verdict
	} else {
		judged.entry, judged.isNew, judged.err = n.judgeEntry(tx, q.Entry, q.search, now)
	}
	if judged.err != nil {
		return judged.err
	}

	q.Entry = judged.entry
	if !judged.isNew {
		return nil
	}

	if err := n.enqueue(tx, q.Entry, q.Body, now); err != nil {
		return err
	}
	if q.File != nil {
		return addFile(tx, q.Entry, q.File)
	}
	return nil
}

// newEntry checks a message and returns its outbox entry, which is due at now. If the check
// fails, it returns the error together with an entry that has no content.
func (n *Node) newEntry(m Message, now int64) (entry store.OutboxEntry, err error) {
	entry = store.OutboxEntry{
		MessageID:     suite.NewMessageID(),
		Peer:          m.To,
		Type:          m.Type,
		ThreadID:      m.ThreadID,
		RequestID:     m.RequestID,
		CreatedAt:     now,
		State:         store.Pending,
		NextAttemptAt: now,
		Control:       n.features.IsControl(m.Type),
	}
	if m.Lifetime > 0 {
		entry.Deadline = now + m.Lifetime
	}

	entry.Content, err = n.content(m)
	if err != nil {
		return entry, err
	}

	err = n.setValidity(&entry, m.ValidFor)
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

// undecided returns the messages that are neither refused nor repeats of an earlier request.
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
func (b enqueueBatch) each(
	ctx context.Context,
	transact func(context.Context, func(*store.Tx) error) error,
	step func(*store.Tx, *enqueuing) error,
) {
	rest := b.undecided()
	if len(rest) == 0 {
		return
	}

	err := transact(ctx, func(tx *store.Tx) error {
		for _, q := range rest {
			q.Err = step(tx, q)

			// A damaged row affects only its own message.
			storeFailed := errors.Is(q.Err, fault.StorageFailed) && !errors.Is(q.Err, store.ErrDamaged)
			if storeFailed || errors.Is(q.Err, fault.LockBusy) {
				return q.Err
			}
		}
		return nil
	})
	if err != nil {
		for _, q := range rest.undecided() {
			q.Err = err
		}
	}
}

// ErrOtherContent reports that a request ID was repeated with another message.
var ErrOtherContent = errors.New("different content")

func errOtherContent(requestID, earlierID string) error {
	err := fmt.Errorf("the request ID %.80q was already used for message %s, which has %w",
		requestID, earlierID, ErrOtherContent)
	return fault.Wrap(fault.InvalidArgument, err)
}
