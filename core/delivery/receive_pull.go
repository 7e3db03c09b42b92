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
func countFetch(tx *store.Tx, entry Entry, result *Result, now int64) error {
	if result.Outcome == Hold {
		return nil
	}
	if result.Outcome != Retry {
		return tx.ClearRetries(entry.StreamID)
	}
	exempt, err := awaitsRateLimit(tx, entry, *result, now)
	if err != nil || exempt {
		return err
	}

	count, err := tx.AddRetry(entry.StreamID, now)
	if err != nil {
		return err
	}
	if count < wire.MaxFetchAttempts {
		if result.pending != nil {
			return nil // the retry is logged only if the receipt fails
		}
		return noteResult(tx, *result, now)
	}

	result.Outcome = Quarantined
	if err := noteResult(tx, *result, now); err != nil {
		return err
	}
	if err := tx.ClearRetries(entry.StreamID); err != nil {
		return err
	}
	return tx.AddQuarantine(store.Quarantined{
		StreamID:    entry.StreamID,
		Packet:      entry.Packet.Canonical(),
		Code:        string(result.Code),
		At:          now,
		Unreceipted: result.Unreceipted,
	})
}

// Report describes the progress of a pull.
type Report struct {
	Fetched int // entries fetched
	Page        // the state after the last page; Through covers all pages
}

// add updates the report after a page.
func (r *Report) add(fetched int, page Page) {
	if page.Through == "" {
		page.Through = r.Through
	}
	r.Fetched += fetched
	r.Page = page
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
	if p.Reading == nil {
		p.Reading = n.NewReading()
	}
	pages := &pager{net: cmp.Or(p.Net, n.net)}
	defer pages.discard()

	report, err = n.pullPages(ctx, p, pages)
	ackErr := pages.awaitAck()
	return report, cmp.Or(err, ackErr)
}

// pullPages is the loop of Pull. Its last acknowledgement may still be in flight when it returns.
func (n *Node) pullPages(ctx context.Context, p Pulling, pages *pager) (Report, error) {
	var report Report
	limit := p.Max
	mayPrefetch := p.Reading.jobs.ctx != nil && !n.sequential

	for limit == 0 || report.Fetched < limit {
		entries, err := pages.fetch(ctx, p.Reading.At(), p.Clock())
		if err != nil {
			return report, err
		}
		if p.Page != nil {
			p.Page(len(entries))
		}

		if p.Allow != nil && len(entries) > 0 {
			wanted := report.Fetched + len(entries)
			allowed := p.Allow(wanted)
			if allowed <= report.Fetched {
				break
			}
			if allowed < wanted {
				limit = allowed
			}
		}
		if limit > 0 {
			entries = entries[:min(len(entries), limit-report.Fetched)]
		}

		pageIsFull := len(entries) == wire.MaxInboxPage
		reachesLimit := report.Fetched+len(entries) == limit
		if mayPrefetch && pageIsFull && !reachesLimit {
			pages.prefetch(ctx, entries[len(entries)-1].StreamID, p.Clock())
		}

		page, err := p.processPage(ctx, pages, entries)
		report.add(len(entries), page)
		if err != nil {
			return report, err
		}
		if page.Ended || len(entries) == 0 {
			break
		}
	}
	return report, nil
}

// processPage processes entries, and acknowledges the finished ones even after an error. An
// empty page is the end of the inbox.
func (p Pulling) processPage(ctx context.Context, pages *pager, entries []Entry) (page Page, err error) {
	if len(entries) > 0 {
		page, err = p.Reading.Receive(ctx, entries, p.Clock, p.On)
	} else {
		p.Reading.window.forgetUnfetched()
		page, err = p.Reading.Advance(ctx, p.On)
	}
	if page.Through == "" {
		return page, err
	}

	ackErr := pages.ack(ctx, page.Through, p.Clock())
	return page, cmp.Or(err, ackErr)
}
