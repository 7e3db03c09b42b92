package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

func senderBytes(n int64) func(*relaysvc.Config) {
	return func(c *relaysvc.Config) { c.Limits.SenderBytes = n }
}

func (p *filePair) wantState(a *agent, id, want string) {
	p.t.Helper()
	if f := p.file(a, id); f.State != want {
		p.t.Fatalf("the file is %s, want %s: %+v", f.State, want, f)
	}
}

// With default limits, one run of the sender is enough for an offline recipient.
func TestFileIsHandedOverAtOnce(t *testing.T) {
	testsize.Long(t)
	p := newFilePair(t)
	content := randomContent(testsize.Pick(10, 100) << 20)
	id := p.queue(content)
	p.must(p.alice.SendFiles(t.Context()))
	p.wantState(p.alice, id, core.StateRelayed)
	p.bob.pull()
	p.wantReceived(id, content)
}

// A caller's timeout stands still while a slow relay keeps accepting packets.
func TestAcceptedRoundsCountAsProgress(t *testing.T) {
	testsize.Concurrent(t)
	p := newFilePair(t)
	p.queue([]byte("note"))
	p.network.delay = 2 * progress.Interval
	var reported atomic.Int64
	p.must(p.alice.SendFiles(progress.Observe(t.Context(), func(d time.Duration) { reported.Add(int64(d)) })))
	if got, want := time.Duration(reported.Load()), 2*p.network.delay; got < want {
		t.Errorf("the part and the message count as %v of progress, want at least %v", got, want)
	}
}

func TestFilesLeaveRoomForTextsAndEachRunFillsIt(t *testing.T) {
	testsize.Concurrent(t)
	p := newFilePair(t, senderBytes(5<<20)) // three parts and the reserve
	id := p.queue(randomContent(7 * filepart.Size))
	for round := range int64(2) {
		for range 2 {
			p.must(p.alice.SendFiles(t.Context()))
		}
		if f := p.file(p.alice, id); !f.Unsent || f.State != core.StateQueued {
			t.Fatalf("alice sees %+v", f)
		}
		if text := p.alice.send(p.bob, "hello"); text.State != core.StateRelayed {
			t.Fatalf("a text behind the parts is %s", text.State)
		}
		p.bob.pull()
		p.alice.pull()
		if done := p.file(p.bob, id).Done; done != 3*(round+1)*filepart.Size {
			t.Fatalf("bob has %d parts after round %d", done/filepart.Size, round)
		}
	}
}

// A job that only sends never reads the receipts that would open its window.
func TestSenderThatNeverReceivesKeepsSending(t *testing.T) {
	testsize.Long(t)
	p := newFilePair(t, senderBytes(2<<20))
	for i := range 19 {
		content := randomContent(1 + i/15*filepart.Size/2)
		id := p.queue(content)
		p.must(p.alice.SendFiles(t.Context()))
		p.wantState(p.alice, id, core.StateRelayed)
		p.bob.pull()
		p.wantReceived(id, content)
	}
}

func TestManySmallFilesAllArrive(t *testing.T) {
	p := newFilePair(t)
	n := testsize.Pick(80, 600)
	for i := range n {
		p.queue(fmt.Append(nil, i))
	}
	if relayed, err := p.alice.RetryDue(t.Context()); err != nil || relayed > 0 {
		t.Fatalf("%d messages went ahead of their parts: %v", relayed, err)
	}
	events := 0
	for round := 0; events < 2*n && round < 20; round++ { // a slow machine needs several
		events += len(p.round())
	}
	if events != 2*n {
		t.Errorf("%d events for %d files", events, n)
	}
	p.wantBlobs(p.alice, 0)
	p.wantBlobs(p.bob, n)
}

func TestFileDoesNotExpireWhileItWaitsItsTurn(t *testing.T) {
	testsize.Long(t)
	p := newFilePair(t, senderBytes(2<<20)) // one part
	ids := []string{p.queue(randomContent(2 * filepart.Size)), p.queue(randomContent(2 * filepart.Size))}
	p.must(p.alice.SendFiles(t.Context())) // it announces the second
	for range 4 {
		p.relay.ahead.Add(3 * 86400)
		for _, a := range []*agent{p.bob, p.alice} {
			a.publish(false)
			a.pull()
			_, err := a.Upkeep(t.Context())
			p.must(err)
		}
		p.must(p.alice.SendFiles(t.Context()))
	}
	p.round()
	for _, id := range ids {
		p.wantState(p.alice, id, core.StateDelivered)
	}
}

func TestFileGoesOnThroughAnotherRelay(t *testing.T) {
	p := newFilePair(t)
	second := newRelay(t)
	for _, a := range []*agent{p.alice, p.bob} {
		a.reopen(func(c *core.Config) { c.MoreRelays = []string{second.url} })
		a.publish(true)
	}
	_, err := p.alice.Lookup(t.Context(), p.bob.ACEID())
	p.must(err)
	content := randomContent(filepart.Size + 1)
	id := p.queue(content)
	p.must(p.alice.SendFiles(t.Context()))
	p.relay.ahead.Add(5)
	p.must(p.alice.SendFiles(t.Context())) // its sync waits at the first relay too
	p.relay.stop()
	p.relay.ahead.Add(5)
	p.must(p.alice.SendFiles(t.Context()))
	p.bob.pull()
	p.wantReceived(id, content)
}

func TestBodyLimitIsNamedAndBlocksNoOtherFile(t *testing.T) {
	p := newFilePair(t)
	p.network.maxBody = 1 << 20
	large, small := p.queue(randomContent(700<<10)), p.queue([]byte("note"))
	if err := p.alice.SendFiles(t.Context()); !errors.Is(err, delivery.ErrBodyLimit) {
		t.Errorf("sending: %v", err)
	}
	p.wantState(p.alice, small, core.StateRelayed)
	if f := p.file(p.alice, large); f.TooLargeFor != p.relay.url || !p.hasFinding(p.alice, "body_limit") {
		t.Errorf("the limit is not reported: %+v", f)
	}
	p.network.maxBody = 0
	p.round()
	if p.wantState(p.alice, large, core.StateDelivered); p.hasFinding(p.alice, "body_limit") {
		t.Error("the limit is still reported")
	}
}

func (p *filePair) hasFinding(a *agent, code string) bool {
	status, err := a.Status(p.t.Context(), core.StatusOptions{Offline: true})
	p.must(err)
	for _, f := range status.Findings {
		if f.Code == code {
			return true
		}
	}
	return false
}

func TestDeletingAnUnfinishedFileCancelsIt(t *testing.T) {
	p := newFilePair(t, senderBytes(2<<20))
	id := p.queue(randomContent(2 * filepart.Size))
	p.round()
	p.wantState(p.bob, id, core.StateReceiving)
	p.must(p.alice.Store().Update(t.Context(), func(tx *store.Tx) error {
		rows, err := tx.MailWith(p.bob.ACEID(), 1)
		if err != nil {
			return err
		}
		return tx.DeleteMail(rows[0], p.relay.clock())
	}))
	p.wantState(p.alice, id, "")
	p.round()
	if f := p.file(p.bob, id); f.Code != string(file.Cancelled) {
		t.Errorf("bob sees %+v", f)
	}
	p.wantBlobs(p.alice, 0)
	p.wantBlobs(p.bob, 0)
}

func TestProgressExtendsOnlyTheDefaultLifetime(t *testing.T) {
	const day = 86400
	p := newFilePair(t, senderBytes(2<<20))
	p.alice.reopen(func(c *core.Config) { c.Lifetime = 30 * day })
	start := p.relay.clock()
	moving := p.queue(randomContent(2 * filepart.Size))
	staged, err := p.alice.StageFile(t.Context(), "urgent", bytes.NewReader(randomContent(2*filepart.Size)))
	p.must(err)
	defer staged.Close()
	m := staged.Message(p.bob.ACEID())
	m.Lifetime = 5 * day
	urgent, err := p.alice.Enqueue(t.Context(), m)
	p.must(err)
	p.must(p.alice.SendFiles(t.Context()))
	p.relay.ahead.Add(2 * day)
	p.round()
	for id, days := range map[string]int64{moving: 32, urgent.MessageID: 5} {
		out, err := p.alice.OutboxEntry(t.Context(), id)
		if got := (out.ExpiresAt - start) / day; err != nil || got != days {
			t.Errorf("a file lives %d days, want %d: %v", got, days, err)
		}
	}
}

func TestRetentionForgetsSentFiles(t *testing.T) {
	p := newFilePair(t)
	id := p.queue(randomContent(1))
	p.round()
	p.wantState(p.alice, id, core.StateDelivered)
	p.must(p.alice.Store().Update(t.Context(), func(tx *store.Tx) error {
		removed, err := tx.DeleteSent(p.relay.clock())
		if _, found, _ := tx.SentFile(p.bob.ACEID(), id); removed != 1 || found {
			t.Errorf("%d messages were deleted, and the file remains: %t", removed, found)
		}
		return err
	}))
}
