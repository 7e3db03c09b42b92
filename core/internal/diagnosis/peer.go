package diagnosis

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// AskTimeout limits the lookup of the peer, and then the requests that Why makes to the
// relays of both sides.
const AskTimeout = 10 * time.Second

// Question configures [Why].
type Question struct {
	Peer      string
	Offline   bool  // contact no relay
	LookupErr error // the result of the caller's lookup of the peer
}

// Explanation is the result of [Why].
type Explanation struct {
	Name          string
	State         admission.State
	Send, Receive []Reason
	Out, In       access.Decision
	Cause         access.Cause
}

// Why explains delivery to and from one peer. The findings of [Examine] come first, and
// the state of the contact follows.
func Why(ctx context.Context, e Endpoint, q Question, now int64) (y Explanation, err error) {
	f := facts{endpoint: e, now: now, lookup: q.LookupErr}
	if f.Standing, err = e.Node.Standing(ctx, q.Peer, now); err != nil {
		return y, err
	}
	if err := e.Store.View(ctx, func(tx *store.Tx) error { return f.read(tx, q) }); err != nil {
		return y, err
	}
	linked := e.Node.Linked(ctx, q.Peer) // a direct link needs no relay and carries the descriptor
	if err := f.examine(ctx, q.Offline || linked); err != nil {
		return y, err
	}

	f.neighbours = e.CountNeighbours(ctx)
	y = Explanation{Name: f.name, State: f.State, Out: f.toPeer, In: f.fromPeer}
	for _, finding := range f.own.Findings {
		if finding.Peer == "" || finding.Peer == q.Peer {
			y.Send, y.Receive = append(y.Send, finding.send...), append(y.Receive, finding.receive...)
		}
	}
	// Several findings can hide the identity. The first is the cause.
	hidden := linked
	y.Receive = slices.DeleteFunc(y.Receive, func(r Reason) bool {
		repeated := hidden && r.Code == NotPublished
		hidden = hidden || r.Code == NotPublished
		return repeated
	})
	y.Send = slices.Concat(y.Send, f.send(), relayReasons(f.peerRelays))
	if only := f.peerRelays; len(only) == 1 && only[0].State() == presence.RelayDown {
		y.Send = append(y.Send, Reason{Code: RelayState, Relay: only[0].URL, Detail: presence.RelayDown, Stops: true})
	}
	y.Receive = slices.Concat(y.Receive, f.receive(), relayReasons(f.own.Relays))
	y.Send = f.countNeighboursAsWay(y.Send)
	y.Receive = f.countNeighboursAsWay(y.Receive)

	err = e.Store.View(ctx, func(tx *store.Tx) error {
		y.Cause, err = f.cause(tx, q.Peer, !q.Offline && !linked)
		return err
	})
	return y, err
}

// examine examines the identity, and checks the health of the peer's relays concurrently.
func (f *facts) examine(ctx context.Context, offline bool) (err error) {
	ctx, cancel := progress.WithTimeout(ctx, AskTimeout)
	defer cancel()
	var probes sync.WaitGroup
	defer probes.Wait()
	if !offline {
		for i := range f.peerRelays {
			r := &f.peerRelays[i]
			r.Asked = true
			if r.Err == nil { // a relay that refuses packets passes a health check
				probes.Go(func() { _, r.Err = f.endpoint.Client.Health(ctx, r.URL) })
			}
		}
	}
	f.own, err = Examine(ctx, f.endpoint, Options{Offline: offline, Installations: true}, f.now)
	return err
}

// relayReasons describes each of several relays. They stop delivery if all have failed.
func relayReasons(relays []presence.RelayStatus) (reasons []Reason) {
	if len(relays) <= 1 {
		return nil
	}
	for _, r := range relays {
		reasons = append(reasons, Reason{Code: RelayState, Relay: r.URL, Detail: r.State(), Stops: !anyWorks(relays)})
	}
	return reasons
}

// facts holds what is known about one peer.
type facts struct {
	delivery.Standing
	endpoint         Endpoint
	own              Report // of the identity itself
	now              int64
	lookup           error // error from looking up the peer
	name             string
	toPeer, fromPeer access.Decision
	hasCard          bool // a card of the peer is stored
	lost             bool // the peer may encrypt to a prekey that was lost here
	block            store.Block
	request          store.Request
	waiting          int
	failed           string   // code of the last attempt of a waiting message
	outdated         bool     // that attempt was refused without the permit that is held now
	busy             []string // thread IDs (08#sender-state-and-busy-threads)
	out, in          []Reason // policy reasons

	neighbours    int
	blockLackedBy []string
	peerRelays    []presence.RelayStatus
}

// decide makes the decisions for both directions, with what the lookup has found.
func (f *facts) decide(tx *store.Tx, q Question) (err error) {
	if f.fromPeer, err = f.endpoint.Node.Access(tx, q.Peer, access.Expect, f.now); err != nil {
		return err
	}
	out, err := f.endpoint.Node.Access(tx, q.Peer, access.Queue, f.now)
	f.hasCard = out.PeerOpen || out.PeerClosed
	out.PeerAway = errors.Is(q.LookupErr, fault.UnknownPeer) && !f.Usable
	out.PeerClosed = out.PeerClosed || !f.hasCard && !q.Offline && q.LookupErr == nil // the peer has no card
	f.toPeer = access.Decide(out.Facts)
	return err
}

func (f *facts) read(tx *store.Tx, q Question) (err error) {
	id := q.Peer
	if err := f.decide(tx, q); err != nil {
		return err
	}
	if f.name, err = tx.Name(id); err != nil {
		return err
	}
	if f.lost, err = tx.PrekeyLost(id, f.now); err != nil {
		return err
	}
	if f.block, _, err = tx.Block(id); err != nil {
		return err
	}
	if err := f.readRelays(tx, id); err != nil {
		return err
	}
	if f.request, _, err = tx.Request(id, f.now-wire.ContactRequestTTLSeconds); err != nil {
		return err
	}
	if f.out, err = f.policyReasons(tx, policy.Out, id); err != nil {
		return err
	}
	if f.in, err = f.policyReasons(tx, policy.In, id); err != nil {
		return err
	}
	return f.readOutbox(tx, id)
}

func (f *facts) readRelays(tx *store.Tx, id string) (err error) {
	if f.blockLackedBy, err = f.endpoint.Presence.RelaysLacking(tx, f.block); err != nil {
		return err
	}
	agent, err := storedAgent(tx, id)
	if err != nil || agent == nil {
		return err
	}
	last, err := Observer{Endpoint: f.endpoint, Tx: tx, Now: f.now}.collectLatest(id, access.Attempt)
	if err != nil {
		return err
	}

	for _, relay := range agent.Relays {
		status := presence.RelayStatus{URL: relay, Published: true}
		if !last.Outdated {
			status.Err = refusalBy(relay, last.Failures)
		}
		f.peerRelays = append(f.peerRelays, status)
	}
	return nil
}

func (f *facts) readOutbox(tx *store.Tx, id string) (err error) {
	var last store.OutboxEntry
	if f.waiting, last, err = Waiting(tx, id); err != nil || f.waiting == 0 {
		return err
	}
	f.failed = last.LastError
	if last.Reason == delivery.ReasonRelayFull {
		f.failed = last.Reason
	}
	if f.failed == string(fault.NotPermitted) && f.Held.Valid {
		attempts, err := tx.Attempts(last.MessageID)
		if err != nil {
			return err
		}
		f.outdated = len(attempts) > 0 && attempts[len(attempts)-1].PermitExpiresAt != f.Held.ExpiresAt
	}
	return f.readBusy(tx, id)
}

// Waiting counts the messages to a peer that have no outcome. Among those whose last
// attempt failed, it also returns the one due last.
func Waiting(tx *store.Tx, id string) (n int, failed store.OutboxEntry, err error) {
	pending, err := tx.OutboxPending(math.MaxInt64)
	last := int64(-1)
	for _, entry := range pending {
		if entry.Peer != id || entry.Control {
			continue
		}
		n++
		if entry.LastError != "" && entry.NextAttemptAt >= last {
			last, failed = entry.NextAttemptAt, entry
		}
	}
	return n, failed, err
}

// readBusy collects the threads with a peer that are busy because of a pending message.
func (f *facts) readBusy(tx *store.Tx, id string) error {
	pending, err := tx.OutboxPending(math.MaxInt64)
	if err != nil {
		return err
	}
	for _, entry := range pending {
		if entry.Peer != id || entry.ThreadID == "" || slices.Contains(f.busy, entry.ThreadID) {
			continue
		}
		own, err := f.endpoint.Node.PendingOn(tx, id, entry.ThreadID, f.now)
		if err != nil {
			return err
		}
		if own != "" {
			f.busy = append(f.busy, entry.ThreadID)
		}
	}
	return nil
}

func (f *facts) busyReasons() (reasons []Reason) {
	for _, id := range f.busy {
		reasons = append(reasons, Reason{Code: ThreadBusy, Thread: id})
	}
	return reasons
}

func (f *facts) send() (reasons []Reason) {
	add := func(r Reason) { reasons = append(reasons, r) }
	if f.State == admission.Blocked {
		add(Reason{Code: Blocked, Stops: true})
	}
	if f.lookup != nil {
		add(Reason{Code: LookupFailed, Detail: string(fault.CodeOf(f.lookup))})
	}
	switch {
	case !f.Described:
		add(Reason{Code: NeverLookedUp, Stops: true})
	case !f.PinUsable:
		add(Reason{Code: PeerKeyEnded, Stops: true})
	case !f.Usable:
		// No attempt can succeed without a fresh descriptor (06#outbox-sender step 1),
		// so this stops delivery if the lookup has just failed.
		add(Reason{Code: DescriptorStale, Stops: f.lookup != nil})
	}
	reasons = append(reasons, f.out...)
	reasons = append(reasons, f.sendPermit()...)
	if f.lost && !f.own.Move.Announcing {
		add(Reason{Code: DescriptorDue})
	}
	if f.waiting > 0 {
		add(Reason{Code: MessagesWaiting, Count: f.waiting})
	}
	if f.failed != "" {
		add(Reason{Code: AttemptFailed, Detail: f.failed})
	}
	if f.outdated {
		add(Reason{Code: PermitNewer})
	}
	return append(reasons, f.busyReasons()...)
}

// sendPermit describes the facts behind the decision for a message to the peer.
func (f *facts) sendPermit() (reasons []Reason) {
	d := f.toPeer
	reasons = []Reason{permitReason(d.Held, f.Held)}
	switch {
	case d.Held == access.PermitValid && d.State == admission.Stranger:
		return append(reasons, Reason{Code: ReceiptsDropped, Stops: true})
	case d.Held == access.PermitValid, d.State == admission.Blocked:
		return reasons
	case d.RequestUnsent:
		reasons = append(reasons, Reason{Code: RequestUnsent})
	case d.State == admission.Pending:
		reasons = append(reasons, Reason{Code: RequestSent, At: f.ExpiresAt})
	case !f.hasCard:
		reasons = append(reasons, Reason{Code: CardUnknown})
	case d.PeerOpen:
		reasons = append(reasons, Reason{Code: CardOpen})
	default:
		reasons = append(reasons, Reason{Code: CardClosed})
	}
	if d.LogTooLong {
		reasons = append(reasons, Reason{Code: LogTooLong, Count: len(f.endpoint.Identity.State().Events())})
	}
	return reasons
}

func permitReason(condition access.Permit, p delivery.PermitStanding) Reason {
	switch condition {
	case access.PermitValid:
		return Reason{Code: PermitHeld, At: p.ExpiresAt}
	case access.PermitMissing:
		return Reason{Code: PermitMissing, Stops: true}
	case access.PermitExpired:
		return Reason{Code: PermitEnded, Stops: true, At: p.ExpiresAt}
	case access.PermitAhead:
		return Reason{Code: PermitAhead, Stops: true, At: p.IssuedAt}
	}
	return Reason{Code: PermitVoid, Stops: true}
}

func (f *facts) receive() (reasons []Reason) {
	add := func(r Reason) { reasons = append(reasons, r) }
	if f.lost && f.own.Move.Announcing {
		add(Reason{Code: MoveUntold, Stops: !f.own.Move.Overlap})
	}
	if f.block.Revision > 0 && len(f.blockLackedBy) > 0 {
		// Until the relay learns of an unblock, it keeps enforcing the block.
		add(Reason{Code: BlockUnconfirmed, Stops: !f.block.Blocked && len(f.blockLackedBy) >= len(f.own.Relays)})
	}
	if f.block.Superseded {
		add(Reason{Code: BlockSuperseded})
	}
	reasons = append(reasons, f.in...)
	reasons = append(reasons, f.receiveState())
	if f.request.Peer != "" {
		add(Reason{Code: RequestWaiting, At: f.request.ReceivedAt + wire.ContactRequestTTLSeconds})
	}
	return append(reasons, f.busyReasons()...)
}

func (f *facts) receiveState() Reason {
	valid := f.fromPeer.Issued == access.PermitValid
	switch {
	case f.State == admission.Blocked:
		return Reason{Code: Blocked, Stops: true}
	case f.State != admission.Stranger && valid:
		return Reason{Code: PermitIssued, At: f.Issued.ExpiresAt}
	case f.State != admission.Stranger:
		return Reason{Code: PermitDue, Stops: true}
	case valid:
		return Reason{Code: PermitOutstanding, At: f.Issued.ExpiresAt}
	case f.fromPeer.Open:
		return Reason{Code: OpenToRequests, Stops: true}
	}
	return Reason{Code: ClosedToStrangers, Stops: true}
}
