package core

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// filePause is how often a transfer that waits for receipts checks whether its window
	// has widened or its message is due. It is also the first delay after a failure.
	filePause = 2 * time.Second
	// maxFileDelay limits the delay after repeated failures.
	maxFileDelay = 30 * time.Second
)

// SendFiles sends as much of the queued files as their recipients may have unconfirmed,
// about 9 MiB each. If peers are given, it sends only to them.
// It returns the first failure of a peer; the others are still served.
func (e *Endpoint) SendFiles(ctx context.Context, only ...string) error {
	peers, files, err := e.filesByPeer(ctx)
	if len(only) > 0 {
		peers = only
	}
	if err != nil || len(peers) == 0 {
		return err
	}
	jobs := make([]sender.Job, len(peers))
	for i, peer := range peers {
		jobs[i] = sender.Job{Peer: peer, File: true, Run: func(ctx context.Context) (bool, error) {
			return false, e.sendFilesTo(ctx, files[peer], func() {})
		}}
	}
	var failure error
	err = e.sender.Do(ctx, jobs, func(r sender.Result) { failure = cmp.Or(failure, r.Err) })
	return cmp.Or(err, failure)
}

func (e *Endpoint) filesByPeer(ctx context.Context) (peers []string, files map[string][]store.File, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		list, err := tx.FilesToSend()
		peers, files = groupByPeer(list, func(f store.File) string { return f.Peer })
		return err
	})
	return peers, files, err
}

// sendFilesTo sends one peer's files in order, until the window is full. A file that
// fails for a local reason does not block the later ones.
func (e *Endpoint) sendFilesTo(ctx context.Context, files []store.File, progress func()) (failure error) {
	for _, f := range files {
		for sent := true; sent; progress() {
			now, err := e.now()
			if err == nil {
				sent, err = e.node.SendFile(ctx, f.Peer, f.MessageID, now)
			}
			switch {
			case err == nil:
			case errors.Is(err, fault.LockBusy): // another process is attempting the message
				sent = false
			case errors.Is(err, fault.StorageFailed):
				sent, failure = false, err
			default:
				return err
			}
		}
	}
	return failure
}

// TransferFiles sends the parts of queued files as receipts arrive, and blocks until ctx
// is done. This or another process must receive meanwhile. [Endpoint.Keep] includes it.
func (e *Endpoint) TransferFiles(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	wake := map[string]chan struct{}{} // of each peer's worker
	defer func() {
		for _, c := range wake {
			close(c)
		}
	}()
	for ctx.Err() == nil {
		peers, files, _ := e.filesByPeer(ctx) // after a failure, the next round reads again
		for peer, c := range wake {
			if files[peer] == nil {
				close(c)
				delete(wake, peer)
			}
		}
		for _, peer := range peers {
			c := wake[peer]
			if c == nil {
				c = make(chan struct{}, 1)
				wake[peer] = c
				workers.Go(func() { e.transferTo(ctx, peer, c) })
			}
			select {
			case c <- struct{}{}:
			default:
			}
		}
		_ = e.store.SweepFiles(ctx) // the garbage stays listed
		pause := keepInterval
		if len(peers) > 0 {
			pause = filePause
		}
		select {
		case <-ctx.Done():
		case <-e.node.FileWork():
		case <-time.After(pause):
		}
	}
}

// transferTo sends to one peer at each wake, so that a slow peer does not delay others.
func (e *Endpoint) transferTo(ctx context.Context, peer string, wake <-chan struct{}) {
	var delay time.Duration
	var notBefore time.Time
	for range wake {
		if time.Now().Before(notBefore) {
			continue
		}
		_, files, err := e.filesByPeer(ctx)
		if err == nil {
			err = e.sendFilesTo(ctx, files[peer], func() {})
		}
		if err == nil {
			delay = 0
			continue
		}
		delay = min(max(2*delay, filePause/2), maxFileDelay)
		if f, ok := errors.AsType[*fault.Error](err); ok {
			delay = max(delay, time.Duration(min(f.RetryAfter, store.LongestDelay))*time.Second)
		}
		notBefore = time.Now().Add(delay)
	}
}
