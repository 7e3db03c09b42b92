package send

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

// Request is a message to send.
type Request struct {
	To        string // an ACE ID; see [peers.Service.ResolveOther]
	Type      string // full or short message type; "" selects text
	ThreadID  string // an rfq without one opens a new thread
	RequestID string // idempotency key: the same key never queues a second message
	Body      wire.Value
	// ExactBody sends Body unchanged. Otherwise a commerce message gets the
	// reference to the message that it answers.
	ExactBody bool
	// Connect first asks for contact, if necessary, and waits for the answer.
	Connect bool
	// QueueOnly skips the first attempt.
	QueueOnly bool
	// Expire, if not 0, stops the retries this long after the message is queued.
	Expire time.Duration
	// File, if not nil, is sent instead of Type and Body; see [files.Service.Stage].
	File *core.StagedFile

	opened bool // Complete generated ThreadID
}

// Complete expands a short type name and checks the type and the thread. It needs
// no keys, so a front end can call it before it asks for a passphrase. The identity
// is nil if it is not known yet.
func (r *Request) Complete(id *app.Identity, known config.Vocabulary) error {
	if r.File != nil {
		r.Type, r.Body = file.ID, r.File.Info.Body()
	}
	r.Type = cmp.Or(r.Type, config.ProfileText)
	r.Type, _ = app.MessageType("", r.Type, known) // checkType reports an unknown type
	if err := r.checkType(id, known); err != nil {
		return err
	}
	return cmp.Or(r.checkExpire(), r.checkThread())
}

// Send queues a message durably under the owner's policy and tries once to relay
// it. A failed attempt is a warning: the message stays queued. Send also runs the
// upkeep that is due.
func (s *Sender) Send(ctx context.Context, r Request) (core.Outgoing, error) {
	if !r.QueueOnly {
		defer s.UpkeepAroundSend(ctx)()
	}
	q := s.enqueueOne(ctx, r)
	out := q.Outgoing
	if q.Err != nil {
		return out, q.Err
	}
	if !r.QueueOnly {
		defer s.checkKeys(ctx)()
		out = s.FirstAttempt(ctx, out)
	}
	if out.State == core.StateQueued && s.peers.Blocks(ctx, r.To) {
		s.app.Warn("you have blocked this peer, so the message stays queued; to undo that: ace contact unblock %s", r.To)
	}
	return out, nil
}

type enqueued struct {
	core.Enqueued
	repeated bool // an earlier command has used the request ID
}

// maxQueuedAtOnce limits the messages that share a commit, because other writers wait for it.
const maxQueuedAtOnce = 128

// enqueueAll queues messages with few commits and returns one result for each. A
// repeated request ID returns the earlier message. limit bounds each step that may use
// the network.
func (s *Sender) enqueueAll(ctx context.Context, requests []Request, limit func(context.Context) (context.Context, context.CancelFunc)) []enqueued {
	results := make([]enqueued, len(requests))
	var messages []core.OutMessage
	var indexes []int // of messages in requests
	unconnected := map[string]error{}
	known, invalid := s.Identity().Settings.Vocabulary()
	for i := range requests {
		r, q := &requests[i], &results[i]
		if q.Err = invalid; q.Err == nil {
			q.Err = r.Complete(s.Identity(), known)
		}
		if q.Err == nil {
			q.Err = s.ReleaseBody(ctx, r.Body)
		}
		if q.Err == nil {
			q.Outgoing, q.repeated, q.Err = s.enqueueAgain(ctx, *r)
		}
		if q.Err != nil || q.repeated {
			continue
		}
		limited, cancel := limit(ctx)
		body, err := s.readyToSend(limited, *r, unconnected)
		cancel()
		q.Err = err
		if err == nil {
			messages, indexes = append(messages, r.message(body)), append(indexes, i)
		}
	}
	var queued []core.Enqueued
	for part := range slices.Chunk(messages, maxQueuedAtOnce) {
		limited, cancel := limit(ctx)
		queued = append(queued, s.Endpoint().EnqueueAll(limited, part)...)
		cancel()
	}
	for j, q := range queued {
		if errors.Is(q.Err, fault.InvalidArgument) { // another process or line may have been first
			if out, again, err := s.enqueueAgain(ctx, requests[indexes[j]]); again {
				q = core.Enqueued{Outgoing: out, Err: err}
			}
		}
		results[indexes[j]].Enqueued = core.Enqueued{Outgoing: q.Outgoing, Err: s.permitError(ctx, fileError(q.Err), messages[j].To)}
	}
	for i, q := range results {
		if q.Err != nil {
			results[i].Err = s.ExplainPolicy(ctx, threadError(q.Err, requests[i]))
		}
	}
	return results
}

// enqueueAgain reports whether the request ID was used before. It returns the
// earlier message, or an error if the content differs.
func (s *Sender) enqueueAgain(ctx context.Context, r Request) (out core.Outgoing, again bool, err error) {
	if r.RequestID == "" {
		return out, false, nil
	}
	if out, again, err = s.Endpoint().Requested(ctx, r.To, r.RequestID); err != nil || !again {
		return out, false, err
	}
	body := r.repeats(out, r.Body)
	out, err = s.Endpoint().Enqueue(ctx, r.message(body))
	return out, true, err
}

func (r *Request) message(body wire.Value) core.OutMessage {
	return core.OutMessage{To: r.To, Type: r.Type, ThreadID: r.ThreadID, Body: body, RequestID: r.RequestID, Lifetime: int64(r.Expire / time.Second), File: r.File}
}

// readyToSend checks the policy, requests contact if asked to, and returns the final
// body. A message that the policy denies causes no contact request. unconnected
// records failed contact requests by peer, so that a group makes each only once.
func (s *Sender) readyToSend(ctx context.Context, r Request, unconnected map[string]error) (wire.Value, error) {
	if err := s.Endpoint().CheckPolicy(ctx, s.Rules()); err != nil {
		return r.Body, err
	}
	if err := s.Endpoint().MaySend(ctx, r.To, r.Type); err != nil {
		return r.Body, err
	}
	if _, seen := unconnected[r.To]; !seen && !r.QueueOnly { // once for a group
		unconnected[r.To] = nil
		s.peers.FetchIfAwaited(ctx, r.To)
	}
	if r.Connect {
		if unconnected[r.To] == nil {
			unconnected[r.To] = s.connectFirst(ctx, r)
		}
		if err := unconnected[r.To]; err != nil {
			return r.Body, err
		}
	}
	return s.bindTerms(ctx, r)
}

// connectFirst makes sure that the peer has given a permit.
func (s *Sender) connectFirst(ctx context.Context, r Request) error {
	contact, ok, err := s.peers.Permitted(ctx, r.To)
	if err != nil || ok && contact.State != "" { // the receipts of a stranger are dropped
		return err
	}
	known, err := s.Identity().Settings.Vocabulary()
	if err != nil {
		return err
	}
	wanted := r.Type
	if msg, ok := known.MessageType(wanted); ok {
		wanted = msg.Profile
	}
	if wanted == file.ID && slices.Contains(s.Identity().Settings.Profiles, config.ProfileText) {
		wanted = config.ProfileText // the profile that peers most often accept automatically
	}
	if _, err := s.peers.Connect(ctx, peers.ConnectRequest{Peer: r.To, Profile: wanted}); err != nil {
		return err
	}
	s.app.Say("contact requested; waiting for the peer to accept")
	_, err = s.peers.AwaitPermit(ctx, r.To, view.StatePending, view.StateAdmitted)
	if errors.Is(err, apperr.ErrDeadline) {
		return apperr.Hintf(err, "nothing was queued, because the peer has not accepted your contact request yet; run the same command again later")
	}
	return err
}

// enqueueOne queues a message. Concurrent calls for one peer share a commit. Other peers
// have their own groups, because queueing may have to wait for the peer's relay.
func (s *Sender) enqueueOne(ctx context.Context, r Request) enqueued {
	run := func(requests []Request) []enqueued { return s.enqueueAll(ctx, requests, context.WithCancel) }
	if r.Connect { // it may wait for the peer
		return run([]Request{r})[0]
	}
	shared := true
	q := s.enqueues.Do(r.To, r, func(requests []Request) []enqueued {
		shared = false
		return run(requests)
	})
	if shared && q.Err != nil { // nothing was queued, perhaps because the other call was cancelled
		return run([]Request{r})[0]
	}
	return q
}
