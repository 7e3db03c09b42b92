package delivery

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// The retry schedule of 06#outbox-sender, in seconds.
const (
	firstDelay = 60
	maxDelay   = store.LongestDelay
	// clockDelay follows an attempt that is not counted because the clock was refused.
	// If the clock was far behind, correcting it ends the delay.
	clockDelay = 600
)

// Message is a message to send.
type Message struct {
	To        string // ACE ID
	Type      string
	ThreadID  string // "" for none
	Body      wire.Value
	RequestID string        // local idempotency key, "" for none
	Lifetime  int64         // seconds from now until the retries stop, 0 for the default; see [LongestLifetime]
	File      *store.Staged // the content, if Type is that of a file
}

// Enqueue stores a message in the outbox, due immediately (06#outbox-sender). If the
// policy requires approval, the message waits for the owner instead. Repeating a
// RequestID for the same peer returns the first entry, even if the policy has changed.
//
// Codes, in the order of the checks: invalid_argument, including for a RequestID used
// with other content or a policy that cannot be applied; unsupported_schema if the type
// is not installed; invalid_body; not_permitted if the policy denies the message
// ([policy.Denied]); unknown_peer or a transient code if no descriptor is cached and
// the lookup fails; not_permitted without a valid permit from the peer; thread_busy;
// and those of the type's profile rule.
func (n *Node) Enqueue(ctx context.Context, m Message, now int64) (store.OutboxEntry, error) {
	r := n.EnqueueAll(ctx, []Message{m}, now)[0]
	return r.Entry, r.Err
}

// judgeEntry returns the earlier entry with the same RequestID, if there is one.
// Otherwise it returns entry with the policy applied.
func (n *Node) judgeEntry(tx *store.Tx, entry store.OutboxEntry, search secretSearch, now int64) (_ store.OutboxEntry, isNew bool, err error) {
	earlier, ok, err := tx.OutboxByRequest(entry.Peer, entry.RequestID)
	switch {
	case err != nil:
		return store.OutboxEntry{}, false, err
	case ok && earlier.Damaged != nil: // its content cannot be compared
		return store.OutboxEntry{}, false, earlier.Damaged
	case ok && !bytes.Equal(earlier.Content, entry.Content):
		// The sender repeats what it wrote, which the owner may have edited since.
		review, err := tx.Review(earlier.Peer, earlier.MessageID)
		if err != nil || bytes.Equal(review.Original, entry.Content) {
			return earlier, false, err
		}
		return store.OutboxEntry{}, false, errOtherContent(entry.RequestID, earlier.MessageID)
	case ok:
		return earlier, false, nil
	}
	if entry.Deadline == 0 {
		if entry.Deadline, err = n.defaultDeadline(tx, entry, now); err != nil {
			return store.OutboxEntry{}, false, err
		}
	}
	entry, err = n.underPolicy(tx, entry, search, now)
	return entry, err == nil, err
}

// ensureDescribed looks up a peer if no descriptor is cached. An expired or stale
// descriptor is enough to enqueue (06#outbox-sender).
func (n *Node) ensureDescribed(ctx context.Context, id string, now int64) error {
	p, err := n.viewPeer(ctx, id, now)
	if err == nil && p.agent == nil {
		_, err = n.Lookup(ctx, id, now)
	}
	return err
}

func (n *Node) enqueue(tx *store.Tx, entry store.OutboxEntry, body wire.Value, now int64) error {
	if err := n.mayEnqueue(tx, entry, body, now); err != nil {
		return err
	}
	err := n.features.Enqueue(tx, featureEntry(entry, body), string(n.policy().Sender), now, func() error { return tx.AddOutbox(entry) })
	if err != nil {
		return err
	}
	// The message is counted last, because a feature may exempt it from a chain of replies.
	return n.recordSender(tx, entry, now)
}

// mayEnqueue runs the checks that 06#outbox-sender and 08#sender-state-and-busy-threads
// require before a message enters the outbox. Approve runs them again.
func (n *Node) mayEnqueue(tx *store.Tx, entry store.OutboxEntry, body wire.Value, now int64) error {
	if err := n.checkMayQueue(tx, featureEntry(entry, body), now); err != nil {
		return err
	}
	return n.checkSend(tx, entry, body, now)
}

// content checks a message and returns its private content in stored form: canonical,
// without the members that each attempt adds.
func (n *Node) content(m Message) ([]byte, error) {
	if !wire.IsACEID(m.To) || m.To == n.id.ACEID() {
		return nil, fault.New(fault.InvalidArgument, "recipient %.80q is not the ACE ID of another agent", m.To)
	}
	return n.encodeContent(m)
}

// encodeContent is content without the check of the recipient.
func (n *Node) encodeContent(m Message) ([]byte, error) {
	if longest := LongestLifetime(m.Type); m.Lifetime < 0 || m.Lifetime > longest {
		return nil, fault.New(fault.InvalidArgument, "the lifetime must be 0 to %d seconds, not %d", longest, m.Lifetime)
	}
	message, ok := n.profiles.Type(m.Type)
	if !ok {
		return nil, fault.New(fault.UnsupportedSchema, "message type %.80q is not installed", m.Type)
	}
	if err := checkFileMessage(m); err != nil {
		return nil, err
	}
	if isCore(m.Type) {
		return nil, fault.New(fault.InvalidArgument, "%s never goes through the outbox", m.Type)
	}
	if err := message.Schema.Match(m.Body); err != nil {
		return nil, fault.Wrapf(fault.InvalidBody, err, "body")
	}
	if m.ThreadID != "" && !wire.IsThreadID(m.ThreadID) {
		return nil, fault.New(fault.InvalidArgument, "thread ID %.80q is malformed", m.ThreadID)
	}
	c := packet.Content{Type: m.Type, SchemaDigest: message.Digest, ThreadID: m.ThreadID, Body: m.Body, Prekey: make([]byte, wire.PrekeyBytes)}
	if _, err := c.Canonical(); err != nil {
		return nil, err
	}
	return c.Value().Without("prekey").Canonical(), nil
}

// StoredContent decodes the content of an outbox entry. Code: storage_failed.
func StoredContent(e store.OutboxEntry) (packet.Content, error) {
	if e.Damaged != nil {
		return packet.Content{}, e.Damaged
	}
	v, err := wire.Parse(e.Content, wire.MaxJSONDepth)
	if err != nil {
		return packet.Content{}, fault.Wrapf(fault.StorageFailed, err, "outbox entry %s", e.MessageID)
	}
	// The parser requires a prekey. Each attempt adds the real one.
	placeholder := wire.NewString(wire.EncodeBase64(make([]byte, wire.PrekeyBytes)))
	c, err := packet.ParseContentValue(v.With("prekey", placeholder))
	if err != nil {
		return packet.Content{}, fault.Wrapf(fault.StorageFailed, err, "outbox entry %s", e.MessageID)
	}
	return *c, nil
}

// retryDelay is the delay after attempt n, min(60 · 2^(n-1), 3600) seconds.
func retryDelay(n int) int64 {
	return backoff.Delay[int64](n, firstDelay, maxDelay)
}

// nextDelay returns the delay after attempt n. After a transient failure, it is at
// least the relay's Retry-After (07#errors).
func nextDelay(n int, failure error) int64 {
	var f *fault.Error
	if errors.As(failure, &f) && f.Code.Retryable() {
		return max(retryDelay(n), min(f.RetryAfter, wire.OfflineWindowSeconds))
	}
	return retryDelay(n)
}

// ExpiresAt is when retries of an entry end: at its deadline, or else
// OFFLINE_WINDOW_SECONDS after its first attempt. For a file, the first attempt to move its
// content counts too. It is 0 while the entry has neither.
func ExpiresAt(e store.OutboxEntry) int64 {
	if !hasStarted(e) || e.Deadline != 0 {
		return e.Deadline
	}
	return e.FirstAttemptAt + wire.OfflineWindowSeconds
}

func hasStarted(e store.OutboxEntry) bool { return e.Attempts > 0 || e.FirstAttemptAt != 0 }

// expire marks a pending entry as expired if its retries have ended, and reports
// whether it did. A first attempt dated before the entry's creation comes from a clock
// that was behind, so the window then starts at the creation time.
func expire(e *store.OutboxEntry, now int64) bool {
	if hasStarted(*e) && e.FirstAttemptAt < e.CreatedAt && e.CreatedAt <= now {
		e.FirstAttemptAt = e.CreatedAt
	}
	if e.State != store.Pending || ExpiresAt(*e) == 0 || now < ExpiresAt(*e) {
		return false
	}
	e.State, e.SettledAt = store.Expired, ExpiresAt(*e)
	if e.Attempts == 0 { // a retried file starts again
		e.FirstAttemptAt = 0
	}
	return true
}

// AsOf returns an entry as it is at now: an overdue entry is expired or rejected even
// if the store does not say so yet. Read-only callers do not save that state, because
// their clock may be wrong.
func AsOf(e store.OutboxEntry, now int64) store.OutboxEntry {
	if !expire(&e, now) {
		expireApproval(&e, now)
	}
	return e
}

// MayDelete reports whether an entry may be deleted at now: a delivered or
// rejected one at any time, an expired one OFFLINE_WINDOW_SECONDS later.
func MayDelete(e store.OutboxEntry, now int64) bool {
	switch e.State {
	case store.Delivered, store.Rejected:
		return true
	case store.Expired:
		return now-e.SettledAt >= wire.OfflineWindowSeconds
	}
	return false
}

// Abandon stops the retries of a pending entry and marks it as expired
// (06#outbox-sender). An entry awaiting approval is denied instead. An expired file
// loses its copy. An entry that a backup has stopped can no longer be revived.
//
// Code: invalid_argument for an unknown message.
func (n *Node) Abandon(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	return n.decide(ctx, messageID, now, func(tx *store.Tx, e *store.OutboxEntry) error {
		denied, err := deny(tx, e, now)
		if err != nil {
			return err
		}
		switch {
		case e.State == store.Expired && e.Restored:
			e.Abandoned, e.Restored, e.LastError = true, false, ""
		case !denied:
			abandon(e, now)
		}
		if err := tx.SaveOutbox(*e); err != nil {
			return err
		}
		if err := n.reportStop(tx, *e, now); err != nil {
			return err
		}
		if err := tx.DropUndecrypted(e.MessageID); err != nil {
			return err
		}
		return tx.CancelExpiredFile(e.MessageID)
	})
}

// abandon marks a pending entry as abandoned, and reports whether it did. An overdue
// entry expires instead.
func abandon(e *store.OutboxEntry, now int64) bool {
	if expire(e, now) || e.State != store.Pending {
		return false
	}
	e.State, e.SettledAt, e.Abandoned = store.Expired, now, true
	return true
}

// ExpireDue expires overdue entries and rejects those whose approval period has
// expired. It also makes due the entries that were postponed by a clock running ahead.
// The caller must have checked the clock; see [Node.EndsByNow].
func (n *Node) ExpireDue(ctx context.Context, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error {
		ending, err := overdue(tx, now)
		if err != nil {
			return err
		}
		for _, e := range ending {
			expire(&e, now)
			if err := tx.SaveOutbox(e); err != nil {
				return err
			}
		}
		if err := tx.RecallOutbox(now); err != nil {
			return err
		}
		if err := n.replaceProbes(tx, now); err != nil {
			return err
		}
		return rejectOverdue(tx, now)
	})
}

// EndsByNow reports whether ExpireDue would expire or reject any entry. Code:
// storage_failed.
func (n *Node) EndsByNow(ctx context.Context, now int64) (ends bool, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		started, err := overdue(tx, now)
		if err != nil {
			return err
		}
		held, err := tx.OutboxHeld(now)
		ends = len(started)+len(held) > 0
		return err
	})
	return ends, err
}

// overdue returns the pending entries whose retries have ended.
func overdue(tx *store.Tx, now int64) ([]store.OutboxEntry, error) {
	started, err := tx.OutboxStarted(now - wire.OfflineWindowSeconds)
	if err != nil {
		return nil, err
	}
	unattempted, err := tx.Uploads().StartedUnattempted(now - wire.OfflineWindowSeconds)
	if err != nil {
		return nil, err
	}
	late, err := tx.OutboxPastDeadline(now)
	return slices.Concat(started, unattempted, late), err
}

func findEntry(tx *store.Tx, messageID string) (store.OutboxEntry, error) {
	e, ok, err := tx.Outbox(messageID)
	if err == nil && !ok {
		err = fault.New(fault.InvalidArgument, "no message %.80q in the outbox", messageID)
	}
	return e, err
}
