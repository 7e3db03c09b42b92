package delivery

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Page is what became of the entries of one page.
type Page struct {
	Through string     // stream ID to acknowledge, "" for none
	Last    Outcome    // Retry or Hold when the prefix has ended, else that of the last entry
	Code    fault.Code // why it has, "" otherwise

	Unreceipted bool // it has for want of receipts alone
	Owed        bool // some of which are under way since an earlier fetch
	RateLimited bool // a relay refused a receipt for its rate: an early refetch would not help
	Ready       bool // a pin has come that entries wait for: to fetch again now takes them in
	Ended       bool // by what holds up all behind it: a hold, or a failure of this endpoint
}

// ReceivePage is [Reading.Receive] for one page alone: entries behind one that is to
// be fetched again may have been processed with it, and come again as duplicates.
func (n *Node) ReceivePage(ctx context.Context, entries []Entry, clock func() int64, on func(Result)) (Page, error) {
	return n.NewReading().Receive(ctx, entries, clock, on)
}

// countFetch counts a fetch that ended in retry and quarantines the entry at
// the last one allowed. A hold does not count.
func (n *Node) countFetch(ctx context.Context, e Entry, r *Result, now int64) error {
	if r.Outcome == Hold {
		return nil
	}
	if r.Outcome != Retry {
		return n.forgetFetches(ctx, e.StreamID)
	}
	return n.store.Update(ctx, func(tx *store.Tx) error {
		if exempt, err := awaitsRateLimit(tx, e, *r, now); err != nil || exempt {
			return err
		}
		count, err := tx.AddRetry(e.StreamID, now)
		if err != nil {
			return err
		}
		if count < wire.MaxFetchAttempts {
			return noteResult(tx, *r, now)
		}
		r.Outcome = Quarantined
		if err := noteResult(tx, *r, now); err != nil {
			return err
		}
		if err := tx.ClearRetries(e.StreamID); err != nil {
			return err
		}
		return tx.AddQuarantine(store.Quarantined{StreamID: e.StreamID, Packet: e.Packet.Canonical(), Code: string(r.Code), At: now, Unreceipted: r.Unreceipted})
	})
}

// forgetFetches clears the count of an entry that came to its end. Most have
// none, and looking costs no write.
func (n *Node) forgetFetches(ctx context.Context, streamID string) error {
	var retried bool
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		retried, err = tx.Retried(streamID)
		return err
	})
	if err != nil || !retried {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.ClearRetries(streamID) })
}

// Report says how far a pull came.
type Report struct {
	Fetched int // entries fetched
	Page        // of all of them
}

func (r *Report) add(fetched int, p Page) {
	r.Fetched += fetched
	if p.Through == "" {
		p.Through = r.Through
	}
	r.Page = p
}

// Pulling says how to Pull.
type Pulling struct {
	Net     Net      // the inbox to read; nil means that of the home relay
	Reading *Reading // where to go on, nil for the start of the inbox
	Max     int      // most entries to fetch, 0 for all
	Clock   func() int64
	On      func(Result)      // told of each result
	Page    func(entries int) // told of each page before it is processed; may be nil
}

// Pull processes the inbox to its end, or to the first entry that holds up all behind
// it, and acknowledges (07#inbox). The report is valid also beside an error.
func (n *Node) Pull(ctx context.Context, p Pulling) (Report, error) {
	var report Report
	reading, max, net := p.Reading, p.Max, cmp.Or(p.Net, n.net)
	if reading == nil {
		reading = n.NewReading()
	}
	for max == 0 || report.Fetched < max {
		entries, err := net.Inbox(ctx, reading.At(), p.Clock())
		if err == nil && p.Page != nil {
			p.Page(len(entries))
		}
		if err == nil && len(entries) == 0 {
			reading.atEnd()
		}
		if err != nil || len(entries) == 0 {
			return report, err
		}
		if max > 0 {
			entries = entries[:min(len(entries), max-report.Fetched)]
		}
		page, err := reading.Receive(ctx, entries, p.Clock, p.On)
		report.add(len(entries), page)
		if page.Through != "" {
			if ackErr := net.Ack(ctx, page.Through, p.Clock()); err == nil {
				err = ackErr
			}
		}
		if err != nil || page.Ended {
			return report, err
		}
	}
	return report, nil
}
