package sim

import (
	"io/fs"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestMonthIsFlat checks that temporary state expires. A month of steady
// traffic must add only the messages themselves to the store, and nothing to the
// heap (06#deduplication, 06#outbox-sender, 04#prekey).
func TestMonthIsFlat(t *testing.T) {
	testsize.Nightly(t) // it simulates 87 days
	stages := newStages(t)
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, plan{})
		defer w.close()
		w.calm = true
		stages.set(w)
		// Apart from news and deleted IDs, the longest retention is 30 days.
		w.live(35)
		before := w.hosts[0].weigh()
		w.live(30)
		after := w.hosts[0].weigh()
		t.Logf("after 35 days %+v, after 65 days %+v", before, after)
		if w.broken != nil {
			t.Fatal(w.broken)
		}
		switch read, sent := after.messages-before.messages, after.outbox-before.outbox; {
		case read < 230:
			t.Errorf("only %d messages came in a month", read)
		case sent > 2*30*perRound || after.seen > before.seen+2*perRound:
			t.Errorf("what is kept for a time grows: %+v, and then %+v", before, after)
		case before.handlings > 0 || after.handlings > 0:
			t.Errorf("attempts are kept of messages that are handled: %+v, and then %+v", before, after)
		case after.bytes > before.bytes+int64(read*mostPerMessage+sent*mostPerSent)+slack:
			t.Errorf("the files grow by %d bytes for %d received and %d sent messages", after.bytes-before.bytes, read, sent)
		case after.heap > before.heap+1<<20:
			t.Errorf("the heap grows from %d to %d bytes", before.heap, after.heap)
		}

		// Handled and sent messages expire too if the owner sets a retention.
		for _, h := range w.hosts {
			h.keep = 20 * day
			h.restart(func() {})
		}
		w.live(2)
		before = w.hosts[0].weigh()
		w.live(20)
		after = w.hosts[0].weigh()
		t.Logf("kept for 20 days %+v, 20 days later %+v", before, after)
		if w.broken != nil {
			t.Fatal(w.broken)
		}
		// News and the IDs of deleted messages are kept for about three months.
		const most, records = 2 * perRound * 22, 2 * 2 * perRound * 20 * mostPerRecord
		if max(before.messages, after.messages, before.outbox, after.outbox) > most || after.bytes > before.bytes+records+slack {
			t.Errorf("what is kept for 20 days grows: %+v, and then %+v", before, after)
		}
	})
}

const (
	perRound       = 4    // messages, in each direction
	mostPerMessage = 750  // bytes: the message row and the mailbox row, with two indexes each
	mostPerSent    = 1200 // bytes: the Outbox row with its content and outcome, and the mailbox row
	mostPerRecord  = 200  // bytes: the news of a message, and its ID after deletion
	slack          = 64 << 10
)

// live simulates days in which two hosts exchange messages. Their handlers
// fail, hang and die as in any other world.
func (w *world) live(days int) {
	for range days * 2 {
		if w.broken != nil {
			return
		}
		w.now.Add(day / 2)
		w.draw(uint64(w.now.Load()))
		for n, h := range w.hosts {
			h.upkeep()
			for range perRound {
				h.send(w.hosts[1-n])
			}
		}
		for range 2 { // the messages, and then their receipts
			for _, h := range w.hosts {
				h.expect("pull", h.pull(0))
			}
		}
		for _, h := range w.hosts {
			h.runHandlersOn()
			h.settleStep()
		}
		w.forgetPast()
	}
	w.serveToTheEnd()
}

// forgetPast drops the test's own records of finished messages.
func (w *world) forgetPast() {
	w.trace, w.receipts = nil, nil
	clear(w.packets)
	for _, h := range w.hosts {
		clear(h.told)
		clear(h.fetches)
		clear(h.receipted)
		clear(h.keys)
	}
}

// weight is an endpoint's resource use.
type weight struct {
	messages, outbox, seen int   // rows
	handlings              int   // rows of attempts at messages
	bytes                  int64 // of its files
	heap                   uint64
}

func (h *host) weigh() (x weight) {
	v := h.load()
	x.messages, x.outbox, x.seen, x.handlings = len(v.messages), len(v.outbox), len(v.seen), len(v.handlings)
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents through one collection
	runtime.ReadMemStats(&m)
	x.heap = m.HeapAlloc
	// A restart checkpoints the write-ahead log.
	h.takeUp()
	err := filepath.WalkDir(h.dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		x.bytes += info.Size()
		return err
	})
	if err != nil {
		h.w.t.Fatal(err)
	}
	return x
}
