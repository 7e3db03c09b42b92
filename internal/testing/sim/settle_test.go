package sim

import (
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// After the faults stop, messages get eagerRounds rounds of retries and pulls
// before the test just waits for them to expire. A deliverable message (see
// hopeful) gets eagerAttempts attempts, however many rounds that takes.
const eagerRounds, eagerAttempts = 8, 6

// settle stops the faults and runs upkeep until every message is in a final
// state.
func (w *world) settle() {
	w.calm = true
	w.draw(w.plan.seed + 1<<32)
	w.note("calm")
	clear(w.parted)
	for len(w.late) > 0 {
		w.release()
	}
	for _, h := range w.hosts {
		h.takeBackGivenUp() // otherwise they would fill the inbox permanently
		h.judgeHeld()
		withdrawn, err := h.endpoint.Withdrawn(w.ctx)
		h.expect("withdrawn", err)
		if withdrawn { // upkeep does not republish it
			h.expect("publish", h.publish(false))
		}
	}
	hopeful := w.hopeful()
	for round := 0; round < eagerRounds || round < mostRounds && w.waiting(hopeful); round++ {
		w.round(round == 0)
		if round == 0 {
			hopeful = append(hopeful, w.hopeful()...) // permits were renewed
		}
		if w.broken != nil || !w.advance() {
			break
		}
	}
	w.mustHaveEnded(hopeful)
	for rounds := 0; w.broken == nil && w.pending() > 0; rounds++ {
		if rounds == mostRounds {
			w.violate("a message ends", "06#outbox-sender", "%d do not", w.pending())
		}
		w.expireNext()
		w.round(false)
	}
	if w.broken == nil {
		w.outlastHeld()
		w.serveToTheEnd()
	}
	for _, m := range w.sent.list {
		w.checkEnd(m)
	}
	w.checkThreads()
}

// round makes each host run upkeep, or only its due retries, and then pull.
func (w *world) round(all bool) {
	w.began = w.now.Load()
	for _, h := range w.hosts {
		if all || w.now.Load()-h.keptUp >= day/2 {
			h.upkeep()
			h.keptUp = w.now.Load()
		} else {
			h.expect("retry", h.retry())
		}
		h.sendFiles()
		h.look()
	}
	for again := true; again && w.broken == nil; { // messages first, then their receipts
		again = false
		w.now.Add(wire.PinRefreshIntervalSeconds + 1)
		for _, h := range w.hosts {
			if awaited := slices.Contains(slices.Collect(maps.Values(h.awaited)), true); awaited || all {
				again = again || awaited
				clear(h.awaited)
				h.serveAll()
				h.expect("pull", h.pull(0))
				h.look()
			}
		}
		all = false
	}
}

// advance moves the clock to the next attempt that is due, and reports whether
// there is one.
func (w *world) advance() bool {
	next := int64(0)
	for _, h := range w.hosts {
		for _, e := range h.view.outbox {
			at := e.NextAttemptAt - h.skew
			if e.Type == file.ID && e.Attempts == 0 || e.NextAttemptAt == store.Parked {
				at = w.now.Load() + 600 // neither the content of a file nor a parked copy has a schedule
			}
			if e.State == store.Pending && (next == 0 || at < next) {
				next = at
			}
		}
	}
	if next == 0 {
		return false
	}
	// Always advance far enough to allow another pin refresh.
	w.now.Store(max(w.now.Load()+wire.PinRefreshIntervalSeconds+1, next))
	return true
}

func (w *world) pending() (n int) {
	for _, h := range w.hosts {
		for _, e := range h.view.outbox {
			if e.State == store.Pending {
				n++
			}
		}
	}
	return n
}

// mostRounds is far more rounds than any world needs.
const mostRounds = 1000

// expireNext moves the clock to one second before the next message expires. If
// it is already there, it moves past the expiry.
func (w *world) expireNext() {
	if at := w.nextExpiry(); at-1 > w.now.Load() {
		w.now.Store(at - 1)
		return
	}
	w.now.Add(60)
}

func (w *world) nextExpiry() (at int64) {
	for _, h := range w.hosts {
		for _, e := range h.view.outbox {
			if e.State == store.Pending && (e.Attempts > 0 || e.Type == file.ID) {
				ends := e.FirstAttemptAt + wire.OfflineWindowSeconds - h.skew
				if e.Deadline != 0 && (e.Attempts == 0 || isPost(e) || e.Deadline-h.skew < ends) {
					ends = e.Deadline - h.skew
				}
				if at == 0 || ends < at {
					at = ends
				}
			}
		}
	}
	return at
}

// hope is a message that must be delivered, and its attempt count when that was
// established.
type hope struct {
	*sentMessage
	attempts int
}

// waiting reports whether any hopeful message still has attempts left.
func (w *world) waiting(hopeful []hope) bool {
	return slices.ContainsFunc(hopeful, func(m hope) bool {
		e := m.from.view.entry(m.id)
		return e.State == store.Pending && e.Attempts < m.attempts+eagerAttempts
	})
}

// hopeful returns the messages that must be delivered once the faults stop.
// Both sides have admitted each other, or the recipient recovers the admission
// from the message (05#admission-recovery). The permit is valid, and there is
// time for several attempts.
func (w *world) hopeful() (list []hope) {
	for _, m := range w.sent.list {
		to := w.other(m.to)
		e := m.from.view.entry(m.id)
		if e == nil || e.State != store.Pending || m.from.view.contacts[m.to].State != "admitted" {
			continue
		}
		if m.kind != profile.TextType && m.kind != file.ID || to.recovered && !m.from.knows(to) || m.from.recovered && !to.knows(m.from) {
			continue // a profile rule may reject it, or one side has an outdated pin
		}
		if m.from.exhausted || !m.from.opensReceiptsOf(to) {
			continue // receipts go to a deleted or lost prekey until the peer repeats its lookup
		}
		if to.mayHaveForgottenBlock(m.from) || m.from.mayHaveForgottenBlock(to) {
			continue
		}
		short := e.Deadline != 0 && (m.kind != file.ID && !isPost(*e) || e.Deadline-m.from.clock() < day)
		if short || to.mayBeLostTo(m.from) || m.from.mayBeLostTo(to) || to.noticeSent(m.from) {
			continue
		}
		back := to.view.contacts[m.from.id.ACEID()].State
		timely := e.Attempts == 0 || e.FirstAttemptAt+wire.OfflineWindowSeconds-m.from.clock() > day
		if (back == "admitted" || back == "" && to.lost) && timely && w.permitted(m) {
			list = append(list, hope{m, e.Attempts})
			if to.lost {
				w.count("hopeful after a loss")
			}
		}
	}
	return list
}

// opensReceiptsOf reports whether the host can decrypt the peer's receipts: it
// holds the prekey in the peer's cached descriptor, or the peer must look it
// up.
func (h *host) opensReceiptsOf(peer *host) bool {
	var agent *descriptor.PublishedAgent
	peer.read(func(tx *store.Tx) error {
		raw, err := tx.Descriptor(h.id.ACEID())
		if err == nil && raw != nil {
			agent, err = descriptor.DecodeStored(raw)
		}
		return err
	})
	if agent == nil || !agent.Usable(peer.clock(), peer.view.pins[h.id.ACEID()]) {
		return true
	}
	return slices.ContainsFunc(h.view.prekeys[""], func(k store.Prekey) bool { return k.ID == agent.PrekeyID })
}

// mayHaveForgottenBlock reports whether the relay may hold a block that the
// store has lost (05#blocks).
func (h *host) mayHaveForgottenBlock(peer *host) bool {
	return h.blocked[peer.id.ACEID()] && (h.lost || h.restored)
}

// permitted reports whether the sender's permit is valid for another day.
func (w *world) permitted(m *sentMessage) bool {
	held := m.from.view.held[m.to]
	return held.ExpiresAt > m.from.clock()+day && signedBy(held, w.other(m.to).id.State(), m.to)
}

// excused reports whether a host has lost state that delivery depends on.
func (h *host) excused() bool { return h.lost || h.restored }

func (w *world) mustHaveEnded(hopeful []hope) {
	if w.broken != nil {
		return
	}
	for _, m := range hopeful {
		if m.from.restored && !m.from.opensReceiptsOf(w.other(m.to)) {
			continue // the peer has fetched the descriptor of a lost prekey since
		}
		if e := m.from.view.entry(m.id); e.State != store.Delivered {
			w.violate("a message is delivered once the faults have stopped", "06#outbox-sender",
				"%s of %s is %s after %d attempts, the last failed with %q", m.id, m.from.name, e.State, e.Attempts, e.LastError)
		}
	}
	w.counted["hopeful"] += len(hopeful)
}

// checkEnd checks the main guarantee: every accepted message is either
// delivered and in the recipient's store, or has ended as 06#outbox-sender
// specifies.
func (w *world) checkEnd(m *sentMessage) {
	if m.gone || w.broken != nil {
		return
	}
	e := m.from.view.entry(m.id)
	switch {
	case e == nil:
		w.violate("an accepted message stays", "06#outbox-sender", "%s of %s is not in the outbox", m.id, m.from.name)
	case e.State == store.Pending || e.State == store.PendingApproval:
		w.violate("a message ends", "06#outbox-sender", "%s of %s is pending", m.id, m.from.name)
	case e.State == store.Delivered:
		to := w.other(m.to)
		at := func(s store.Message) bool { return s.MessageID == m.id && s.Peer == m.from.id.ACEID() }
		if !to.excused() && !slices.ContainsFunc(to.view.messages, at) && !to.view.isWithheld(m.from.id.ACEID(), m.id) {
			w.violate("delivered means stored", "06#receipts", "%s of %s is not at %s", m.id, m.from.name, to.name)
		}
	}
	if e != nil {
		w.count("ended " + e.State)
	}
}
