package core

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// OutMessage is a message to send.
type OutMessage struct {
	To       string     // ACE ID
	Type     string     // message type; "" means ace:text:1
	ThreadID string     // groups related messages; required by some types
	Body     wire.Value // must match the type's schema; see [profile.TextBody]
	// RequestID is an optional local idempotency key. Enqueuing with the same key
	// and peer returns the first entry; the content must match.
	RequestID string
	// Lifetime, if not 0, is the number of seconds from now after which the message
	// expires without further attempts, at most 7 days, or [MaxLifetime] for a text or
	// file. A packet that a relay has already accepted may still be delivered.
	Lifetime int64
	// File is the content of a file's message; see [StagedFile.Message].
	File *StagedFile
	// ValidFor, if not 0, sets a deadline this many seconds from now, within the limits of Lifetime.
	// The retries end then, and a recipient that gets the message later rejects it with the code
	// expired; see Outgoing.Enforced. Files and types with a profile rule cannot have a deadline.
	ValidFor int64
}

// States of outgoing and received messages. A message counts as delivered only
// when its receipt has arrived.
const (
	StatePendingApproval = "pending_approval" // awaiting the owner's approval; not sent
	StateQueued          = "queued"           // not yet accepted by a relay
	StateRelayed         = "relayed"          // a relay queued it for the peer
	StateDelivered       = "delivered"        // confirmed by the peer's receipt
	StateRejected        = "rejected"         // refused by the peer's receipt, or locally if Reason is set
	StateExpired         = "expired"          // retries ended without a receipt; the outcome is unknown
	StateAbandoned       = "abandoned"        // the owner stopped the retries; the outcome is unknown

	StateReceived    = "received"    // in the inbox
	StateQuarantined = "quarantined" // withheld by the policy
)

// Outgoing is a message in the outbox, with its delivery status. State is one of
// the State constants, and RemoteCode is the error code from the peer's receipt,
// if any.
type Outgoing struct {
	MessageID     string
	To            string
	PeerName      string
	Type          string
	ThreadID      string
	InReplyTo     string     // the received message that this one answers, or ""; see [Message.Reply]
	Body          wire.Value // null if Damaged
	RequestID     string
	State         string
	Reason        string // local reason for State, such as [delivery.ReasonDenied], or ""
	Attempts      int
	Relay         string // the last relay that accepted the message
	HeldAt        int64  // when it was held for approval, or 0
	HeldUntil     int64  // when it is rejected unless approved, or 0
	Secret        string // the kind and the place of the secret for which it was held, or ""
	QueuedAt      int64  // when it was enqueued or approved
	NextAttemptAt int64  // 0 if it has an outcome, awaits approval, or is a post that waits for its member's return
	ExpiresAt     int64  // when retries stop; 0 before the first attempt, unless it has a Lifetime
	SettledAt     int64  // when it reached its outcome, or 0
	RemoteCode    string
	LastError     string // error code of the last attempt, or "" on success
	Damaged       bool   // the stored content cannot be decrypted, so it cannot be sent
	Restored      bool   // a backup stopped it, and its owner has neither retried nor abandoned it since

	// PostID is the ID of the post in a room that this entry is or delivers, or "".
	PostID string
	// Copies has the entry for each member, without its body, if this entry is a post. To is
	// then "room/" and the room's ID. See [Endpoint.OutgoingPost].
	Copies []Outgoing

	WrittenAt  int64 // when it was enqueued; an approval does not change it
	ValidUntil int64 // the deadline from OutMessage.ValidFor, or 0
	Enforced   bool  // every recipient could enforce ValidUntil when the message was queued
}

// Enqueue validates a message and stores it durably in the outbox
// (06#outbox-sender). It does not send it: call [Endpoint.Transmit] or run
// [Endpoint.Keep]. The message is due immediately, unless the policy requires
// [Endpoint.Approve] first.
//
// Codes: unknown_peer, not_permitted, invalid_argument, unsupported_schema,
// invalid_body, thread_busy, those of profile rules, and transient ones.
func (e *Endpoint) Enqueue(ctx context.Context, m OutMessage) (Outgoing, error) {
	r := e.EnqueueAll(ctx, []OutMessage{m})[0]
	return r.Outgoing, r.Err
}

// Enqueued is the result for one message of [Endpoint.EnqueueAll]: its outbox entry,
// or the error that [Endpoint.Enqueue] would have returned.
type Enqueued struct {
	Outgoing Outgoing
	Err      error
}

// EnqueueAll is [Endpoint.Enqueue] for several messages, with one commit. It returns
// one result per message, in order, after the commit. A refused message does not affect
// the others. Other writers wait during the call, so pass a few hundred messages at most.
func (e *Endpoint) EnqueueAll(ctx context.Context, messages []OutMessage) []Enqueued {
	now, err := e.now()
	if err != nil {
		return slices.Repeat([]Enqueued{{Err: err}}, len(messages))
	}
	list, results := make([]delivery.Message, len(messages)), make([]Enqueued, len(messages))
	for i, m := range messages {
		list[i] = delivery.Message{
			To: m.To, Type: cmp.Or(m.Type, profile.TextType), ThreadID: m.ThreadID, Body: m.Body, RequestID: m.RequestID, Lifetime: m.Lifetime,
			ValidFor: m.ValidFor,
		}
		if m.File != nil {
			list[i].File = m.File.staged
		}
	}
	for i, q := range e.node.EnqueueAll(ctx, list, now) {
		results[i].Err = q.Err
		if q.Err == nil {
			// The message is stored, so cancellation must not hide it.
			results[i].Outgoing, results[i].Err = e.viewOutgoing(context.WithoutCancel(ctx), q.Entry)
		}
	}
	return results
}

// Attempt tries once to send a message to the peer's relay, whether or not it is
// due. If the attempt fails, Attempt returns its error and the message stays
// queued. Like [Endpoint.Transmit], it waits for this endpoint's earlier work for the peer.
//
// Codes: invalid_argument if the message is unknown; lock_busy if another
// process is attempting it; identity_unavailable or a transient code if it
// appears expired but the home relay has not confirmed the local clock;
// not_permitted without a valid permit from the peer; those of
// [Endpoint.Lookup]; and the relay codes (07#client-rules).
func (e *Endpoint) Attempt(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	if err := e.expireIfOverdue(ctx, messageID, now); err != nil {
		return Outgoing{}, err
	}
	entry, err := e.storedOutgoing(ctx, messageID)
	if err != nil || entry.State != store.Pending {
		return e.attempted(ctx, Outgoing{}, entry, err)
	}
	var after store.OutboxEntry
	var failure error
	job := sender.Job{Peer: entry.Peer, Report: func(r sender.Result) { failure = r.Err }}
	job.Run = func(ctx context.Context) (more bool, err error) { // a plain job skips a message that is not due
		_ = e.refreshBefore(ctx, entry.Peer)
		now, err := e.now()
		if err == nil {
			after, err = e.node.Attempt(ctx, messageID, now)
		}
		return false, err
	}
	_ = e.sender.Do(ctx, job) // the job reports a done ctx
	return e.attemptedSince(ctx, entry, after, failure)
}

// AttemptDue is like [Endpoint.Attempt], but sends only a message that is due or
// newly queued. Otherwise another process has made the attempt, and the entry is
// returned unchanged.
func (e *Endpoint) AttemptDue(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	entry, err := e.storedOutgoing(ctx, messageID)
	if err != nil || entry.State != store.Pending {
		return e.attempted(ctx, Outgoing{}, entry, err)
	}
	result := sender.Result{Entry: entry}
	message := []sender.Job{{Peer: entry.Peer, MessageID: messageID, Report: func(r sender.Result) { result = r }}}
	jobs := e.refreshJobs(ctx, message)
	if entry.Attempts == 0 || entry.NextAttemptAt <= now { // a caller that polls must not wait in the peer's queue
		jobs = append(jobs, message...)
	}
	_ = e.sender.Do(ctx, jobs...) // each job reports a done ctx
	return e.attemptedSince(ctx, entry, result.Entry, result.Err)
}

func (e *Endpoint) storedOutgoing(ctx context.Context, messageID string) (entry store.OutboxEntry, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		entry, err = findOutgoing(tx, messageID)
		return err
	})
	return entry, err
}

// attemptedSince is attempted for a job, which the sender may have ended without reading
// the entry.
func (e *Endpoint) attemptedSince(ctx context.Context, before, after store.OutboxEntry, failure error) (Outgoing, error) {
	if after.MessageID == "" {
		after = before
	}
	return e.attempted(ctx, Outgoing{}, after, failure)
}

// attempted returns a message's state after an attempt. If the attempt did not read the entry,
// that is its earlier state.
func (e *Endpoint) attempted(ctx context.Context, earlier Outgoing, entry store.OutboxEntry, failure error) (Outgoing, error) {
	if entry.MessageID == "" {
		return earlier, failure
	}
	out, err := e.viewOutgoing(context.WithoutCancel(ctx), entry)
	if err != nil {
		out = earlier
	}
	return out, cmp.Or(failure, err)
}

// Abandon stops retrying a message. The peer may still have received it
// (06#outbox-sender). A message awaiting approval is denied, and one that
// already has an outcome is returned unchanged.
//
// Code: invalid_argument for an unknown message.
func (e *Endpoint) Abandon(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	entry, err := e.node.Abandon(ctx, messageID, now)
	if err != nil {
		return Outgoing{}, err
	}
	return e.viewOutgoing(ctx, entry)
}

// PruneOutbox deletes the messages whose outcome is at least age seconds old and
// returns their number. For automatic deletion, see Config.KeepSent.
//
// Codes: invalid_argument if age is below OFFLINE_WINDOW_SECONDS (7 days),
// identity_unavailable if the home relay refuses the local clock.
func (e *Endpoint) PruneOutbox(ctx context.Context, age int64) (removed int64, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	if err := e.presence.ClockIsRefused(ctx, now); err != nil {
		return 0, err
	}
	if removed, err = e.node.PruneSettled(ctx, age, now); err != nil {
		return removed, err
	}
	return removed, e.store.Compact(ctx)
}

// Outbox returns all outgoing messages, oldest first. Overdue messages are
// reported in their final state, but the store is not changed: that requires
// checking the clock against the relay.
func (e *Endpoint) Outbox(ctx context.Context) (list []Outgoing, err error) {
	return e.listOutgoing(ctx, func(tx *store.Tx) ([]store.OutboxEntry, error) { return tx.OutboxEntries() })
}

func (e *Endpoint) listOutgoing(ctx context.Context, read func(*store.Tx) ([]store.OutboxEntry, error)) ([]Outgoing, error) {
	return e.listEntries(ctx, read, false)
}

// listEntries describes the entries that read returns. With asPosts, a copy stands for its post.
func (e *Endpoint) listEntries(ctx context.Context, read func(*store.Tx) ([]store.OutboxEntry, error), asPosts bool) (list []Outgoing, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		entries, err := read(tx)
		if err != nil {
			return err
		}
		names, err := tx.Names()
		if err != nil {
			return err
		}
		postponed, err := tx.OutboxPostponed(now)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if entry.Control {
				continue
			}
			out, err := linkedOutgoingOf(tx, asOf(entry, postponed, now), names[entry.Peer])
			if err == nil && asPosts && out.PostID != "" {
				out, err = outgoingPost(tx, out.PostID, postponed, now)
			}
			if err != nil {
				return err
			}
			list = append(list, out)
		}
		return nil
	})
	return list, err
}

// OutboxEntry returns one message as [Endpoint.Outbox] would report it.
//
// Code: invalid_argument for an unknown message.
func (e *Endpoint) OutboxEntry(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	var out Outgoing
	err = e.store.View(ctx, func(tx *store.Tx) error {
		entry, err := findOutgoing(tx, messageID)
		if err != nil {
			return err
		}
		postponed, err := tx.OutboxPostponed(now)
		if err == nil {
			out, err = namedOutgoing(tx, asOf(entry, postponed, now))
		}
		return err
	})
	return out, err
}

// ViewOutgoing is like [Endpoint.OutboxEntry] but returns the stored state, so
// an overdue message may not appear as expired yet.
// It suits polling: it reads a few indexed rows and does not block writers.
//
// Code: invalid_argument for an unknown message.
func (e *Endpoint) ViewOutgoing(ctx context.Context, messageID string) (out Outgoing, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		entry, err := findOutgoing(tx, messageID)
		if err == nil {
			out, err = namedOutgoing(tx, entry)
		}
		return err
	})
	return out, err
}

func findOutgoing(tx *store.Tx, messageID string) (store.OutboxEntry, error) {
	entry, ok, err := tx.Outbox(messageID)
	if err == nil && !ok {
		err = fault.New(fault.InvalidArgument, "no message %.80q in the outbox", messageID)
	}
	return entry, err
}

// asOf returns an entry's state at now. A postponed entry is reported as due.
func asOf(entry store.OutboxEntry, postponed []string, now int64) store.OutboxEntry {
	if slices.Contains(postponed, entry.MessageID) {
		entry.NextAttemptAt = now
	}
	return delivery.AsOf(entry, now)
}

func (e *Endpoint) viewOutgoing(ctx context.Context, entry store.OutboxEntry) (out Outgoing, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		out, err = namedOutgoing(tx, entry)
		return err
	})
	return out, err
}

func namedOutgoing(tx *store.Tx, entry store.OutboxEntry) (Outgoing, error) {
	name, err := tx.Name(entry.Peer)
	if err != nil {
		return Outgoing{}, err
	}
	return linkedOutgoingOf(tx, entry, name)
}

// linkedOutgoingOf is outgoingOf with the message that entry answers.
func linkedOutgoingOf(tx *store.Tx, entry store.OutboxEntry, name string) (Outgoing, error) {
	out, err := outgoingOf(entry, name)
	if err != nil {
		return out, err
	}
	if post, ok := threadid.ParsePost(entry.ThreadID); ok { // a member has a name in each room
		if out.PeerName, err = tx.NameIn(post.Room, entry.Peer); err == nil {
			out.PostID, err = tx.PostIDOf(entry.Peer, entry.MessageID)
		}
		return out, err
	}
	if entry.HeldAt != 0 { // it may be for an own agent
		if place, err := tx.PlaceOf(entry.Peer, entry.MessageID, entry.ThreadID, store.FromSelf); err != nil {
			return out, err
		} else if threadid.IsAgentName(place.ToAgent) {
			out.PeerName = "+" + place.ToAgent
		}
	}
	out.InReplyTo, err = tx.InReplyTo(entry.Peer, entry.ThreadID, store.FromSelf)
	return out, err
}

func outgoingOf(entry store.OutboxEntry, name string) (Outgoing, error) {
	content, err := delivery.StoredContent(entry)
	if err != nil && entry.Damaged == nil {
		return Outgoing{}, err
	}
	out := statusOf(entry, name)
	out.Body = content.Body
	return out, nil
}

// statusOf is outgoingOf without the body.
func statusOf(entry store.OutboxEntry, name string) Outgoing {
	out := Outgoing{
		MessageID: entry.MessageID, To: entry.Peer, PeerName: name, Type: entry.Type, ThreadID: entry.ThreadID,
		RequestID: entry.RequestID, State: stateOf(entry), Reason: entry.Reason, Attempts: entry.Attempts, Relay: entry.Relay,
		HeldAt: entry.HeldAt, HeldUntil: entry.HeldUntil, QueuedAt: entry.CreatedAt, ExpiresAt: delivery.ExpiresAt(entry), SettledAt: entry.SettledAt,
		RemoteCode: entry.RemoteCode, LastError: entry.LastError, Damaged: entry.Damaged != nil, Restored: entry.Restored, Secret: entry.Secret,
		WrittenAt: entry.TimeOfWriting(), ValidUntil: entry.ValidUntil, Enforced: entry.Enforced,
	}
	if entry.State == store.Pending && entry.NextAttemptAt != store.Parked {
		out.NextAttemptAt = entry.NextAttemptAt
	}
	return out
}

func stateOf(entry store.OutboxEntry) string {
	switch {
	case entry.State == store.Pending && entry.Relay == "":
		return StateQueued
	case entry.State == store.Pending:
		return StateRelayed
	case entry.State == store.Expired && entry.Abandoned:
		return StateAbandoned
	}
	return entry.State
}
