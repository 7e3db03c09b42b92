package delivery

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Page is the state of the acknowledgement window after a page of entries.
type Page struct {
	Through string     // stream ID to acknowledge, or ""
	Last    Outcome    // Retry or Hold if an entry is unfinished, else the last entry's outcome
	Code    fault.Code // why that entry is unfinished, or ""

	Unreceipted bool // the unfinished entries lack only their receipts
	Owed        bool // some of those receipts are queued or in flight
	Pending     bool // all of them are: [Reading.Advance] finishes the entries without a refetch
	RateLimited bool // a receipt was rate-limited, so an early refetch would not help
	Ready       bool // a pin that entries wait for has arrived, so a refetch would finish them
	Ended       bool // a hold or a local failure blocks all later entries
}

// ReceivePage is [Reading.Receive] on a new Reading. Entries behind an unfinished one
// may have been processed, and are duplicates when they are fetched again.
func (n *Node) ReceivePage(ctx context.Context, entries []Entry, clock func() int64, on func(Result)) (Page, error) {
	return n.NewReading().Receive(ctx, entries, clock, on)
}

// countFetch counts a fetch that ended in retry, and quarantines the entry at the last
// one allowed. A hold does not count, and a final outcome clears the count.
func countFetch(tx *store.Tx, e Entry, r *Result, now int64) error {
	if r.Outcome == Hold {
		return nil
	}
	if r.Outcome != Retry {
		return tx.ClearRetries(e.StreamID)
	}
	if exempt, err := awaitsRateLimit(tx, e, *r, now); err != nil || exempt {
		return err
	}
	count, err := tx.AddRetry(e.StreamID, now)
	switch {
	case err != nil:
		return err
	case count < wire.MaxFetchAttempts && r.pending != nil:
		return nil // it is logged if the receipt fails
	case count < wire.MaxFetchAttempts:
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
}

// Report describes the progress of a pull.
type Report struct {
	Fetched int // entries fetched
	Page        // the state after the last page; Through covers all pages
}

func (r *Report) add(fetched int, p Page) {
	r.Fetched += fetched
	if p.Through == "" {
		p.Through = r.Through
	}
	r.Page = p
}

// Pulling holds the options of [Node.Pull].
type Pulling struct {
	Net     Net      // the inbox to read; nil means that of the home relay
	Reading *Reading // the position to continue from; nil means the start of the inbox
	Max     int      // maximum number of entries to fetch; 0 means all
	Clock   func() int64
	On      func(Result)      // called with each result
	Page    func(entries int) // if not nil, called before each page is processed
	// Allow, if not nil, is Max for pulls that share a limit. It is called with the
	// number of entries that the pull wants to have processed in all, and returns how
	// many it may.
	Allow func(wanted int) int
}

// Pull processes and acknowledges inbox entries (07#inbox). It stops at the end of the
// inbox, or at the first entry that blocks all later ones. The report is valid even
// with an error.
func (n *Node) Pull(ctx context.Context, p Pulling) (report Report, err error) {
	reading, max, net := p.Reading, p.Max, cmp.Or(p.Net, n.net)
	if reading == nil {
		reading = n.NewReading()
	}
	pages, overlap := &pager{net: net}, reading.jobs.ctx != nil && !n.sequential
	defer pages.discard()
	defer func() {
		ackErr := pages.awaitAck()
		err = cmp.Or(err, ackErr)
	}()
	for max == 0 || report.Fetched < max {
		entries, err := pages.fetch(ctx, reading.At(), p.Clock())
		if err == nil && p.Page != nil {
			p.Page(len(entries))
		}
		if err != nil {
			return report, err
		}
		if wanted := report.Fetched + len(entries); p.Allow != nil && len(entries) > 0 {
			if allowed := p.Allow(wanted); allowed <= report.Fetched {
				return report, nil
			} else if allowed < wanted {
				max = allowed
			}
		}
		if max > 0 {
			entries = entries[:min(len(entries), max-report.Fetched)]
		}
		if len(entries) == wire.MaxInboxPage && report.Fetched+len(entries) != max && overlap {
			pages.prefetch(ctx, entries[len(entries)-1].StreamID, p.Clock())
		}
		var page Page
		if len(entries) > 0 {
			page, err = reading.Receive(ctx, entries, p.Clock, p.On)
		} else {
			reading.window.forgetUnfetched()
			page, err = reading.Advance(ctx, p.On)
		}
		report.add(len(entries), page)
		if page.Through != "" {
			if ackErr := pages.ack(ctx, page.Through, p.Clock()); err == nil {
				err = ackErr
			}
		}
		if err != nil || page.Ended || len(entries) == 0 {
			return report, err
		}
	}
	return report, nil
}
