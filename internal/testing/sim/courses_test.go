package sim

import (
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// This file holds sequences of events that random steps produce too rarely.

func (w *world) nestedPull(h *host) {
	w.nested(h, "pull", func() { h.expect("pull", h.pull(0)) })
}

// haggle advances a commerce thread, with the two hosts taking turns.
func (w *world) haggle(h, peer *host) {
	thread := w.someThread()
	for range 2 + w.rand.IntN(6) {
		w.nested(h, "trade", func() { h.tradeIn(peer, thread) })
		w.nestedPull(peer)
		w.nestedPull(h)
		if w.broken != nil {
			return
		}
		h, peer = peer, h
	}
}

// flood sends a peer more messages than it may have room for. The peer then
// pulls more often than a failing entry may be fetched (06#receive-pipeline
// step 10).
func (w *world) flood(h, peer *host) {
	for range 4 {
		w.nested(h, "send", func() { h.send(peer) })
	}
	for range wire.MaxFetchAttempts + 1 {
		w.nestedPull(peer)
	}
}

// work makes a host handle messages as they arrive.
func (w *world) work(h, peer *host) {
	for range 1 + w.rand.IntN(4) {
		w.nested(peer, "send", func() { peer.send(h) })
		if w.chance(0.7) {
			w.nestedPull(h)
			w.nested(h, "run handlers", h.runHandlersOn)
			if w.chance(0.2) {
				w.nested(h, "fail on", h.failOn)
			}
		}
		if w.broken != nil {
			return
		}
	}
}

// tradeLate continues a thread at the moment its pending message expires,
// whether or not the endpoint has noticed (08#sender-state-and-busy-threads).
func (h *host) tradeLate() {
	w := h.w
	for _, e := range h.view.outbox {
		if e.State != store.Pending || e.Attempts == 0 || shortType(e.Type) == "" || !w.chance(0.5) {
			continue
		}
		h.sleepUntil(e.FirstAttemptAt + wire.OfflineWindowSeconds)
		h.tradeIn(w.other(e.Peer), e.ThreadID)
		return
	}
}

// decideLate accepts a contact request that has just expired (05#flow step 2).
func (h *host) decideLate() {
	for _, q := range h.view.requests {
		if h.w.chance(0.5) {
			h.sleepUntil(q.ReceivedAt + wire.ContactRequestTTLSeconds)
			h.acceptBlindly(h.w.other(q.Peer))
			return
		}
	}
}

// sleepUntil advances time until the host's clock reads at.
func (h *host) sleepUntil(at int64) { h.w.now.Store(max(h.w.now.Load(), at-h.skew)) }

// pullAsleep suspends the machine between receiving a page and processing it,
// possibly until a packet is outside its window (06#receive-pipeline step 5).
func (h *host) pullAsleep() {
	h.asleep = int64(h.w.some(60, day, wire.OfflineWindowSeconds-1, wire.OfflineWindowSeconds+1))
	h.expect("pull", h.pull(0))
	h.asleep = 0
}

// relapse restores a host's store to a copy from before it offered a prekey,
// and has the peer send to that prekey. It is the second one that the peer
// uses. The unknown_prekey receipt finds the message unchanged, on its next
// attempt, or abandoned (06#outbox-sender).
func (w *world) relapse(h, peer *host) {
	h.keepCopy()
	w.nested(h, "send", func() { h.send(peer) })
	w.nestedPull(peer)
	w.nested(peer, "send", func() { peer.send(h) })
	w.now.Add(1) // the peer would ignore the receipt's offer if made in the same second as the first
	w.nestedPull(h)
	w.nestedPull(peer)
	if w.broken != nil {
		return
	}
	w.count("restored")
	h.restore()
	w.nested(peer, "send", func() { peer.send(h) })
	w.nestedPull(h)
	switch w.some(0, 1, 2) {
	case 1:
		w.now.Add(61)
		w.nested(peer, "retry", func() { peer.expect("retry", peer.retry()) })
	case 2:
		w.nested(peer, "abandon", peer.abandon)
	}
	w.nestedPull(peer)
}
