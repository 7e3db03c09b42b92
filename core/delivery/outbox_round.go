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
	results []Attempted // one for each message that the caller has listed

	capacity    relayapi.BatchLimit    // the maximum number of attempts, and the bytes that are left
	attempts    []*attempt             // claimed, in the order in which they must arrive
	planned     map[string]bool        // the messages that are claimed or need no attempt
	unattempted map[string][]store.Due // by peer, the next messages that await a first attempt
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

// round runs one round for the wanted messages. A storage failure is the result of every message.
func (n *Node) round(ctx context.Context, messages []store.Due, now int64, wanted attemptFilter) []Attempted {
	r := &round{
		n:           n,
		now:         now,
		wanted:      wanted,
		results:     make([]Attempted, len(messages)),
		capacity:    n.roundSize(ctx, messages[0].Peer),
		planned:     map[string]bool{},
		unattempted: map[string][]store.Due{},
	}

	if err := r.run(ctx, messages); err != nil {
		return slices.Repeat([]Attempted{{Done: true, Err: err}}, len(messages))
	}
	return r.results
}

// run plans, seals, posts and records. It fails only if the store does.
func (r *round) run(ctx context.Context, messages []store.Due) error {
	// A claim ends with its process, so it need not outlast a power failure.
	err := r.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error { return r.plan(tx, messages) })
	if err != nil {
		return err
	}
	if len(r.attempts) == 0 {
		return nil
	}

	sealed := r.seal(ctx)
	r.post(ctx, sealed)

	for _, a := range r.attempts {
		if a.Err != nil && ctx.Err() != nil {
			a.stopped = true
			a.Err = ctx.Err()
		}
	}

	// The attempts are recorded even if the caller has stopped waiting.
	return r.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return r.record(tx, messages) })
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
		if err != nil {
			return err
		}
		if raw == nil {
			return nil
		}

		agent, err := n.peers.DecodeAgent(aceID, raw)
		if err != nil {
			return err
		}
		route = strings.Join(agent.Relays, " ")
		return nil
	})
	return route, err
}

// Batches reports whether a relay of a [Node.Route] is known to accept batches.
func (n *Node) Batches(route string) bool {
	return n.router.Capacity(strings.Fields(route)).Entries > 0
}

// plan claims the messages of the round.
func (r *round) plan(tx *store.Tx, messages []store.Due) error {
	// Once a message is left for a later round, so are the later messages to its peer.
	deferredPeers := map[string]bool{}

	for i, m := range messages {
		if deferredPeers[m.Peer] || r.isFull() || r.planned[m.MessageID] {
			continue
		}

		result := &r.results[i]
		err := r.add(tx, m.MessageID, result)
		claimedOrUnknown := errors.Is(err, fault.LockBusy) || errors.Is(err, fault.InvalidArgument)
		switch {
		case claimedOrUnknown:
			result.Done = true
			result.Err = err
		case err != nil:
			return err
		case !r.planned[m.MessageID]:
			deferredPeers[m.Peer] = true
		}
	}
	return nil
}

// isFull reports whether the request can carry no more packets. It can always carry one.
func (r *round) isFull() bool {
	if len(r.attempts) == 0 {
		return false
	}
	return len(r.attempts) >= r.capacity.Entries || r.capacity.Bytes < packetOverhead
}

// add claims a message if it needs an attempt and can join the round.
func (r *round) add(tx *store.Tx, messageID string, result *Attempted) error {
	entry, err := r.loadEntry(tx, messageID)
	if err != nil {
		r.planned[messageID] = true
		return err
	}
	result.Entry = entry

	needsAttempt := AsOf(entry, r.now).State == store.Pending && r.wanted(entry)
	if !needsAttempt {
		r.planned[messageID] = true
		result.Done = true
		return nil
	}
	if !r.canShareWith(entry) {
		return nil
	}

	if isFirst(entry) {
		isNext, err := r.addEarlier(tx, entry)
		if err != nil {
			return err
		}
		if !isNext {
			return nil
		}
	}
	return r.claim(tx, entry, result)
}

// loadEntry returns a message's entry. It saves the expiry of one that has had no attempt,
// because later messages would wait for it. [Node.ExpireDue] saves all other expiries.
func (r *round) loadEntry(tx *store.Tx, messageID string) (store.OutboxEntry, error) {
	entry, err := findEntry(tx, messageID)
	if err != nil {
		return entry, err
	}
	if !isFirst(entry) {
		return entry, nil
	}

	if expired := expire(&entry, r.now); expired {
		return entry, tx.SaveOutbox(entry)
	}
	return entry, nil
}

// canShareWith reports whether an entry may join the attempts that are already claimed. Retries
// look the peer up and add recovery data, so they share a round only with retries to that peer.
func (r *round) canShareWith(entry store.OutboxEntry) bool {
	if len(r.attempts) == 0 {
		return true
	}

	head := r.attempts[0].entry
	if isFirst(entry) {
		return isFirst(head)
	}
	return !isFirst(head) && entry.Peer == head.Peer
}

// addEarlier claims the first attempts that precede that of entry, so that a peer's messages reach
// the relay in order. Retries do not block later messages. It reports whether entry is next and fits.
func (r *round) addEarlier(tx *store.Tx, entry store.OutboxEntry) (isNext bool, err error) {
	limit := r.capacity.Entries + 1
	queue := r.unattempted[entry.Peer]
	if queue == nil {
		queue, err = tx.OutboxUnattempted(entry.Peer, limit)
		if err != nil {
			return false, err
		}
		r.unattempted[entry.Peer] = queue
	}

	for _, m := range queue {
		switch {
		case r.isFull():
			return false, nil
		case m.MessageID == entry.MessageID:
			return true, nil
		case r.planned[m.MessageID]:
			continue
		}

		err := r.add(tx, m.MessageID, &Attempted{})
		if errors.Is(err, fault.LockBusy) {
			return false, fault.Wrapf(fault.LockBusy, ErrNotItsTurn, "message %s", m.MessageID)
		}
		if err != nil {
			return false, err
		}
	}

	queueIsComplete := len(queue) < limit
	return queueIsComplete && !r.isFull(), nil
}

// claim reserves a message for one attempt. A claim ends with its process. One that was
// made before the clock was set back is ignored.
func (r *round) claim(tx *store.Tx, entry store.OutboxEntry, result *Attempted) error {
	secondsLeft := entry.ClaimedUntil - r.now
	isClaimed := secondsLeft > 0 && secondsLeft <= claimSeconds
	if isClaimed {
		abandoned, err := tx.ClaimAbandoned(entry.MessageID)
		if err != nil {
			return err
		}
		if !abandoned {
			return fault.New(fault.LockBusy, "another process is attempting to deliver %s; its claim expires in %d s",
				entry.MessageID, secondsLeft)
		}
	}

	r.attempts = append(r.attempts, &attempt{entry: entry, number: entry.Attempts + 1, now: r.now, result: result})
	r.planned[entry.MessageID] = true
	r.capacity.Bytes -= packetOverhead + len(entry.Content)*4/3 // the ciphertext is Base64
	return tx.Claim(entry.MessageID, r.now+claimSeconds)
}

// seal runs 06#outbox-sender steps 1 and 2, and returns the attempts that have a packet. Each peer
// is prepared once, and its part of the round ends at its first failure.
func (r *round) seal(ctx context.Context) []*attempt {
	var ready []*attempt
	previous := map[string]*attempt{} // by peer, the last attempt that is ready
	skippedPeers := map[string]bool{}

	for _, a := range r.attempts {
		peer := a.entry.Peer
		if skippedPeers[peer] {
			continue
		}

		joins, err := r.prepare(ctx, a, previous[peer])
		switch {
		case err != nil:
			a.Done = true
			a.Err = err
			skippedPeers[peer] = true
		case !joins:
			skippedPeers[peer] = true
		default:
			previous[peer] = a
			ready = append(ready, a)
		}
	}

	onAllCores(r.n, ready, func(a *attempt) {
		a.Err = r.n.sealAttempt(a)
		a.Done = a.Err != nil
	})
	return slices.DeleteFunc(ready, func(a *attempt) bool { return a.Done })
}

// prepare fills in the content and the recipient of an attempt. previous is a prepared attempt to
// the same peer, or nil. An attempt that does not join this round is left for a later one.
func (r *round) prepare(ctx context.Context, a, previous *attempt) (joins bool, err error) {
	a.content, err = r.n.contentToSend(ctx, a.entry)
	if err != nil {
		return false, err
	}

	head := r.attempts[0]
	switch {
	case previous != nil:
		a.recipient = previous.recipient
		return true, nil
	case a.entry.Peer == head.entry.Peer:
		return true, r.n.prepare(ctx, a, r.n.findDescriptor)
	case head.Err != nil:
		return false, nil
	default:
		return r.n.prepareToJoin(ctx, a, head), nil
	}
}

// prepareToJoin prepares an attempt that joins another peer's round. It returns false if the
// attempt fails, needs a lookup or has other relays.
func (n *Node) prepareToJoin(ctx context.Context, a, head *attempt) bool {
	if err := n.prepare(ctx, a, n.cachedDescriptor); err != nil {
		return false
	}
	if !slices.Equal(a.peer.Agent.Relays, head.peer.Agent.Relays) {
		return false
	}

	needsLookup, err := n.needsYoungPrekey(ctx, a.peer, a.now)
	return err == nil && !needsLookup
}

// post is 06#outbox-sender step 3. It leaves the result in each attempt.
func (r *round) post(ctx context.Context, sealed []*attempt) {
	if len(sealed) == 0 {
		return
	}

	parcels := make([]*route.Parcel, len(sealed))
	for i, a := range sealed {
		r.n.setRouterCallbacks(ctx, a)
		parcels[i] = &a.Parcel
	}

	relays := sealed[0].peer.Agent.Relays // the peers of a round have the same relays
	r.n.router.Post(ctx, route.Route{Relays: relays, Link: route.LinkUntilSilent}, parcels...)
	r.n.noteFailures(ctx, sealed)

	// The local clock is to blame only if the home relay refuses it too.
	for _, a := range sealed {
		if relayerr.ClockRefused(a.Err) && r.n.net.ClockRefused(ctx, r.now) {
			a.reason = ReasonClock
		}
	}
}

// setRouterCallbacks sets the functions that the router calls while it posts an attempt's packet.
func (n *Node) setRouterCallbacks(ctx context.Context, a *attempt) {
	a.Settled = n.isSettled(a.entry.MessageID)
	if n.unposted != nil {
		a.Offer = func(ctx context.Context) { n.unposted(ctx, n.copyForNeighbours(a)) }
	}
	if answered := n.repliesTo(ctx, a); answered != "" {
		a.BeforeRelays = func(ctx context.Context) { n.repeatReceipt(ctx, a, answered) }
	}
}

// isSettled returns a function that reports whether a receipt has settled a message.
func (n *Node) isSettled(messageID string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		entry, err := n.viewEntry(ctx, messageID)
		if err != nil {
			return false
		}
		return entry.State == store.Delivered || entry.State == store.Rejected
	}
}

// record stores the attempts, releases the claims and completes the results.
func (r *round) record(tx *store.Tx, messages []store.Due) error {
	sharedFailures := map[string]error{} // by peer, a failure that its other messages would meet too
	for _, a := range r.attempts {
		if !a.Done {
			// The message is left for a later round and gets its previous claim back. That may be
			// an abandoned one which has not expired, so it ends now at the latest.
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
			sharedFailures[entry.Peer] = a.Err
		}
	}

	for i, m := range messages {
		result := &r.results[i]
		if failure := sharedFailures[m.Peer]; failure != nil && !result.Done {
			result.Done = true
			result.Err = failure
		}
	}
	return r.n.wakeAfterRound(tx, r.attempts)
}
