package sim

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
)

// listen runs a listener while other hosts and a second process of this host
// act. The network cuts, stalls and duplicates the stream, and the relay drains
// and restarts.
func (h *host) listen() {
	w := h.w
	if h.changedRelays && !w.plan.mode.concurrent { // the seed cannot order the loops of several relays
		h.expect("pull", h.pull(0))
		return
	}
	ctx, stop := context.WithCancel(w.ctx)
	ended := make(chan error, 1)
	known := h.id
	h.listening = true
	go func() {
		defer func() {
			if p := recover(); p != nil {
				w.violate("no panic", "06#error-codes", "%v\n%s", p, debug.Stack())
				ended <- nil
			}
		}()
		ended <- h.endpoint.Listen(ctx, h.hear)
	}()
	w.rest()
	for range 2 + w.rand.IntN(8) {
		if len(ended) > 0 || h.disk.dead.Load() || w.broken != nil {
			break
		}
		w.turn(h)
		h.goOn(0)
		if !h.disk.dead.Load() {
			h.look()
		}
	}
	stop()
	h.expect("listen", <-ended, ofListen...)
	h.listening = false
	w.endStreams(nil)
	if h.id != known && !h.disk.dead.Load() {
		h.takeUp() // another process has renewed the keys
	}
}

// ofListen lists the codes with which Listen may exit: another process has
// renewed the keys, or ten consecutive connections have failed.
var ofListen = []fault.Code{fault.IdentityUnavailable, fault.RelayUnavailable}

// goOn advances time with the host's streams flowing. It returns when the host
// is idle again.
func (h *host) goOn(seconds int64) {
	h.gate.set(true)
	h.w.sleep(seconds)
	h.gate.set(false)
}

// sleep advances both the world's clock and the timers.
func (w *world) sleep(seconds int64) {
	w.rest()
	w.now.Add(seconds)
	time.Sleep(time.Duration(seconds) * time.Second)
	w.rest()
}

// turn runs one random event while a host listens.
func (w *world) turn(h *host) {
	turns := []struct {
		weight int
		do     func()
	}{
		{10, func() { w.bystand(h) }},
		{4, func() { h.rival() }},
		{3, func() { h.runHandlers() }},
		{3, func() { h.goOn(1 + w.rand.Int64N(100)) }},
		{1, func() { w.sleep(1 + w.rand.Int64N(700)) }}, // the streams stall
		{2, func() { h.cutStreams(func(s *stream) { s.cut(w.rand.IntN(60_000)) }) }},
		{1, func() { h.cutStreams(func(s *stream) { s.cut(w.rand.IntN(300)) }) }},
		{1, func() { h.cutStreams((*stream).drain) }},
		{1, func() { h.relay.restart() }},
	}
	total := 0
	for _, t := range turns {
		total += t.weight
	}
	n := w.rand.IntN(total)
	for _, t := range turns {
		if n < t.weight {
			t.do()
			return
		}
		n -= t.weight
	}
}

func (h *host) cutStreams(cut func(*stream)) {
	for _, s := range h.w.streams {
		if s.call.from == h && !h.w.calm {
			h.w.count("stream cut")
			cut(s)
		}
	}
}

// bystand runs a random action on another host.
func (w *world) bystand(h *host) {
	other := w.hosts[(h.n+1+w.rand.IntN(len(w.hosts)-1))%len(w.hosts)]
	peer := h
	if w.chance(0.2) {
		peer = w.hosts[(other.n+1+w.rand.IntN(len(w.hosts)-1))%len(w.hosts)]
	}
	a := drawFrom(besides, w.rand)
	w.nested(other, a.name, func() { a.do(w, other, peer) })
}

// nested runs an action within a step, with its own faults and rule checks.
func (w *world) nested(h *host, what string, do func()) {
	w.note("  meanwhile %s: %s", h.name, what)
	h.expose(w.plan.weather)
	do()
	h.settleStep()
}

// rival runs an action in a second process that opens the same store.
func (h *host) rival() {
	w := h.w
	if h.rivalry || h.disk.dead.Load() {
		return
	}
	h.rivalry, h.raced = true, true
	defer func() { h.rivalry = false }()
	h.noteRace()
	a := drawFrom(besides, w.rand)
	if h.listening && w.chance(0.1) {
		a = &renewal
	}
	w.note("  another process of %s: %s", h.name, a.name)
	w.count("another process")
	w.count("another process: " + a.name)
	if a == &renewal {
		if err := h.newSigningKey(); err != nil {
			h.expect("rotate", err, fault.InvalidArgument)
			return
		}
	}
	second, err := core.Open(w.ctx, h.config())
	if err != nil {
		h.expect("open", err)
		return
	}
	first := h.endpoint
	h.endpoint = second
	defer func() {
		h.endpoint = first
		if err := second.Close(); err != nil && !h.disk.dead.Load() && !h.disk.failed.Load() {
			w.violate("a store closes", "06#error-codes", "%v", err)
		}
	}()
	peer := w.hosts[(h.n+1+w.rand.IntN(len(w.hosts)-1))%len(w.hosts)]
	a.do(w, h, peer)
}

// besides lists the actions that may run while a host is busy with another.
var besides []*action

var renewal = action{name: "renew the keys", do: func(_ *world, h, _ *host) { h.expect("publish", h.publish(false)) }}

func setBesides() {
	if besides != nil {
		return
	}
	names := []string{
		"send", "trade", "retry", "pull", "publish", "upkeep", "connect", "decide", "renew", "block", "unblock", "abandon", "handle", "invite", "forget",
	}
	for i := range actions {
		if slices.Contains(names, actions[i].name) {
			besides = append(besides, &actions[i])
		}
	}
	if len(besides) != len(names) {
		panic(fmt.Sprintf("sim: %d of the actions %q", len(besides), names))
	}
}
