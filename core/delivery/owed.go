package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
)

const (
	// maxLine bounds the receipts that wait for their turn to one peer, and maxAhead
	// those to all.
	maxLine = 1000
	// longestInLine is how long one waits: nothing behind its entry is acknowledged
	// meanwhile, and the peer says how slow its relay is.
	longestInLine = 5 * time.Minute
)

// debt is the receipt for an entry (06#receive-pipeline step 11).
type debt struct {
	entry Entry
	send  func(ctx context.Context, now int64) error // makes it anew, as of now
}

// receiptErrand is the errand of sending the receipt by run. Behind another one to the
// same peer it waits in line, and is made when its turn comes: a relay takes no old
// packet.
func (in *incoming) receiptErrand(relays []string, run func(context.Context) error) *errand {
	n, to := in.n, in.packet.From
	body, _ := in.receiptBody()
	e := newErrand("receipt", to, relays, run)
	e.debt = &debt{in.entry, func(ctx context.Context, now int64) error {
		p, err := n.viewPeer(ctx, to, now)
		if state := p.state(); err != nil || state != admission.Admitted && state != admission.Pending {
			return err // none for who was blocked or forgotten since
		}
		return n.sendReceipt(ctx, to, body, now)
	}}
	return e
}

// lineUp puts a receipt behind those to its peer, if there is room. mu is held.
func (o *outside) lineUp(e *errand) {
	if e.debt == nil || len(o.lines[e.key]) >= maxLine || len(o.owed) >= maxAhead {
		return
	}
	send := e.debt.send // and not the packet
	later := &errand{key: e.key, where: e.where, left: true, since: time.Now(), done: make(chan struct{})}
	later.run = func(ctx context.Context) error { return send(ctx, o.clock()) }
	o.owe(later, e.debt.entry)
	o.lines[e.key] = append(o.lines[e.key], later)
}

// owe notes that the receipt of an entry is left to an errand. mu is held.
func (o *outside) owe(e *errand, entry Entry) {
	e.settles = markOf(entry)
	o.owed[e.settles] = true
}

// nextInLine settles the entry of an errand that has ended well, and returns whose turn
// it is, nil for nobody's. A failure is that of the whole line, whose entries are
// processed again when they are fetched. mu is held.
func (o *outside) nextInLine(e *errand) *errand {
	if o.owed[e.settles] && e.err == nil && len(o.settled) < maxAhead {
		o.settled[e.settles] = true
	}
	delete(o.owed, e.settles)
	line := o.lines[e.key]
	for i, next := range line {
		if e.err == nil && time.Since(next.since) < longestInLine {
			o.lines[e.key] = line[i+1:]
			return next
		}
		delete(o.owed, next.settles)
	}
	delete(o.lines, e.key)
	return nil
}

// owes reports whether an entry is still at step 11 of an earlier fetch, for all that
// the reading has taken in.
func (o *outside) owes(e Entry) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.owed)+len(o.settled) == 0 {
		return false
	}
	m := markOf(e)
	return o.owed[m] || o.settled[m]
}

// takeSettled returns the entries whose receipts have left by themselves, once.
func (o *outside) takeSettled() []mark {
	o.mu.Lock()
	defer o.mu.Unlock()
	settled := slices.Collect(maps.Keys(o.settled))
	clear(o.settled)
	return settled
}
