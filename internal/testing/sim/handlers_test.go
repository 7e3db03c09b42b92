package sim

import (
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// handlers is the test's record of a host's handlers: what the process reported
// to the store, and what work the handlers really did.
type handlers struct {
	queue   core.HandlerQueue
	known   map[received]bool // messages that this process knows to be waiting
	hanging map[string]string // ID of the message whose handler is still running, by sender

	worked map[received]bool // a handler did the work at least once
	acked  map[received]bool // the owner marked it as handled

	// The fields below cover the current step.
	calls    map[received]int  // calls to BeginHandling
	begun    map[received]int  // calls that were granted
	failed   map[received]bool // the store recorded that the last attempt failed
	marked   map[received]bool // the store confirmed the handled mark
	unmarked map[received]bool // the owner removes the handled mark
}

func newHandlers() *handlers {
	x := &handlers{worked: map[received]bool{}, acked: map[received]bool{}}
	x.restart()
	x.endStep()
	return x
}

// restart clears the state that is lost with the process.
func (x *handlers) restart() {
	x.queue, x.known, x.hanging = core.HandlerQueue{}, map[received]bool{}, map[string]string{}
}

func (x *handlers) endStep() {
	x.calls, x.begun = map[received]int{}, map[received]int{}
	x.failed, x.marked, x.unmarked = map[received]bool{}, map[received]bool{}, map[received]bool{}
}

// handlerLimits lists the failure limits to choose from. 0 means no limit.
var handlerLimits = []int{0, 0, 3, 1}

// runHandlers finishes some hanging runs, and starts a handler for the oldest
// message of some senders.
func (h *host) runHandlers() {
	for _, from := range slices.Sorted(maps.Keys(h.handlers.hanging)) {
		if !h.disk.dead.Load() && h.w.chance(0.5) {
			key := received{from, h.handlers.hanging[from]}
			delete(h.handlers.hanging, from)
			h.endRun(key, h.w.some(0, 1, 1, 2))
		}
	}
	for _, next := range h.waiting() {
		if h.disk.dead.Load() || h.w.broken != nil {
			return
		}
		if h.handlers.hanging[next.From] == "" && h.w.chance(0.8) {
			h.attempt(received{next.From, next.MessageID}, h.misbehave)
		}
	}
}

// runHandlersOn calls runHandlers several times as time passes.
func (h *host) runHandlersOn() {
	for range 1 + h.w.rand.IntN(6) {
		if h.runHandlers(); h.disk.dead.Load() || h.w.broken != nil {
			return
		}
		h.w.now.Add(int64(h.w.some(0, 1, 1, 3, longestDelay+1)))
	}
}

// failOn fails one message's handler repeatedly, and checks that each retry is
// granted exactly when it is due.
func (h *host) failOn() {
	for _, next := range h.waiting() {
		if h.handlers.hanging[next.From] != "" {
			continue
		}
		key := received{next.From, next.MessageID}
		never := func(key received) { h.failWithin(0, key) }
		for range 1 + h.w.rand.IntN(12) {
			if !h.attempt(key, never) {
				return
			}
			_, wait := h.isDue(key)
			if wait > 1 && h.w.chance(0.5) {
				h.w.now.Add(wait - 1)
				h.attempt(key, never)
				wait = 1
			}
			h.w.now.Add(wait)
		}
		h.w.count("handler: fails on")
		return
	}
}

// serveAll runs a handler that always succeeds until no message is due.
func (h *host) serveAll() {
	for from, id := range maps.Clone(h.handlers.hanging) {
		h.interrupt(received{from, id})
	}
	clear(h.handlers.hanging)
	for done := false; !done && h.w.broken == nil; {
		done = true
		for _, next := range h.waiting() {
			if h.attempt(received{next.From, next.MessageID}, h.succeed) {
				done = false
			}
		}
	}
}

// waiting returns each sender's oldest unhandled message. An incremental query
// must find every message that a fresh query finds.
func (h *host) waiting() (oldest []core.Waiting) {
	for {
		list, restarted, err := h.endpoint.Waiting(h.w.ctx, &h.handlers.queue)
		if err != nil {
			h.expect("waiting", err)
			return nil
		}
		if restarted {
			h.w.count("handler: queue restarted")
			clear(h.handlers.known)
		}
		for _, m := range list {
			h.handlers.known[received{m.From, m.MessageID}] = true
		}
		if len(list) == 0 {
			break
		}
	}
	all, _, err := h.endpoint.Waiting(h.w.ctx, &core.HandlerQueue{})
	h.expect("waiting", err)
	senders, waits := map[string]bool{}, map[received]bool{}
	for _, m := range all {
		waits[received{m.From, m.MessageID}] = true
		if !h.handlers.known[received{m.From, m.MessageID}] {
			h.w.violate("a message that waits is found", ofHandlers, "%s: %s is not", h.name, m.MessageID)
		}
		if !senders[m.From] {
			senders[m.From] = true
			oldest = append(oldest, m)
		}
	}
	h.handlers.known = waits
	return oldest
}

// attempt calls BeginHandling for a message and, if that is granted, calls run.
func (h *host) attempt(key received, run func(received)) (granted bool) {
	due, until := h.isDue(key)
	h.handlers.calls[key]++
	m, is, wait, ok, err := h.endpoint.BeginHandling(h.w.ctx, key.from, key.id)
	if err != nil {
		h.expect("begin handling", err)
		return false
	}
	switch {
	case ok != due || !ok && wait != until:
		h.w.violate("an attempt is made when it is due", ofHandlers, "%s: %s granted %t, due %t, to wait %d, want %d", h.name, key.id, ok, due, wait, until)
		return false
	case !ok:
		h.w.count("handler: not due yet")
		return false
	}
	h.handlers.begun[key]++
	h.w.count("handler: attempt")
	h.w.note("   %s: attempt %d at %s", h.name, is.Attempts, key.id)
	sent := h.w.sent.byID[key.id]
	if sent == nil || m.From != key.from || m.MessageID != key.id || string(m.Body.Canonical()) != sent.body {
		h.w.violate("a handler reads what was sent", ofHandlers, "%s: %s", h.name, key.id)
	}
	if row := h.handling(key); !row.Running || row.Attempts != is.Attempts {
		h.w.violate("an attempt is on record before it is made", ofHandlers, "%s: %s has %+v for attempt %d", h.name, key.id, row, is.Attempts)
	}
	run(key)
	return true
}

// isDue reports whether an attempt is due. If not, wait is the seconds until it
// is, or 0 if there will be none. An attempt scheduled beyond the longest delay
// is due, because the clock must have been set back.
func (h *host) isDue(key received) (due bool, wait int64) {
	h.read(func(tx *store.Tx) error {
		list, err := tx.MessagesWithPrefix(key.id, key.from, 1)
		if err != nil || len(list) == 0 || list[0].Handled {
			return err
		}
		row, err := tx.Handling(key.from, key.id)
		wait = row.NextAttemptAt - h.clock()
		due = !row.GivenUp && (wait <= 0 || wait > longestDelay)
		if due || row.GivenUp {
			wait = 0
		}
		return err
	})
	return due, wait
}

func (h *host) handling(key received) (row store.Handling) {
	h.read(func(tx *store.Tx) (err error) {
		row, err = tx.Handling(key.from, key.id)
		return err
	})
	return row
}

// misbehave gives a run a random outcome.
func (h *host) misbehave(key received) {
	switch n := h.w.rand.IntN(20); {
	case n < 9:
		h.endRun(key, 0)
	case n < 13:
		h.endRun(key, 1)
	case n < 15:
		h.w.count("handler: hangs")
		h.handlers.hanging[key.from] = key.id
	case n < 17:
		h.lie(key)
	case n < 18:
		h.w.count("handler: the host dies before the work is done")
		h.die()
	default:
		h.w.count("handler: the host dies after the work is done")
		h.handlers.worked[key] = true
		h.die()
	}
}

// endRun ends a run: how is 0 for success, 1 for failure and 2 for
// interruption.
func (h *host) endRun(key received, how int) {
	switch how {
	case 0:
		h.succeed(key)
	case 1:
		h.fail(key)
	default:
		h.interrupt(key)
	}
}

func (h *host) succeed(key received) {
	h.w.count("handler: succeeds")
	h.handlers.worked[key] = true
	h.mark(key)
}

func (h *host) mark(key received) {
	err := h.endpoint.MarkHandled(h.w.ctx, key.from, key.id)
	if err == nil {
		h.handlers.marked[key] = true
		delete(h.handlers.failed, key)
	}
	h.expect("mark handled", err)
}

func (h *host) fail(key received) {
	h.failWithin(handlerLimits[h.w.rand.IntN(len(handlerLimits))], key)
}

// failWithin reports a failed run. The message is given up after limit
// failures, or never if limit is 0.
func (h *host) failWithin(limit int, key received) {
	h.w.count("handler: fails")
	is, err := h.endpoint.FailHandling(h.w.ctx, key.from, key.id, core.HandlerFailure{Exit: 1, Reason: "exit status 1", Attempts: limit})
	if err != nil {
		h.expect("fail handling", err)
		return
	}
	if is.MessageID == "" {
		return // the owner has marked it as handled meanwhile
	}
	h.handlers.failed[key] = true
	if want := limit > 0 && is.Failures >= limit; is.GivenUp != want || is.Running {
		h.w.violate("a message is given up after the failures that it may have", ofHandlers, "%s: %+v of %d", h.name, is, limit)
	}
	if is.GivenUp {
		h.w.count("handler: given up")
	}
}

// interrupt interrupts a run. That is not a failure, so the message is due
// again at once.
func (h *host) interrupt(key received) {
	h.w.count("handler: interrupted")
	before := h.handling(key)
	is, err := h.endpoint.InterruptHandling(h.w.ctx, key.from, key.id)
	if err != nil {
		h.expect("interrupt handling", err)
		return
	}
	if is.MessageID != "" && (is.Running || is.Failures != before.Failures || is.NextAttemptAt != before.NextAttemptAt || is.GivenUp) {
		h.w.violate("an interruption is no failure", ofHandlers, "%s: %+v, which was %+v", h.name, is, before)
	}
}

// lie makes false reports to the store: about an unknown message, a second
// success, and a failure after success.
func (h *host) lie(key received) {
	h.w.count("handler: lies")
	const unknown = "33333333-3333-4333-8333-333333333333"
	for _, other := range []received{{key.from, unknown}, {h.id.ACEID(), key.id}} {
		if err := h.endpoint.MarkHandled(h.w.ctx, other.from, other.id); err == nil {
			h.w.violate("only a message that is there is marked", ofHandlers, "%s: %+v", h.name, other)
		} else {
			h.expect("mark handled", err, fault.InvalidArgument)
		}
		if is, err := h.endpoint.FailHandling(h.w.ctx, other.from, other.id, core.HandlerFailure{Exit: 1}); err == nil && is.MessageID != "" {
			h.w.violate("only a message that is there fails", ofHandlers, "%s: %+v", h.name, is)
		}
	}
	if h.w.chance(0.5) {
		h.fail(key)
		return
	}
	h.succeed(key)
	h.mark(key)
	_, err := h.endpoint.FailHandling(h.w.ctx, key.from, key.id, core.HandlerFailure{Exit: 1, Attempts: 1})
	h.expect("fail handling", err)
	_, err = h.endpoint.InterruptHandling(h.w.ctx, key.from, key.id)
	h.expect("interrupt handling", err)
}

// unhandle requeues one message that was handled or given up.
func (h *host) unhandle() {
	for _, m := range h.view.messages {
		key := received{m.Peer, m.MessageID}
		if h.handlers.hanging[m.Peer] == m.MessageID || !m.Handled && !h.view.handlings[key].GivenUp || !h.w.chance(0.3) {
			continue
		}
		h.takeBack(key)
		return
	}
}

func (h *host) takeBack(key received) {
	h.handlers.unmarked[key] = true
	h.expect("unmark", h.endpoint.UnmarkHandled(h.w.ctx, key.from, key.id))
}

// takeBackGivenUp requeues every message that was given up.
func (h *host) takeBackGivenUp() {
	for _, m := range h.view.messages {
		if key := (received{m.Peer, m.MessageID}); h.view.handlings[key].GivenUp {
			h.takeBack(key)
		}
	}
}

// serveToTheEnd checks, at the end of a world, that every received message is
// handled once the handler stops failing.
func (w *world) serveToTheEnd() {
	for _, h := range w.hosts {
		h.takeBackGivenUp()
		for rounds := 0; len(h.waiting()) > 0 && rounds < 3 && w.broken == nil; rounds++ {
			h.serveAll()
			w.now.Add(longestDelay)
		}
		h.look()
		for _, m := range h.view.messages {
			key := received{m.Peer, m.MessageID}
			if !m.Handled || !h.handlers.worked[key] && !h.handlers.acked[key] {
				w.violate("a message that has come is handled", ofHandlers, "%s: %s is not: marked %t", h.name, m.MessageID, m.Handled)
			}
		}
	}
}
