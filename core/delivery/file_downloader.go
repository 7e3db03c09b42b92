package delivery

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// The number of concurrent downloads, in all and from one peer. Each holds 1.6 MiB.
	maxDownloads     = 8
	maxPeerDownloads = 2
	// shortDelaySeconds is the longest pause after a failure that [downloader.Drain] skips.
	shortDelaySeconds = 60
)

func (n *Node) announceDownload() {
	select {
	case n.downloadWork <- struct{}{}:
	default:
	}
}

// downloader fetches the content of offered files outside the receive pipeline, and delivers
// their messages. Its caller must hold the receive lock, so that each copy has one writer.
// It is not safe for concurrent use.
type downloader struct {
	n     *Node
	clock func() int64
	on    func(Result)

	running map[downloadKey]bool
	ended   chan downloadEnd
	last    map[downloadKey]time.Time // when a failed attempt ended
	failing map[string]bool           // the peers with a failed attempt
}

type downloadKey struct{ peer, id string }

type downloadEnd struct {
	downloadKey
	finished bool
	result   *Result
}

// Downloader returns a downloader that calls on, from the goroutine of its caller, for each
// file that it has delivered or refused.
func (u uploads) Downloader(on func(Result)) *downloader {
	return &downloader{
		n:       u.n,
		clock:   u.clock,
		on:      on,
		running: map[downloadKey]bool{},
		ended:   make(chan downloadEnd, maxDownloads),
		last:    map[downloadKey]time.Time{},
		failing: map[string]bool{},
	}
}

// Follow downloads files as they are offered, and repeats failed attempts, until ctx is done.
func (d *downloader) Follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer d.wait(cancel)

	for ctx.Err() == nil {
		var retry <-chan time.Time
		pause, err := d.startDue(ctx)
		if err != nil || pause > 0 {
			// The wait is short, because timers stop while a machine sleeps.
			seconds := min(max(pause, 1), shortDelaySeconds)
			retry = time.After(time.Duration(seconds) * time.Second)
		}

		select {
		case <-ctx.Done():
		case <-retry:
		case <-d.n.downloadWork:
			// The offer's transaction may still be open. Taking the writer waits for it.
			_ = d.n.store.UpdateUnsynced(ctx, func(*store.Tx) error { return nil })
		case end := <-d.ended:
			d.finish(end)
		}
	}
}

// startDue starts the downloads that are due. It returns the seconds until the next one that has
// a free slot is due, or 0 if there is none.
func (d *downloader) startDue(ctx context.Context) (pause int64, err error) {
	now := d.clock()
	err = d.start(ctx, func(file transfer.Pending) bool {
		left := secondsUntilDownload(file, now)
		justFailed := time.Since(d.last[downloadKey{file.Peer, file.MessageID}]) < time.Second
		if justFailed {
			left = max(left, 1)
		}
		if left <= 0 {
			return true
		}

		if pause == 0 || left < pause {
			pause = left
		}
		return false
	})
	return pause, err
}

func secondsUntilDownload(file transfer.Pending, now int64) int64 {
	left := file.DueAt - now
	if left > store.LongestDelay {
		return 0 // the clock was set back
	}
	return left
}

// Drain attempts the pending files and returns. It starts no more files of a peer after one
// has failed, so that an unresponsive relay costs one timeout. While it waits, it calls
// meanwhile at each interval. Codes: storage_failed, lock_busy.
func (d *downloader) Drain(ctx context.Context, interval time.Duration, meanwhile func()) error {
	working, cancel := context.WithCancel(ctx)
	defer d.wait(cancel)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	for {
		now := d.clock()
		err := d.start(working, func(file transfer.Pending) bool {
			dueSoon := secondsUntilDownload(file, now) <= shortDelaySeconds
			return dueSoon && !d.failing[file.Peer]
		})
		if err != nil {
			return err
		}
		if len(d.running) == 0 {
			return nil
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case end := <-d.ended:
			d.finish(end)
		case <-ticker.C:
			meanwhile()
		}
	}
}

// start starts the pending files that are due and have a free slot.
func (d *downloader) start(ctx context.Context, due func(transfer.Pending) bool) error {
	net, ok := d.n.net.(uploadNet)
	if !ok {
		return nil
	}

	var pending []transfer.Pending
	err := d.n.store.View(ctx, func(tx *store.Tx) (err error) {
		pending, err = tx.Uploads().Downloads()
		return err
	})
	if err != nil {
		return err
	}
	if len(pending) == 0 {
		clear(d.last)
	}

	runningByPeer := map[string]int{}
	for key := range d.running {
		runningByPeer[key.peer]++
	}

	for _, file := range pending {
		key := downloadKey{file.Peer, file.MessageID}
		hasSlot := len(d.running) < maxDownloads && runningByPeer[file.Peer] < maxPeerDownloads
		if d.running[key] || !hasSlot {
			continue
		}
		if !due(file) {
			continue
		}

		d.running[key] = true
		runningByPeer[file.Peer]++
		go func() {
			attempt := &download{n: d.n, net: net, clock: d.clock, Pending: file}
			finished := attempt.run(ctx)
			d.ended <- downloadEnd{downloadKey: key, finished: finished, result: attempt.result}
		}()
	}
	return nil
}

// finish frees the slot of an attempt that has returned, and reports its result.
func (d *downloader) finish(end downloadEnd) {
	delete(d.running, end.downloadKey)
	if !end.finished {
		d.last[end.downloadKey] = time.Now()
		d.failing[end.peer] = true
	}

	if end.result != nil {
		d.on(*end.result)
	}
}

// wait cancels the running attempts and reports their results.
func (d *downloader) wait(cancel func()) {
	cancel()
	for len(d.running) > 0 {
		d.finish(<-d.ended)
	}
}

// ReportCancelled tells the sender of an offered file that the owner has cancelled it. If that
// fails, the next [downloader] sends the receipt, or the sender's retry gets it.
func (u uploads) ReportCancelled(ctx context.Context, peer, id string) {
	d := &download{n: u.n, clock: u.clock, Pending: transfer.Pending{Peer: peer, MessageID: id}}
	if err := d.load(ctx); err != nil {
		return
	}
	if d.file.State != store.FileOpen {
		_ = d.sendOutcome(ctx)
	}
}
