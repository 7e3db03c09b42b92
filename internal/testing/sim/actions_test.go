package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// action is something a step can do. Weights are relative. A calm action is
// done to a host from outside, and runs without injected faults.
type action struct {
	name   string
	weight int
	calm   bool
	do     func(w *world, h, peer *host)
}

var actions = []action{
	{"wait", 14, true, func(w *world, _, _ *host) { w.wait() }},
	{"send", 16, false, func(_ *world, h, peer *host) { h.send(peer) }},
	{"retry", 14, false, func(_ *world, h, _ *host) { h.expect("retry", h.retry()) }},
	{"pull", 24, false, func(w *world, h, _ *host) { h.expect("pull", h.pull(w.some(0, 0, 0, 1, 3))) }},
	{"publish", 2, false, func(w *world, h, _ *host) { h.expect("publish", h.publish(w.chance(0.6))) }},
	{"upkeep", 5, false, func(_ *world, h, _ *host) { h.upkeep() }},
	{"connect", 5, false, func(_ *world, h, peer *host) { h.expect("connect", h.connect(peer), ofConnect...) }},
	{"decide", 6, false, func(w *world, h, _ *host) { h.expect("decide", h.decide(w.chance(0.85)), ofDecide...) }},
	{"decide blindly", 1, false, func(_ *world, h, peer *host) { h.acceptBlindly(peer) }},
	{"renew", 1, false, func(_ *world, h, peer *host) { h.expect("renew", h.renew(peer), ofConnect...) }},
	{"block", 1, false, func(_ *world, h, peer *host) { h.expect("block", h.block(peer)) }},
	{"unblock", 2, false, func(_ *world, h, peer *host) { h.expect("unblock", h.unblock(peer)) }},
	{"abandon", 1, false, func(_ *world, h, _ *host) { h.abandon() }},
	{"late request", 6, true, func(w *world, _, _ *host) { w.release() }},
	{"part", 2, true, func(w *world, h, _ *host) { w.parted[w.somePair(h)] = true }},
	{"join", 3, true, func(w *world, h, _ *host) { delete(w.parted, w.somePair(h)) }},
	{"restart", 3, false, func(_ *world, h, _ *host) { h.restart(func() {}) }},
	{"copy the store", 3, true, func(_ *world, h, _ *host) { h.keepCopy() }},
	{"restore the copy", 2, true, func(_ *world, h, _ *host) {
		if h.copy != "" {
			h.w.count("restored")
			h.restore()
		}
	}},
	{"lose the store", 1, true, func(w *world, h, _ *host) {
		if w.chance(0.4) {
			h.w.count("lost")
			h.lose()
		}
	}},
	{"rotate", 1, false, func(_ *world, h, _ *host) { h.renewKeys("rotate", h.newSigningKey) }},
	{"rotate the root", 1, false, func(_ *world, h, _ *host) {
		h.renewKeys("rotate the root", func() error { return h.newRoot(false) })
	}},
	{"recover", 1, false, func(w *world, h, _ *host) {
		if w.chance(0.5) {
			h.renewKeys("recover", func() error { return h.newRoot(true) })
		}
	}},
	{"trade", 14, false, func(_ *world, h, peer *host) { h.trade(peer) }},
	{"haggle", 3, false, func(w *world, h, peer *host) { w.haggle(h, peer) }},
	{"flood", 2, false, func(w *world, h, peer *host) { w.flood(h, peer) }},
	{"trade late", 1, false, func(_ *world, h, _ *host) { h.tradeLate() }},
	{"decide late", 1, false, func(_ *world, h, _ *host) { h.decideLate() }},
	{"relapse", 1, false, func(w *world, h, peer *host) { w.relapse(h, peer) }},
	{"sleep", 1, false, func(_ *world, h, _ *host) { h.pullAsleep() }},
	{"vouch", 1, false, func(_ *world, h, peer *host) { h.vouch(peer) }},
	{"handle", 3, false, func(w *world, h, _ *host) { h.expect("handle", h.handle(w.some(1, 2, 100))) }},
	{"run handlers", 10, false, func(_ *world, h, _ *host) { h.runHandlersOn() }},
	{"judge what is held", 8, false, func(_ *world, h, _ *host) { h.judgeHeld() }},
	{"force what is held", 2, false, func(_ *world, h, _ *host) { h.forceHeld() }},
	{"release", 2, false, func(_ *world, h, _ *host) { h.release() }},
	{"fail on", 4, false, func(_ *world, h, _ *host) { h.failOn() }},
	{"work", 6, false, func(w *world, h, peer *host) { w.work(h, peer) }},
	{"unhandle", 1, false, func(_ *world, h, _ *host) { h.unhandle() }},
	{"invite", 2, false, func(_ *world, h, peer *host) { h.invite(peer) }},
	{"import", 3, false, func(_ *world, h, _ *host) { h.importInvitation() }},
	{"forget", 1, false, func(_ *world, h, peer *host) { h.forget(peer) }},
	{"new prekeys", 1, false, func(w *world, h, _ *host) { h.newPrekeys(w.some(1, 2, 4, wire.MaxRetainedPrekeys+2)) }},
	{"unpublish", 1, false, func(w *world, h, _ *host) {
		if w.chance(0.4) {
			h.unpublish()
		}
	}},
	{"listen", 9, false, func(_ *world, h, _ *host) { h.listen() }},
	{"keep", 1, true, func(w *world, _, _ *host) { w.keep() }},
	{"set the clock", 2, true, func(w *world, h, _ *host) { h.skew = int64(w.rand.IntN(2*maxSkew)) - maxSkew }},
	{"restart the relay", 2, true, func(_ *world, h, _ *host) { h.relay.restart() }},
}

// laterActions are inserted into a plan afterwards, so that the seeds of
// TestWorldsThatBrokeARule keep their steps. Add new actions here.
var laterActions = []action{
	{"move", 2, false, func(_ *world, h, _ *host) { h.moveHome() }},
	{"add a relay", 3, false, func(_ *world, h, _ *host) { h.addRelay() }},
	{"remove a relay", 2, false, func(_ *world, h, _ *host) { h.removeRelay() }},
	{"outage", 2, false, func(w *world, h, peer *host) { w.outage(h, peer) }},
	{"negotiate", 5, false, func(w *world, h, peer *host) { w.negotiate(h, peer) }},
	{"revoke", 1, false, func(_ *world, h, peer *host) { h.revoke(peer) }},
	{"send with a lifetime", 5, false, func(w *world, h, peer *host) { h.sendFor(peer, int64(w.some(1, 30, 100, 4000, day))) }},
}

// rareActions cause events that random steps reach too seldom for the coverage
// check. They are a plan's last step, so that every seed keeps its other steps.
var rareActions = []action{
	{"invite and import", 1, true, func(_ *world, h, peer *host) { h.handInvitation(peer) }},
	{"exhaust the prekeys", 1, true, func(_ *world, h, _ *host) { h.newPrekeys(wire.MaxRetainedPrekeys + 2) }},
}

// taskEnding is like rareActions, for other seeds.
var taskEnding = []action{
	{"complete a task", 1, false, func(w *world, h, peer *host) { w.completeTask(h, peer) }},
}

// maxSkew bounds a clock's error, so that any two clocks are within
// TIMESTAMP_WINDOW_SECONDS of each other.
const maxSkew = 140

// The error codes that each operation may return without an injected fault.
var (
	ofConnect = []fault.Code{fault.NotPermitted, fault.UnknownPeer}
	ofDecide  = []fault.Code{}
	ofSend    = []fault.Code{fault.NotPermitted, fault.UnknownPeer}
)

func (w *world) some(choices ...int) int { return choices[w.rand.IntN(len(choices))] }

func (w *world) somePair(h *host) [2]int { return [2]int{h.n, w.rand.IntN(len(w.relays))} }

// wait advances the clock, usually by seconds or minutes and sometimes by days.
func (w *world) wait() {
	bound := []int64{5, 40, 90, 90, 200, 4000, 4000, 20_000, day, 4 * day}
	w.now.Add(1 + w.rand.Int64N(bound[w.rand.IntN(len(bound))]))
}

func (h *host) publish(force bool) error {
	_, err := h.endpoint.Publish(h.w.ctx, core.PublishOptions{Force: force})
	return err
}

// upkeep runs the endpoint's hourly maintenance and checks the codes of the
// failures it reports.
func (h *host) upkeep() {
	report, err := h.endpoint.Upkeep(h.w.ctx)
	h.expect("upkeep", err)
	if err == nil && !h.disk.dead.Load() && !h.raced && !h.disk.failed.Load() && len(report.Failures)+len(report.Away) == 0 && !report.Withdrawn {
		h.checkUpkeep()
	}
	for _, f := range report.Failures {
		h.expect("upkeep: "+f.Step, f.Err, ofUpkeep[f.Step]...)
	}
}

// checkUpkeep checks that a run without failures leaves nothing due
// (05#delivery-permits, Upkeep).
func (h *host) checkUpkeep() {
	v := h.load()
	for peer, row := range v.contacts {
		if row.State == "admitted" && !signedBy(v.issued[peer], h.id.State(), h.id.ACEID()) {
			h.w.violate("upkeep sends permit refreshes", "05#delivery-permits", "%s: none under its key to %s", h.name, peer)
		}
	}
	for peer, b := range v.blocks {
		if b.Settled == "" {
			h.w.violate("upkeep registers blocks", "05#blocks", "%s: that of %s is not", h.name, peer)
		}
	}
	h.read(func(tx *store.Tx) error {
		for _, kind := range []store.DocumentKind{store.OwnDescriptor, store.OwnCard} {
			own, _, err := tx.Own(kind)
			if err != nil {
				return err
			}
			if own.Relay != h.relay.url() {
				h.w.violate("upkeep publishes", "05#delivery-permits", "%s: %s is at %q", h.name, kind, own.Relay)
			}
		}
		return h.checkRelays(tx)
	})
}

// ofUpkeep lists the allowed error codes of each upkeep step. If both peers
// have new keys, a permit refresh counts as a stranger's request: the peer may
// be closed, or receipts may have used up the stranger allowance. A relay whose
// clock is behind serves descriptors that have expired for the host.
var ofUpkeep = map[string][]fault.Code{
	core.UpkeepPermit: {fault.NotPermitted, fault.UnknownPeer, fault.RelayUnavailable, fault.InvalidAuthorization},
}

func (h *host) renew(peer *host) error {
	_, err := h.endpoint.RenewPermit(h.w.ctx, peer.id.ACEID())
	return err
}

func (h *host) block(peer *host) error {
	h.deciding, h.w.blocks = true, true
	h.blocked[peer.id.ACEID()] = true
	_, err := h.endpoint.Block(h.w.ctx, peer.id.ACEID())
	return err
}

func (h *host) unblock(peer *host) error {
	h.deciding = true
	_, err := h.endpoint.Unblock(h.w.ctx, peer.id.ACEID())
	return err
}

// connect sends a contact request. It first resolves an unknown peer's handle.
func (h *host) connect(peer *host) error {
	if h.view.pins[peer.id.ACEID()] == nil {
		if _, err := h.endpoint.Resolve(h.w.ctx, "@"+peer.name+"@"+peer.relay.host()); err != nil {
			return err
		}
	}
	about := profile.TextID
	if h.w.chance(0.2) {
		about = profile.CommerceID
	}
	h.requested[peer.id.ACEID()] = true
	_, err := h.endpoint.Connect(h.w.ctx, peer.id.ACEID(), about, "")
	return err
}

func (h *host) pull(max int) error {
	report, err := h.endpoint.Pull(h.w.ctx, max, h.hear)
	if report.Fetched > 0 {
		h.w.note("   %s: %+v", h.name, report)
	}
	return err
}

// hear receives the endpoint's events, as an application would.
func (h *host) hear(e core.Event) {
	h.w.count("event " + e.Kind)
	if e.Kind == core.EventMessage {
		h.w.turnstile.do(func() { h.told[received{e.Message.From, e.Message.MessageID}]++ })
	}
}

// decide accepts or rejects the contact requests that are held.
func (h *host) decide(accept bool) error {
	held, err := h.endpoint.Requests(h.w.ctx)
	if err != nil {
		return err
	}
	h.deciding = h.deciding || accept
	for _, q := range held {
		if !accept {
			err = h.endpoint.Reject(h.w.ctx, q.From)
		} else {
			_, err = h.endpoint.Accept(h.w.ctx, q.From)
		}
		if fault.CodeOf(err) == fault.InvalidArgument && h.raced && !h.holdsRequest(q.From) {
			return nil // right for the state after the race
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *host) holdsRequest(peer string) bool {
	return slices.ContainsFunc(h.load().requests, func(q store.Request) bool { return q.Peer == peer })
}

// acceptBlindly tries to accept a request whether or not one is held. An
// expired request must never be accepted (05#flow step 2).
func (h *host) acceptBlindly(peer *host) {
	id := peer.id.ACEID()
	at := slices.IndexFunc(h.view.requests, func(q store.Request) bool { return q.Peer == id })
	live := at >= 0 && h.view.requests[at].ReceivedAt > h.clock()-wire.ContactRequestTTLSeconds
	h.deciding = h.deciding || live
	_, err := h.endpoint.Accept(h.w.ctx, id)
	if err == nil && !live {
		h.w.violate("only a held request is accepted", "05#flow step 2", "%s accepts %s", h.name, peer.name)
	}
	codes := ofDecide
	if !live {
		codes = append(codes, fault.InvalidArgument, fault.NotPermitted)
	}
	h.expect("accept", err, codes...)
}

// send enqueues a message and usually attempts it at once, as the CLI does.
func (h *host) send(peer *host) { h.sendFor(peer, 0) }

// sendFor is send with the lifetime of --expire.
func (h *host) sendFor(peer *host, lifetime int64) {
	body := profile.TextBody(fmt.Sprintf("message %d", len(h.w.sent.list)))
	h.expect("enqueue", h.enqueue(core.OutMessage{To: peer.id.ACEID(), Type: profile.TextType, Body: body, Lifetime: lifetime}), ofSend...)
}

// queue enqueues m and records it in the ledger.
func (h *host) queue(m core.OutMessage) (core.Outgoing, error) {
	began := h.clock()
	out, err := h.endpoint.Enqueue(h.w.ctx, m)
	h.checkPolicy(m.Type, out, err)
	if err != nil {
		return out, err
	}
	h.read(func(tx *store.Tx) error { return h.checkPermitted(tx, out.To) })
	sent := h.w.sent.add(out.MessageID, h, out.To)
	sent.body, sent.kind, sent.thread = string(m.Body.Canonical()), m.Type, m.ThreadID
	if m.Lifetime > 0 {
		sent.deadline = began + m.Lifetime
	}
	h.w.count("accepted")
	return out, nil
}

// enqueue queues m and usually attempts it. It returns Enqueue's error.
func (h *host) enqueue(m core.OutMessage) error {
	out, err := h.queue(m)
	if err != nil {
		return err
	}
	if out.State != core.StatePendingApproval && h.w.chance(0.8) {
		_, err = h.endpoint.AttemptDue(h.w.ctx, out.MessageID)
		if errors.Is(err, delivery.ErrNotItsTurn) {
			return nil // another process has claimed an earlier message, and may have died
		}
		h.expect("attempt", err, fault.UnknownPeer) // its descriptor has expired
	}
	return nil
}

// checkPermitted checks that the host holds a valid permit from the recipient
// of a newly enqueued message (06#outbox-sender).
func (h *host) checkPermitted(tx *store.Tx, peer string) error {
	held, _, err := tx.Permit(peer, store.PermitHeld)
	if err != nil {
		return err
	}
	pin, err := h.pinned(tx, peer)
	if err == nil && (held.ExpiresAt <= h.clock() || !signedBy(held, pin, peer)) {
		h.w.violate("a message needs a permit", "06#outbox-sender", "%s has none of %s", h.name, peer)
	}
	return err
}

func (h *host) retry() error {
	_, err := h.endpoint.RetryDue(h.w.ctx)
	return err
}

// abandon abandons one pending message.
func (h *host) abandon() {
	for _, m := range h.w.sent.of(h) {
		e := h.view.entry(m.id)
		if e == nil || e.State != store.Pending || !h.w.chance(0.5) {
			continue
		}
		_, err := h.endpoint.Abandon(h.w.ctx, m.id)
		h.expect("abandon", err)
		m.abandoned = true
		return
	}
}
