package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/backoff"
)

const (
	// fileTick is how often a transfer that waits for receipts checks its timeouts.
	fileTick = 2 * time.Second
	// The bounds of the delay after failures.
	minFileDelay, maxFileDelay = time.Second, 30 * time.Second
)

// TakeRoom passes the relays' reports to the senders of files.
func (n *relayNet) TakeRoom(recipient string) (relayapi.Room, bool) {
	return n.client.TakeRoom(recipient)
}

// SendFiles hands over as much of the queued files as their recipients' relays have room
// for, and leaves some room for other messages. A relay that does not report its room gets
// about 9 MiB per recipient. If peers are given, SendFiles sends only to them.
// It returns the first failure; other peers and files are still served.
func (e *Endpoint) SendFiles(ctx context.Context, only ...string) error {
	return e.sendFiles(ctx, delivery.HandOver, only)
}

// StartFiles is [Endpoint.SendFiles] for a caller that goes on to run
// [Endpoint.TransferFiles]. It sends only the first few parts, so that other messages do
// not wait behind the rest.
func (e *Endpoint) StartFiles(ctx context.Context, only ...string) error {
	return e.sendFiles(ctx, delivery.Paced, only)
}

func (e *Endpoint) sendFiles(ctx context.Context, mode delivery.FileMode, peers []string) (err error) {
	if len(peers) == 0 {
		if peers, err = e.filePeers(ctx); err != nil || len(peers) == 0 {
			return err
		}
	}
	var failure error
	jobs := make([]sender.Job, len(peers))
	for i, peer := range peers {
		s := e.node.NewFileSender(peer, mode, e.config.Clock())
		jobs[i] = e.fileJob(peer, s)
		jobs[i].Report = func(r sender.Result) { failure = cmp.Or(failure, r.Err, s.Skipped()) }
	}
	err = e.sender.Do(ctx, jobs...)
	return cmp.Or(err, failure)
}

func (e *Endpoint) filePeers(ctx context.Context) (peers []string, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		peers, err = tx.FilePeers()
		return err
	})
	return peers, err
}

// fileJob returns the job that runs rounds until the window is full.
func (e *Endpoint) fileJob(peer string, s *delivery.FileSender) sender.Job {
	return sender.Job{Peer: peer, File: true, Run: func(ctx context.Context) (bool, error) {
		now, err := e.now()
		if err != nil {
			return false, err
		}
		return s.Round(ctx, now)
	}}
}

// WakeTransfers tells [Endpoint.TransferFiles] that another process may have queued a file
// or received a receipt. Without it, a transfer notices that within two seconds.
func (e *Endpoint) WakeTransfers() { e.node.AnnounceFileWork() }

// TransferFiles sends the parts of queued files as receipts arrive, and blocks until ctx
// is done. This or another process must receive meanwhile. [Endpoint.Keep] includes it.
func (e *Endpoint) TransferFiles(ctx context.Context) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	wake := map[string]chan struct{}{} // by peer
	defer func() {
		for _, c := range wake {
			close(c)
		}
	}()
	for ctx.Err() == nil {
		peers, _ := e.filePeers(ctx) // after a failure, the next tick reads again
		for peer, c := range wake {
			if !slices.Contains(peers, peer) {
				close(c)
				delete(wake, peer)
			}
		}
		pause := keepInterval
		for _, peer := range peers {
			if wake[peer] == nil {
				c := make(chan struct{}, 1)
				wake[peer] = c
				waiting.Go(func() { e.transferTo(ctx, peer, c) })
			}
			if len(wake[peer]) == 0 { // there is no other sender
				wake[peer] <- struct{}{}
			}
			pause = fileTick
		}
		_ = e.store.SweepFiles(ctx) // the garbage stays listed
		select {
		case <-ctx.Done():
		case <-e.node.FileWork():
		case <-time.After(pause):
		}
	}
}

// transferTo gives the sender a job for one peer's files at each wake, and waits for it.
func (e *Endpoint) transferTo(ctx context.Context, peer string, wake <-chan struct{}) {
	job := e.fileJob(peer, e.node.NewFileSender(peer, delivery.Paced, e.config.Clock()))
	failures := 0
	var notBefore time.Time
	for range wake {
		if time.Now().Before(notBefore) {
			continue
		}
		var failure error
		job.Report = func(r sender.Result) { failure = r.Err }
		if e.sender.Do(ctx, job) != nil || failure == nil {
			failures = 0
			continue
		}
		failures++
		delay := backoff.Delay(failures, minFileDelay, maxFileDelay)
		if f, ok := errors.AsType[*fault.Error](failure); ok {
			delay = max(delay, time.Duration(min(f.RetryAfter, store.LongestDelay))*time.Second)
		}
		notBefore = time.Now().Add(delay)
	}
}
