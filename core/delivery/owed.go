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
	maxLine = maxAhead / 2
	// maxAbreast is how many of a line are posted at a time, once one has got through.
	maxAbreast = 8
	// longestInLine is how long one waits: nothing behind its entry is acknowledged
	// meanwhile, and the peer says how slow its relay is.
	longestInLine = 90 * time.Second
	// mostLag is how many times the patience for one errand the receipts to a peer have
	// together, before they are left as those to a relay that takes long.
	mostLag = 3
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
	later := &errand{key: e.key, where: e.where, left: true, since: time.Now()}
	later.run = func(ctx context.Context) error { return send(ctx, o.clock()) }
	o.owe(later, e.debt.entry)
	o.lines[e.key] = append(o.lines[e.key], later)
}

// owe notes that the receipt of an entry is left to an errand. mu is held.
func (o *outside) owe(e *errand, entry Entry) {
	e.settles = markOf(entry)
	o.owed[e.settles] = true
}

// moveLine settles the entry of an errand that has ended well, and starts those whose
// turn it is. A failure is that of the whole line, whose entries are processed again when
// they are fetched. mu is held.
func (o *outside) moveLine(e *errand) {
	if o.owed[e.settles] && e.err == nil && len(o.settled) < maxAhead {
		o.settled[e.settles] = true
	}
	delete(o.owed, e.settles)
	line := o.lines[e.key]
	for i, next := range line {
		switch {
		case e.err != nil || time.Since(next.since) >= longestInLine:
			delete(o.owed, next.settles)
		case o.underWay[e.key] < maxAbreast:
			o.start(next)
		default:
			o.lines[e.key] = line[i:]
			return
		}
	}
	delete(o.lines, e.key)
}

// writeOff is for an entry that is given up: its receipt may still leave, and settles
// nothing.
func (o *outside) writeOff(e Entry) {
	m := markOf(e)
	o.mu.Lock()
	defer o.mu.Unlock()
	if delete(o.settled, m); o.owed[m] {
		o.owed[m] = false
	}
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

// lag is what the receipts to one peer have cost who receives, beyond quick ones.
type lag struct {
	sum time.Duration
	at  time.Time
}

// left returns what is not forgiven at t: a second is in four.
func (l lag) left(t time.Time) time.Duration { return max(0, l.sum-t.Sub(l.at)/4) }

// waited adds the wait for a receipt to the lag of its peer.
func (o *outside) waited(e *errand, since time.Time) {
	now := time.Now()
	cost := now.Sub(since) - o.patience/8
	if e.debt == nil || cost <= 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.lags) >= maxSlow {
		clear(o.lags)
	}
	o.lags[e.key] = lag{o.lags[e.key].left(since) + cost, now}
}

// lagging reports whether the receipts to a peer have been waited for enough. mu is held.
func (o *outside) lagging(e *errand) bool {
	return o.lags[e.key].left(time.Now()) >= mostLag*o.patience
}
