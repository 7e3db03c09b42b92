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

// groupCopies gives the first copy of each post in b the list of its copies, one per recipient.
func (b enqueueBatch) groupCopies() {
	type postKey struct{ messageType, threadID string }
	firstCopies := map[postKey]*enqueuing{}

	for _, q := range b {
		if _, isCopy := threadid.ParsePost(q.ThreadID); !isCopy {
			continue
		}

		key := postKey{q.Type, q.ThreadID}
		if firstCopies[key] == nil {
			firstCopies[key] = q
		}

		first := firstCopies[key]
		hasRecipient := slices.ContainsFunc(first.copies, func(c *enqueuing) bool { return c.To == q.To })
		if !hasRecipient {
			first.copies = append(first.copies, q)
		}
	}
}

// judgePost judges the copies of a post before any of them is stored. If one needs approval, all
// are held. It sets no verdicts if no feature counts the messages as one post.
func (n *Node) judgePost(tx *store.Tx, copies enqueueBatch, now int64) error {
	account, _, err := n.features.Account(tx, subjectOf(copies[0].Entry))
	if err != nil {
		return err
	}
	countsPerRecipient := account == copies[0].To
	if countsPerRecipient {
		return nil
	}

	var firstHeld *store.OutboxEntry
	for _, c := range copies {
		entry, isNew, err := n.judgeEntry(tx, c.Entry, c.search, now)
		c.verdict = &verdict{entry: entry, isNew: isNew, err: err}

		needsApproval := isNew && entry.State == store.PendingApproval
		if needsApproval && firstHeld == nil {
			firstHeld = &c.verdict.entry
		}
	}
	if firstHeld == nil {
		return nil
	}

	for _, c := range copies {
		if !c.verdict.isNew {
			continue
		}

		entry := &c.verdict.entry
		entry.State = firstHeld.State
		entry.HeldAt = firstHeld.HeldAt
		entry.HeldUntil = firstHeld.HeldUntil
		entry.Reason = firstHeld.Reason
		entry.Secret = firstHeld.Secret
	}
	return nil
}

// awaitsOwner reports whether the owner has not decided about a held entry.
func awaitsOwner(e store.OutboxEntry) bool {
	return e.State == store.PendingApproval || e.Reason == ReasonApprovalExpired
}

// decidedTogether returns the entries to which a decision about entry applies. That is entry,
// followed by the other held copies of its post if entry is held.
func decidedTogether(tx *store.Tx, entry store.OutboxEntry) ([]store.OutboxEntry, error) {
	entries := []store.OutboxEntry{entry}
	if !awaitsOwner(entry) {
		return entries, nil
	}

	copies, err := copiesOfPost(tx, entry)
	if err != nil {
		return nil, err
	}

	for _, other := range copies {
		if !awaitsOwner(other) || other.MessageID == entry.MessageID {
			continue
		}

		withContent, err := findEntry(tx, other.MessageID)
		if err != nil {
			return nil, err
		}
		entries = append(entries, withContent)
	}
	return entries, nil
}

// copiesOfPost returns the copies of the post that e delivers, without their content.
func copiesOfPost(tx *store.Tx, e store.OutboxEntry) ([]store.OutboxEntry, error) {
	post, isCopy, err := tx.PostOfCopy(e.MessageID)
	if err != nil {
		return nil, err
	}
	if !isCopy {
		return nil, nil
	}
	return tx.PostDeliveries(post)
}

// decideAll applies a decision to entries, in place, and saves them. It fails if the first is
// refused. Another recipient who is refused does not block the rest, and its copy stays held.
func decideAll(tx *store.Tx, entries []store.OutboxEntry, apply func(*store.Tx, *store.OutboxEntry) error) error {
	for i, entry := range entries {
		err := tx.ForFeature().Try(func() error {
			if err := apply(tx, &entry); err != nil {
				return err
			}
			return tx.SaveOutbox(entry)
		})

		staysHeld := i > 0 && errors.Is(err, fault.NotPermitted)
		if staysHeld {
			continue
		}
		if err != nil {
			return err
		}
		entries[i] = entry
	}
	return nil
}

// checkNotSent refuses an edit of a post that some members may have. A post is held for only some
// members if they joined later, or if an earlier release held it.
func checkNotSent(tx *store.Tx, entry store.OutboxEntry) error {
	copies, err := copiesOfPost(tx, entry)
	if err != nil {
		return err
	}

	for _, c := range copies {
		mayHaveLeft := c.State == store.Pending || c.Attempts > 0
		if mayHaveLeft {
			return fault.Wrapf(fault.InvalidArgument, ErrPostSent, "message %s", entry.MessageID)
		}
	}
	return nil
}

// ErrPostSent is the cause if a post cannot be edited, because it is held for only some members.
var ErrPostSent = errors.New("other members may already have the post, so its text cannot change")

// PostProgress returns the index of the copy that determines the state of a post. That is the first
// of those that have come least far, so a post is delivered only when all copies are. copies must
// not be empty.
func PostProgress(copies []store.OutboxEntry) (index int) {
	for i, entry := range copies {
		if progressRank(entry) < progressRank(copies[index]) {
			index = i
		}
	}
	return index
}

// progressRank orders the copies of a post, from held to delivered.
func progressRank(entry store.OutboxEntry) int {
	switch {
	case entry.State == store.PendingApproval:
		return 0
	case entry.State == store.Pending && entry.Relay == "": // queued
		return 1
	case entry.State == store.Pending: // relayed
		return 2
	case entry.State == store.Expired && !entry.Abandoned:
		return 3
	case entry.State == store.Rejected:
		return 4
	case entry.State == store.Expired: // abandoned
		return 5
	default: // delivered
		return 6
	}
}
