package core

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/backoff"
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

// SendFiles uploads the queued files for peers at the identity's relay and posts their messages.
// Of the files that go by parts, it hands over as much as their recipients' relays have room
// for, and leaves some room for other messages. A relay that does not report its room gets
// about 9 MiB per recipient. If peers are given, SendFiles sends only to them.
// It returns the first failure; other peers and files are still served.
func (e *Endpoint) SendFiles(ctx context.Context, only ...string) error {
	return e.sendFiles(ctx, delivery.HandOver, only)
}

// StartFiles is [Endpoint.SendFiles] for a caller that goes on to run
// [Endpoint.TransferFiles]. It uploads nothing and sends only the first few parts, so that
// other messages do not wait behind the rest.
func (e *Endpoint) StartFiles(ctx context.Context, only ...string) error {
	return e.sendFiles(ctx, delivery.Paced, only)
}

func (e *Endpoint) sendFiles(ctx context.Context, mode delivery.FileMode, peers []string) (err error) {
	if len(peers) == 0 {
		if peers, err = e.filePeers(ctx); err != nil || len(peers) == 0 {
			return err
		}
	}
	failures := make([]error, len(peers))
	var sending sync.WaitGroup
	for i, peer := range peers {
		if e.config.PeersAtOnce == 1 {
			failures[i] = e.sendFilesTo(ctx, mode, peer)
		} else {
			sending.Go(func() { failures[i] = e.sendFilesTo(ctx, mode, peer) })
		}
	}
	sending.Wait()
	if err = cmp.Or(failures...); errors.Is(err, ctx.Err()) { // it may name the relay that was awaited
		return err
	}
	return cmp.Or(ctx.Err(), err)
}

// sendFilesTo runs rounds before and after each upload. They post the parts of small files
// first, and then each offer as soon as its content is at the relay. Rounds also come last,
// because the upload for another peer or in another process may have completed this peer's file.
func (e *Endpoint) sendFilesTo(ctx context.Context, mode delivery.FileMode, peer string) error {
	uploader := delivery.Uploads(e.node, e.config.Clock).To(peer, mode)
	s, failure := uploader.Sender(), uploader.Choose(ctx)
	err := e.runRounds(ctx, peer, s)
	for more := mode == delivery.HandOver; more && err == nil && failure == nil; {
		more, failure = uploader.Next(ctx, 0, math.MaxInt64)
		err = e.runRounds(ctx, peer, s)
	}
	return cmp.Or(failure, err, s.Skipped())
}

func (e *Endpoint) filePeers(ctx context.Context) (peers []string, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		peers, err = tx.FilePeers()
		return err
	})
	return peers, err
}

// runRounds gives the sender the job that runs rounds until the window is full, and waits.
func (e *Endpoint) runRounds(ctx context.Context, peer string, s *delivery.FileSender) (failure error) {
	err := e.sender.Do(ctx, sender.Job{Peer: peer, File: true, Report: func(r sender.Result) { failure = r.Err }, Run: func(ctx context.Context) (bool, error) {
		now, err := e.now()
		if err != nil {
			return false, err
		}
		return s.Round(ctx, now)
	}})
	return cmp.Or(err, failure)
}

// WakeTransfers tells [Endpoint.TransferFiles] that another process may have queued a file
// or received a receipt. Without it, a transfer notices that within two seconds.
func (e *Endpoint) WakeTransfers() { e.node.AnnounceFileWork() }

// TransferFiles uploads queued files, or sends their parts as receipts arrive, and blocks
// until ctx is done. This or another process must receive meanwhile. [Endpoint.Keep]
// includes it.
func (e *Endpoint) TransferFiles(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	releases := startSteps(ctx, &running, func() error {
		return delivery.Uploads(e.node, e.config.Clock).Release(ctx)
	})
	transfers := map[string]steps{} // by peer
	for ctx.Err() == nil {
		peers, _ := e.filePeers(ctx) // after a failure, the next tick reads again
		for peer, t := range transfers {
			if !slices.Contains(peers, peer) {
				t.end()
				delete(transfers, peer)
			}
		}
		pause := keepInterval
		for _, peer := range peers {
			if transfers[peer] == nil {
				transfers[peer] = startSteps(ctx, &running, e.transferSteps(ctx, peer)...)
			}
			transfers[peer].wake()
			pause = fileTick
		}
		releases.wake()
		_ = e.store.SweepFiles(ctx) // the garbage stays listed
		select {
		case <-ctx.Done():
		case <-e.node.FileWork():
		case <-time.After(pause):
		}
	}
}

// transferSteps returns the work for one peer's files: its rounds, the uploads of small
// files, and those of large files. None waits for another.
func (e *Endpoint) transferSteps(ctx context.Context, peer string) []func() error {
	uploader := delivery.Uploads(e.node, e.config.Clock).To(peer, delivery.Paced)
	s := uploader.Sender()
	upload := func(from, to int64) func() error {
		return func() (err error) {
			for more := true; more && err == nil; {
				more, err = uploader.Next(ctx, from, to)
			}
			return err
		}
	}
	rounds := func() error {
		err := uploader.Choose(ctx)
		roundsErr := e.runRounds(ctx, peer, s)
		return cmp.Or(roundsErr, err)
	}
	return []func() error{rounds, upload(0, filepart.Size), upload(filepart.Size, math.MaxInt64)}
}

// steps are goroutines that each run a function when they are woken. One goroutine wakes
// and ends them.
type steps []chan struct{}

// startSteps starts steps that last until they are ended or ctx is done.
func startSteps(ctx context.Context, running *sync.WaitGroup, work ...func() error) (s steps) {
	for _, step := range work {
		wake := make(chan struct{}, 1)
		s = append(s, wake)
		running.Go(func() { repeatStep(ctx, wake, step) })
	}
	return s
}

func (s steps) wake() {
	for _, c := range s {
		if len(c) == 0 {
			c <- struct{}{}
		}
	}
}

func (s steps) end() {
	for _, c := range s {
		close(c)
	}
}

// repeatStep runs step at each wake, except for a while after it has failed.
func repeatStep(ctx context.Context, wake <-chan struct{}, step func() error) {
	failures := 0
	var notBefore time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case _, open := <-wake:
			if !open {
				return
			}
		}
		if time.Now().Before(notBefore) {
			continue
		}
		failure := step()
		if failure == nil {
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
