package core_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

func withUploads(c *relaysvc.Config) { c.Uploads.Off = false }

func TestCopiesInOneEnqueueShareOneUpload(t *testing.T) {
	testsize.Concurrent(t)
	p := newUploadPair(t)
	content := randomContent(2 * filepart.Size)
	staged, err := p.alice.StageFile(t.Context(), "a", bytes.NewReader(content))
	p.must(err)
	recipients, messages := []*agent{p.bob}, []core.OutMessage{staged.Message(p.bob.ACEID())}
	for range 2 {
		a := newAgent(t, p.relay, open())
		a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
		befriend(p.alice, a)
		recipients, messages = append(recipients, a), append(messages, staged.Message(a.ACEID()))
	}
	for _, queued := range p.alice.EnqueueAll(t.Context(), messages) {
		p.must(queued.Err)
	}
	p.must(staged.Close())
	p.must(p.alice.SendFiles(t.Context()))
	for i, a := range recipients {
		if events := fmt.Sprint(a.pull(), p.alice.pull()); events != "[message] [receipt]" {
			t.Fatalf("recipient %d: events %s", i, events)
		}
	}
	if p.up.Load() > int64(len(content))*101/100 || p.network.parts > 0 {
		t.Errorf("%d bytes were uploaded, and %d parts posted", p.up.Load(), p.network.parts)
	}
	p.wantBlobs(p.alice, 0)
}

// The recipients are served concurrently, so the shared upload can end at any point of another
// recipient's turn. The repeats make that likely between its last round and its look for uploads.
func TestSendFilesOffersASharedUploadToEveryRecipient(t *testing.T) {
	testsize.Long(t)
	p := newUploadPair(t)
	recipients := []*agent{p.bob}
	for range 7 {
		a := newAgent(t, p.relay, open())
		a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
		befriend(p.alice, a)
		recipients = append(recipients, a)
	}
	for range 5 {
		staged, err := p.alice.StageFile(t.Context(), "a", bytes.NewReader(randomContent(transfer.MaxPacketFile+1)))
		p.must(err)
		var messages []core.OutMessage
		for _, a := range recipients {
			messages = append(messages, staged.Message(a.ACEID()))
		}
		all := p.alice.EnqueueAll(t.Context(), messages)
		p.must(staged.Close())
		p.must(p.alice.SendFiles(t.Context()))
		for i, queued := range all {
			p.must(queued.Err)
			if f := p.file(p.alice, queued.Outgoing.MessageID); !f.Offered {
				t.Fatalf("the file to recipient %d is %s, and was not offered", i, f.State)
			}
		}
	}
}

// A text that has expired at its sender still arrives from the relay, and so does a file.
func TestExpiredFileKeepsItsUploadForItsOffer(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	staged, err := p.alice.StageFile(t.Context(), "a", bytes.NewReader(content))
	p.must(err)
	m := staged.Message(p.bob.ACEID())
	m.Lifetime = 3600
	out, err := p.alice.Enqueue(t.Context(), m)
	p.must(err)
	p.must(staged.Close())
	o := p.upload(out.MessageID)
	p.relay.ahead.Add(7200)
	_, err = p.alice.Upkeep(t.Context())
	p.must(err)
	p.wantState(p.alice, out.MessageID, core.StateExpired)
	p.bob.pull()
	p.wantReceived(out.MessageID, content)
	if p.alice.pull(); p.atRelay(o) {
		t.Error("the upload is still at the relay")
	}
}

// TestTextPassesAnUploadOnSlowLine sends a text while each direction of a file takes 100 s.
func TestTextPassesAnUploadOnSlowLine(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t, withUploads)
		p.aliceLine.SetRates(slowLine, slowLine)
		p.bobLine.SetRates(slowLine, slowLine)
		content := randomContent(2 * filepart.Size)
		id := p.queue(content)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		arrived := make(chan string, 8)
		running.Go(func() { p.alice.TransferFiles(ctx) })
		running.Go(func() {
			_ = p.bob.Listen(ctx, func(e core.Event) {
				if e.Message != nil {
					arrived <- e.Message.MessageID
				}
			})
		})
		for _, phase := range []string{"upload", "download"} {
			time.Sleep(map[string]time.Duration{"upload": 30 * time.Second, "download": 100 * time.Second}[phase])
			if unsent := p.file(p.alice, id).Unsent; unsent != (phase == "upload") {
				t.Fatalf("during the %s, alice sees %+v", phase, p.file(p.alice, id))
			}
			start := time.Now()
			if text := p.alice.send(p.bob, "call me"); <-arrived != text.MessageID || time.Since(start) > 10*time.Second {
				t.Errorf("during the %s, the text takes %s or follows the file", phase, time.Since(start))
			}
		}
		<-arrived
		p.wantReceived(id, content)
	})
}

func TestStalledDownloadEndsAndResumes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t, withUploads)
		id, content := p.sendAroundFile(2 * filepart.Size)
		p.bobLine.SetRates(slowLine, slowLine)
		time.AfterFunc(time.Minute, func() { p.bobLine.SetRates(slownet.Dead, slownet.Dead) })
		start := time.Now()
		first, _ := p.bob.Pull(t.Context(), 0, nil)
		if took := time.Since(start); first.Delivered != 2 || took > 5*time.Minute || p.file(p.bob, id).State != core.StateReceiving {
			t.Errorf("after %s: %+v, and bob sees %+v", took, first, p.file(p.bob, id))
		}
		p.bobLine.SetRates(slownet.Unlimited, slownet.Unlimited)
		before := downloaded(p.bobLine)
		p.bob.pull()
		if p.wantReceived(id, content); downloaded(p.bobLine)-before > filepart.Size+128<<10 {
			t.Errorf("the rest took %d bytes", downloaded(p.bobLine)-before)
		}
	})
}

func TestBlockEndsAnOfferedFile(t *testing.T) {
	p := newUploadPair(t)
	id, _ := p.offer(randomContent(filepart.Size))
	_, err := p.bob.PullMessages(t.Context(), 0, nil)
	p.must(err)
	p.wantState(p.bob, id, core.StateReceiving)
	_, err = p.bob.Block(t.Context(), p.alice.ACEID())
	p.must(err)
	if events := p.bob.pull(); len(events) > 0 || p.down.Load() > 0 || p.usage() != (store.FileUsage{}) {
		t.Errorf("events %v, %d downloaded bytes and the usage %+v", events, p.down.Load(), p.usage())
	}
	p.wantBlobs(p.bob, 0)
}
