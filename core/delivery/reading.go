package delivery

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/ace-toolkit/ace/core/wire"
)

// maxAhead bounds how many entries a reader takes in behind one that is to be
// fetched again, which it fetches again with it and tells apart by what it keeps of
// them, some 150 bytes each.
const maxAhead = 10_000

// InboxStart is the stream ID before the first entry of an inbox (07#inbox).
const InboxStart = "-"

// Reading is how far one reader of the inbox came. An entry that is to be fetched
// again for want of somebody else's relay ends the prefix that may be acknowledged
// (06#receive-pipeline, Acknowledgement), and holds up nobody: those behind it are
// processed, and are passed over when they are fetched again with it. Who starts
// anew knows nothing of that, and takes them for the duplicates that they are. It is
// for one goroutine.
type Reading struct {
	n       *Node
	at      string // stream ID of the last entry processed
	stopped bool   // the prefix has ended before what comes next
	first   Page   // what it is that ended it
	behind  []mark // the prefix, in order
	ahead   map[string]digest
	outside *outside

	spared  map[string]bool // stream IDs that are fetched again before their time
	sparing time.Time       // since when no other fetch was made
}

type digest [sha256.Size]byte

// mark is what is kept of an entry to know it again.
type mark struct {
	streamID string
	packet   digest
}

func markOf(e Entry) mark { return mark{e.StreamID, digestOf(e.Packet)} }

// NewReading begins at the start of the inbox, and waits for relays as long as each
// takes.
func (n *Node) NewReading() *Reading { return n.newReading(newOutside()) }

// StartReading begins at the start of the inbox, and has what somebody else's relay
// takes long for go on by itself, beside what is behind, until the reading is stopped.
// The clock dates the receipts that leave late. Who starts it stops it.
func (n *Node) StartReading(ctx context.Context, clock func() int64) *Reading {
	return n.newReading(startOutside(ctx, n.patience, clock))
}

func (n *Node) newReading(o *outside) *Reading {
	return &Reading{n: n, at: InboxStart, ahead: map[string]digest{}, outside: o}
}

// Stop ends what goes on by itself, which has two seconds more, and returns when it has
// ended.
func (r *Reading) Stop() { r.outside.stop() }

// Finish waits until nothing goes on by itself, or for the end of ctx, which ends it,
// and reports whether anything came of it: so that to read from the start would settle
// more.
func (r *Reading) Finish(ctx context.Context) bool { return r.outside.finish(ctx) }

// Settled returns the stream ID through which to acknowledge because of the receipts that
// have left by themselves, "" for none: for who will not read from the start again.
// Codes: lock_busy, storage_failed.
func (r *Reading) Settled(ctx context.Context) (through string, err error) {
	if err := r.takeSettled(ctx); err != nil {
		return "", err
	}
	for _, m := range r.behind {
		if r.ahead[m.streamID] != m.packet {
			break
		}
		through = m.streamID
	}
	return through, nil
}

// At returns the stream ID of the last entry that was processed, behind which to
// read on, InboxStart before the first.
func (r *Reading) At() string { return r.at }

// Restart goes back to the start of the inbox: to what is to be fetched again.
func (r *Reading) Restart() {
	r.spare()
	r.at, r.stopped, r.first, r.behind = InboxStart, false, Page{}, nil
	r.outside.restart()
}

// longestSparing is how long a peer can put off the fetches that count, with one new
// key after the other.
const longestSparing = 3 * time.Minute

// spare notes what is fetched again only because other entries are ready.
func (r *Reading) spare() {
	if r.spared == nil {
		r.sparing = time.Now()
	}
	if !r.first.Ready || time.Since(r.sparing) >= longestSparing {
		r.spared = nil
		return
	}
	r.spared = map[string]bool{}
	for _, m := range r.behind {
		r.spared[m.streamID] = true
	}
}

// Receive processes the entries that follow in stream order, and says through which
// the longest prefix with final dispositions goes. The clock is read once for each
// entry, and on is called with each result. Deleted seeds are gone from the files when
// it returns, as far as [store.Store.Scrub] gets. The page is valid also beside an
// error: what it says to acknowledge may be.
func (r *Reading) Receive(ctx context.Context, entries []Entry, clock func() int64, on func(Result)) (Page, error) {
	if r.stopped && len(r.ahead) >= maxAhead {
		full := r.first
		full.Ended = true
		return full, nil
	}
	if err := r.takeSettled(ctx); err != nil {
		return r.first, err
	}
	s := r.settling(entries, clock, on)
	err := s.run(ctx)
	if s.keepAhead(); err == nil && !s.page.Ended && len(entries) > 0 {
		r.at = entries[len(entries)-1].StreamID // also when it was passed over
	}
	if scrubErr := r.n.store.Scrub(context.WithoutCancel(ctx)); err == nil {
		err = scrubErr
	}
	return s.page, err
}

// atEnd forgets, when the inbox is read to its end and nothing is to be fetched again,
// what the relay has no more.
func (r *Reading) atEnd() {
	if !r.stopped {
		clear(r.ahead)
		r.spared = nil
	}
}

// takeSettled takes in whose receipts have left since, by themselves.
func (r *Reading) takeSettled(ctx context.Context) error {
	for _, m := range r.outside.takeSettled() {
		if err := r.n.forgetFetches(ctx, m.streamID); err != nil {
			return err
		}
		r.ahead[m.streamID] = m.packet
	}
	return nil
}

// passes reports whether an entry was processed to its end already, behind one that
// is fetched again. Another packet of the same stream ID was not.
func (r *Reading) passes(e Entry) bool {
	known, ok := r.ahead[e.StreamID]
	return ok && known == digestOf(e.Packet)
}

func digestOf(packet wire.Value) digest { return sha256.Sum256(packet.Canonical()) }
