package delivery

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// ErrNotItsTurn means that a message was not attempted because another process is
// making the first attempt of an earlier message to the same peer. Its code is
// lock_busy.
var ErrNotItsTurn = errors.New("another process is sending an earlier message to this peer")

const (
	// claimSeconds is the longest time that a claim blocks other attempts.
	claimSeconds = 120
	// packetOverhead is about what keys, the signature and the permit add to a content.
	packetOverhead = 13 << 10
)

// Attempted is the result of [Node.AttemptRound] for one message.
type Attempted = sender.Result

// round makes the attempts (06#outbox-sender) that one request can carry, in four steps:
// plan, seal, post and record. One message is a round of one. Nothing about relays is stored,
// so a process starts with a single post and learns of the batch route from the response.
type round struct {
	n       *Node
	now     int64
	wanted  attemptFilter
	results []Attempted

	room     relayapi.BatchLimit
	attempts []*attempt             // claimed, in the order in which they must arrive
	seen     map[string]bool        // the messages that are claimed or need no attempt
	first    map[string][]store.Due // by peer, the next messages that await a first attempt
}

// attemptFilter reports whether a pending message should be attempted.
type attemptFilter func(store.OutboxEntry) bool

func anyTime(store.OutboxEntry) bool   { return true }
func isFirst(e store.OutboxEntry) bool { return e.Attempts == 0 }

func dueAt(now int64) attemptFilter {
	return func(e store.OutboxEntry) bool { return e.Attempts == 0 || e.NextAttemptAt <= now }
}

// AttemptRound attempts the first of the listed messages, and as many others as the same
// request can carry. It skips those that are neither due nor new. Each peer's messages must
// be in outbox order, and the peers should have the same [Node.Route].
//
// First attempts to one peer are made in outbox order, so a round begins with earlier
// messages that have had none, and may then leave the first listed one.
func (n *Node) AttemptRound(ctx context.Context, messages []store.Due, now int64) []Attempted {
	return n.round(ctx, messages, now, dueAt(now))
}

func (n *Node) round(ctx context.Context, messages []store.Due, now int64, wanted attemptFilter) []Attempted {
	r := &round{
		n: n, now: now, wanted: wanted, results: make([]Attempted, len(messages)),
		room: n.roundSize(ctx, messages[0].Peer), seen: map[string]bool{}, first: map[string][]store.Due{},
	}
	// A claim ends with its process, so it need not outlast a power failure.
	err := n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error { return r.plan(tx, messages) })
	if err == nil && len(r.attempts) > 0 {
		r.post(ctx, r.seal(ctx))
		for _, a := range r.attempts {
			if a.Err != nil && ctx.Err() != nil {
				a.stopped, a.Err = true, ctx.Err()
			}
		}
		// The attempts are recorded even if the caller has stopped waiting.
		err = n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return r.record(tx, messages) })
	}
	if err != nil {
		return slices.Repeat([]Attempted{{Done: true, Err: err}}, len(messages))
	}
	return r.results
}

// roundSize returns the size of a round that starts with a message to a peer.
func (n *Node) roundSize(ctx context.Context, peer string) relayapi.BatchLimit {
	if n.Linked(ctx, peer) {
		return relayapi.BatchLimit{Entries: relayapi.MaxBatchEntries, Bytes: relayapi.MaxBatchBytes}
	}
	relays, _ := n.Route(ctx, peer) // the attempt reports a failure
	return n.router.Capacity(strings.Fields(relays))
}

// Route returns the relays of a peer's cached descriptor as one string, or "" if none
// is cached. Peers with the same route are affected by the same relay failures.
func (n *Node) Route(ctx context.Context, aceID string) (route string, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		raw, err := tx.Descriptor(aceID)
		if err != nil || raw == nil {
			return err
		}
		agent, err := n.peers.DecodeAgent(aceID, raw)
		if err == nil {
			route = strings.Join(agent.Relays, " ")
		}
		return err
	})
	return route, err
}

// Batches reports whether a relay of a [Node.Route] is known to accept batches.
func (n *Node) Batches(route string) bool {
	return n.router.Capacity(strings.Fields(route)).Entries > 0
}

// plan claims the messages of the round.
func (r *round) plan(tx *store.Tx, messages []store.Due) error {
	waiting := map[string]bool{} // peers with a message that is left
	for i, m := range messages {
		if waiting[m.Peer] || r.isFull() || r.seen[m.MessageID] {
			continue
		}
		switch err := r.add(tx, m.MessageID, &r.results[i]); {
		case errors.Is(err, fault.LockBusy), errors.Is(err, fault.InvalidArgument):
			r.results[i].Done, r.results[i].Err = true, err
		case err != nil:
			return err
		case !r.seen[m.MessageID]:
			waiting[m.Peer] = true
		}
	}
	return nil
}

func (r *round) isFull() bool {
	return len(r.attempts) > 0 && (len(r.attempts) >= r.room.Entries || r.room.Bytes < packetOverhead)
}

// add claims a message if it needs an attempt and can join the round.
func (r *round) add(tx *store.Tx, messageID string, result *Attempted) error {
	e, err := findEntry(tx, messageID)
	if err == nil && isFirst(e) && expire(&e, r.now) { // later messages wait for it; ExpireDue records other expiries
		err = tx.SaveOutbox(e)
	}
	result.Entry = e
	if err != nil || AsOf(e, r.now).State != store.Pending || !r.wanted(e) {
		result.Done, r.seen[messageID] = true, true
		return err
	}
	// Retries look the peer up and add recovery data, so they share a round only with
	// each other.
	if len(r.attempts) > 0 {
		if head := r.attempts[0].entry; isFirst(e) != isFirst(head) || !isFirst(e) && e.Peer != head.Peer {
			return nil
		}
	}
	if isFirst(e) {
		if next, err := r.addEarlier(tx, e); err != nil || !next {
			return err
		}
	}
	return r.claim(tx, e, result)
}

// addEarlier claims the first attempts that precede that of e, so that a peer's messages reach
// the relay in order. Retries do not block later messages. It reports whether e is next and fits.
func (r *round) addEarlier(tx *store.Tx, e store.OutboxEntry) (next bool, err error) {
	limit := r.room.Entries + 1
	if r.first[e.Peer] == nil {
		if r.first[e.Peer], err = tx.OutboxUnattempted(e.Peer, limit); err != nil {
			return false, err
		}
	}
	for _, m := range r.first[e.Peer] {
		switch {
		case m.MessageID == e.MessageID || r.isFull():
			return !r.isFull(), nil
		case r.seen[m.MessageID]:
		default:
			if err := r.add(tx, m.MessageID, &Attempted{}); errors.Is(err, fault.LockBusy) {
				return false, fault.Wrapf(fault.LockBusy, ErrNotItsTurn, "message %s", m.MessageID)
			} else if err != nil {
				return false, err
			}
		}
	}
	return len(r.first[e.Peer]) < limit && !r.isFull(), nil
}

// claim reserves a message for one attempt. A claim ends with its process. One that was
// made before the clock was set back is ignored.
func (r *round) claim(tx *store.Tx, e store.OutboxEntry, result *Attempted) error {
	if left := e.ClaimedUntil - r.now; left > 0 && left <= claimSeconds {
		abandoned, err := tx.ClaimAbandoned(e.MessageID)
		if err != nil {
			return err
		}
		if !abandoned {
			return fault.New(fault.LockBusy, "another process is attempting to deliver %s; its claim expires in %d s", e.MessageID, left)
		}
	}
	r.attempts = append(r.attempts, &attempt{entry: e, number: e.Attempts + 1, now: r.now, result: result})
	r.seen[e.MessageID] = true
	r.room.Bytes -= packetOverhead + len(e.Content)*4/3
	return tx.Claim(e.MessageID, r.now+claimSeconds)
}

// seal runs steps 1 and 2, and returns the attempts that have a packet. Each peer is
// prepared once, and its part of the round ends at its first failure.
func (r *round) seal(ctx context.Context) (sealed []*attempt) {
	head := r.attempts[0]
	prepared, ended := map[string]*attempt{}, map[string]bool{}
	for _, a := range r.attempts {
		peer := a.entry.Peer
		if ended[peer] {
			continue
		}
		var err error
		switch a.content, err = r.n.contentToSend(ctx, a.entry); {
		case err != nil:
		case prepared[peer] != nil:
			a.recipient = prepared[peer].recipient
		case peer == head.entry.Peer:
			err = r.n.prepare(ctx, a, r.n.findDescriptor)
		case head.Err != nil || !r.n.prepareBeside(ctx, a, head):
			ended[peer] = true
			continue
		}
		if err != nil {
			a.Done, a.Err, ended[peer] = true, err, true
			continue
		}
		prepared[peer], sealed = a, append(sealed, a)
	}
	onAllCores(r.n, sealed, func(a *attempt) {
		a.Err = r.n.sealAttempt(a)
		a.Done = a.Err != nil
	})
	return slices.DeleteFunc(sealed, func(a *attempt) bool { return a.Done })
}

// prepareBeside prepares an attempt that joins another peer's round. It returns false if the
// attempt fails, needs a lookup or has other relays.
func (n *Node) prepareBeside(ctx context.Context, a, head *attempt) bool {
	if n.prepare(ctx, a, n.cachedDescriptor) != nil || !slices.Equal(a.peer.Agent.Relays, head.peer.Agent.Relays) {
		return false
	}
	needsLookup, err := n.needsYoungPrekey(ctx, a.peer, a.now)
	return err == nil && !needsLookup
}

// post is step 3.
func (r *round) post(ctx context.Context, sealed []*attempt) {
	if len(sealed) == 0 {
		return
	}
	n, parcels := r.n, make([]*route.Parcel, len(sealed))
	for i, a := range sealed {
		parcels[i], a.Settled = &a.Parcel, n.isSettled(a.entry.MessageID)
		if n.unposted != nil {
			a.Offer = func(ctx context.Context) { n.unposted(ctx, n.unpostedOf(a)) }
		}
		if answered := n.repliesTo(ctx, a); answered != "" {
			a.BeforeRelays = func(ctx context.Context) { n.repeatReceipt(ctx, a, answered) }
		}
	}
	n.router.Post(ctx, route.Route{Relays: sealed[0].peer.Agent.Relays, Link: route.LinkUntilSilent}, parcels...)
	for _, a := range sealed {
		if relayerr.ClockRefused(a.Err) && n.net.ClockRefused(ctx, r.now) {
			a.reason = ReasonClock
		}
	}
}

// isSettled returns a function that reports whether a receipt has settled a message.
func (n *Node) isSettled(messageID string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		e, err := n.viewEntry(ctx, messageID)
		return err == nil && (e.State == store.Delivered || e.State == store.Rejected)
	}
}

// record stores the attempts, releases the claims and completes the results.
func (r *round) record(tx *store.Tx, messages []store.Due) error {
	blocking := map[string]error{} // by peer, a failure that its other messages would meet too
	for _, a := range r.attempts {
		if !a.Done {
			// The previous claim may be an abandoned one that has not expired.
			if err := tx.SetClaim(a.entry.MessageID, min(a.entry.ClaimedUntil, r.now)); err != nil {
				return err
			}
			continue
		}
		entry, err := r.n.record(tx, a)
		if err != nil {
			return err
		}
		*a.result = Attempted{Done: true, Accepted: a.Err == nil, Entry: entry, Err: a.Err}
		if a.stopped || a.reason == ReasonClock || IsRateLimit(a.Err) {
			blocking[entry.Peer] = a.Err
		}
	}
	for i, m := range messages {
		if err := blocking[m.Peer]; err != nil && !r.results[i].Done {
			r.results[i].Done, r.results[i].Err = true, err
		}
	}
	return nil
}
