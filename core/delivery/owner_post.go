package delivery

import (
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// A post in a room has one decision of the policy, and one of the owner. Its copies change together.

// verdict is the result of [Node.judgeEntry].
type verdict struct {
	entry store.OutboxEntry
	isNew bool
	err   error
}

// groupCopies gives the first copy of each post in b the list of its other copies.
func (b enqueueBatch) groupCopies() {
	type post struct{ messageType, threadID string }
	first := map[post]*enqueuing{}
	for _, q := range b {
		if _, isCopy := threadid.ParsePost(q.ThreadID); !isCopy {
			continue
		}
		switch lead := first[post{q.Type, q.ThreadID}]; {
		case lead == nil:
			first[post{q.Type, q.ThreadID}], q.copies = q, enqueueBatch{q}
		case !slices.ContainsFunc(lead.copies, func(c *enqueuing) bool { return c.To == q.To }):
			lead.copies = append(lead.copies, q)
		}
	}
}

// judgePost judges the copies of a post before any of them is stored. If one needs approval, all
// are held. It sets no verdicts if no feature counts the messages as one post.
func (n *Node) judgePost(tx *store.Tx, copies enqueueBatch, now int64) error {
	account, _, err := n.features.Account(tx, subjectOf(copies[0].Entry))
	if err != nil || account == copies[0].To {
		return err
	}
	var held *store.OutboxEntry
	for _, c := range copies {
		v := new(verdict)
		v.entry, v.isNew, v.err = n.judgeEntry(tx, c.Entry, c.search, now)
		if c.verdict = v; held == nil && v.isNew && v.entry.State == store.PendingApproval {
			held = &v.entry
		}
	}
	for _, c := range copies {
		if e := &c.verdict.entry; held != nil && c.verdict.isNew {
			e.State, e.HeldAt, e.HeldUntil, e.Reason, e.Secret = held.State, held.HeldAt, held.HeldUntil, held.Reason, held.Secret
		}
	}
	return nil
}

// awaitsOwner reports whether the owner has not decided about a held entry.
func awaitsOwner(e store.OutboxEntry) bool {
	return e.State == store.PendingApproval || e.Reason == ReasonApprovalExpired
}

// decidedTogether returns the entries to which a decision about e applies. That is e, followed by
// the other held copies of its post if e is held.
func decidedTogether(tx *store.Tx, e store.OutboxEntry) (entries []store.OutboxEntry, err error) {
	var copies []store.OutboxEntry
	if awaitsOwner(e) {
		if copies, err = copiesOfPost(tx, e); err != nil {
			return nil, err
		}
	}
	entries = append(entries, e)
	for _, c := range copies {
		if !awaitsOwner(c) || c.MessageID == e.MessageID {
			continue
		}
		if c, err = findEntry(tx, c.MessageID); err != nil {
			return nil, err
		}
		entries = append(entries, c)
	}
	return entries, nil
}

// copiesOfPost returns the copies of the post that e delivers, without their content.
func copiesOfPost(tx *store.Tx, e store.OutboxEntry) ([]store.OutboxEntry, error) {
	post, isCopy, err := tx.PostOfCopy(e.MessageID)
	if err != nil || !isCopy {
		return nil, err
	}
	return tx.PostDeliveries(post)
}

// decideAll applies a decision to entries and saves them. It fails if the first is refused. Another
// recipient who is refused does not block the rest, and its copy stays held.
func decideAll(tx *store.Tx, entries []store.OutboxEntry, decide func(*store.Tx, *store.OutboxEntry) error, now int64) error {
	for i, e := range entries {
		err := tx.ForFeature().Try(func() error {
			if err := decide(tx, &e); err != nil {
				return err
			}
			return tx.SaveOutbox(e)
		})
		if err == nil {
			entries[i] = e
		} else if i == 0 || !errors.Is(err, fault.NotPermitted) {
			return err
		}
	}
	return nil
}

// checkNotSent refuses an edit of a post that some members may have. A post is held for only some
// members if they joined later, or if an earlier release held it.
func checkNotSent(tx *store.Tx, e store.OutboxEntry) error {
	copies, err := copiesOfPost(tx, e)
	if err == nil && slices.ContainsFunc(copies, func(c store.OutboxEntry) bool { return c.State == store.Pending || c.Attempts > 0 }) {
		err = fault.Wrapf(fault.InvalidArgument, ErrPostSent, "message %s", e.MessageID)
	}
	return err
}

// ErrPostSent is the cause if a post cannot be edited, because it is held for only some members.
var ErrPostSent = errors.New("other members may already have the post, so its text cannot change")

// PostProgress returns the index of the copy that determines the state of a post. That is the first
// of those that have come least far, so a post is delivered only when all copies are. copies must
// not be empty.
func PostProgress(copies []store.OutboxEntry) (index int) {
	rank := func(e store.OutboxEntry) int {
		return slices.Index([]bool{
			e.State == store.PendingApproval, e.State == store.Pending && e.Relay == "", e.State == store.Pending,
			e.State == store.Expired && !e.Abandoned, e.State == store.Rejected, e.State == store.Expired, true,
		}, true)
	}
	for i, e := range copies {
		if rank(e) < rank(copies[index]) {
			index = i
		}
	}
	return index
}
