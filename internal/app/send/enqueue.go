package send

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// maxQueuedAtOnce limits the messages that share a commit, because other writers wait for it.
const maxQueuedAtOnce = 128

// enqueue queues the messages to one peer. Concurrent calls for that peer share commits.
// Other peers have their own, because queueing may have to wait for the peer's relay.
func (g *group) enqueue(ctx context.Context, peer string, items []*groupItem) {
	if !slices.ContainsFunc(items, func(item *groupItem) bool { return item.request.Connect }) { // Connect may wait for the peer
		shared := true
		// A commit records one agent and one token as the sender of all its messages.
		g.sender.enqueues.Do(fmt.Sprintf("%s %p %s", peer, g.sender.Agent(ctx), agents.TokenOf(ctx)), items, func(calls [][]*groupItem) []struct{} {
			shared = false
			g.prepareAndCommit(ctx, slices.Concat(calls...))
			return make([]struct{}, len(calls))
		})
		if !shared {
			return
		}
		// A message may have failed only because the other call was cancelled.
		items = slices.DeleteFunc(slices.Clone(items), func(item *groupItem) bool { return item.Err == nil })
	}
	g.prepareAndCommit(ctx, items)
}

// prepareAndCommit queues messages with few commits and sets the result of each. A repeated
// request ID yields the earlier message.
func (g *group) prepareAndCommit(ctx context.Context, items []*groupItem) {
	s := g.sender
	known, invalid := s.Identity().Settings.Vocabulary()
	unconnected := map[string]error{}
	var ready []*groupItem
	for _, item := range items {
		item.Enqueued = core.Enqueued{Err: invalid}
		if invalid == nil && g.prepare(ctx, item, known, unconnected) {
			ready = append(ready, item)
		}
	}
	for part := range slices.Chunk(ready, maxQueuedAtOnce) {
		g.commit(ctx, part)
	}
	for _, item := range items {
		if item.Err != nil {
			item.Err = s.ExplainPolicy(ctx, threadError(item.Err, item.request))
		} else if agents.TokenOf(ctx) == "" { // the caller of a server gets the warnings in its result
			s.warnIf(s.AgentWarning(ctx, item.Outgoing))
			g.warnOfUnenforced(item.request, item.Outgoing)
			if item.request.RequestID != "" {
				s.warnIf(s.KeyWarning(ctx, item.Outgoing))
			}
		}
	}
}

// prepare checks a request and reports whether its message is still to be queued.
func (g *group) prepare(ctx context.Context, item *groupItem, known config.Vocabulary, unconnected map[string]error) bool {
	s, r := g.sender, &item.request
	if item.Err = r.Complete(s.Identity(), known); item.Err != nil {
		return false
	}
	if item.Err = s.ReleaseBody(ctx, r.Body); item.Err != nil {
		return false
	}
	if s.isOwn(r.To) {
		item.Outgoing, item.Err = s.deliverOwn(ctx, *r, known)
		return false
	}
	if roomID, ok := room.ParseAddress(r.To); ok {
		item.Outgoing, item.Err = g.enqueuePost(ctx, roomID, *r)
		return false
	}
	var repeated bool
	if item.Outgoing, repeated, item.Err = s.enqueueAgain(ctx, *r); item.Err != nil || repeated {
		return false
	}
	limited, cancel := g.limit(ctx)
	defer cancel()
	item.body, item.Err = s.readyToSend(limited, *r, unconnected)
	return item.Err == nil
}

// commit queues prepared messages in one transaction.
func (g *group) commit(ctx context.Context, items []*groupItem) {
	s, messages := g.sender, make([]core.OutMessage, len(items))
	for i, item := range items {
		messages[i], item.body = item.request.message(item.body), wire.Value{}
	}
	limited, cancel := g.limit(ctx)
	defer cancel()
	for i, q := range s.enqueueAcrossKeyChange(limited, messages) {
		r := items[i].request
		if errors.Is(q.Err, fault.InvalidArgument) { // another process or line may have been first
			if out, again, err := s.enqueueAgain(ctx, r); again {
				q = core.Enqueued{Outgoing: out, Err: err}
			}
		}
		items[i].Enqueued = core.Enqueued{Outgoing: q.Outgoing, Err: s.peers.ExplainRefusal(ctx, fileError(q.Err))}
	}
}

// enqueueAcrossKeyChange queues messages to one peer. A lookup can show the peer's new key before
// its new permit is fetched. The messages that are refused for that reason get a second try.
func (s *Sender) enqueueAcrossKeyChange(ctx context.Context, messages []core.OutMessage) []core.Enqueued {
	results := s.Endpoint().EnqueueAll(ctx, messages)
	if !slices.ContainsFunc(results, needsNewPermit) {
		return results
	}
	if permitted := s.FetchPermit(ctx, messages[0].To); !permitted {
		return results
	}

	for i, result := range results {
		if needsNewPermit(result) {
			results[i].Outgoing, results[i].Err = s.Endpoint().Enqueue(ctx, messages[i])
		}
	}
	return results
}

// needsNewPermit reports whether a message was refused because its peer has a new signing key.
func needsNewPermit(result core.Enqueued) bool {
	refusal, ok := errors.AsType[*access.Refusal](result.Err)
	return ok && refusal.Held == access.PermitVoid && !refusal.PeerKeyEnded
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
	return core.OutMessage{
		To:        r.To,
		Type:      r.Type,
		ThreadID:  r.ThreadID,
		Body:      body,
		RequestID: r.RequestID,
		Lifetime:  int64(r.Expire / time.Second),
		ValidFor:  int64(r.ValidFor / time.Second),
		File:      r.File,
	}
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
		return apperr.SetHint(err, "nothing was queued, because the peer has not accepted your contact request yet; run the same command again later")
	}
	return err
}
