package core

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/internal/inboxloop"
	"github.com/ace-toolkit/ace/core/internal/upload"
)

const (
	// pullInterval is how often a pull reads the inbox again while it downloads.
	pullInterval = time.Second
	// closeGrace limits the time for which Close releases uploads.
	closeGrace = 2 * time.Second
)

func (n *relayNet) UploadLimit(ctx context.Context, relay string) (int64, error) {
	return n.client.Uploads().Limit(ctx, relay)
}

func (n *relayNet) Upload(ctx context.Context, relay string, content upload.Content, now func() int64) error {
	return n.client.Uploads().Put(ctx, relay, content, now)
}

func (n *relayNet) Download(ctx context.Context, relay, id string, offset, size int64) (io.ReadCloser, error) {
	return n.client.Uploads().Get(ctx, relay, id, offset, size)
}

func (n *relayNet) ReleaseUpload(ctx context.Context, relay, id string, now int64) error {
	return n.client.Uploads().Release(ctx, relay, id, now)
}

// downloadFiles attempts the pending downloads of a pull, and calls meanwhile while it waits.
func (e *Endpoint) downloadFiles(ctx context.Context, observer inboxloop.Observer, meanwhile func()) error {
	on := func(r delivery.Result) { observer.Result(ctx, r) }
	return delivery.Uploads(e.node, e.config.Clock).Downloader(on).Drain(ctx, pullInterval, meanwhile)
}

// listenerWork returns the work that runs while a listener holds the receive lock.
func (e *Endpoint) listenerWork(on func(Event)) func(context.Context) {
	return func(ctx context.Context) {
		var following sync.WaitGroup
		defer following.Wait()
		following.Go(func() { e.followReceived(ctx) })
		following.Go(func() { e.watchInstallations(ctx) })
		delivery.Uploads(e.node, e.config.Clock).Downloader(func(r delivery.Result) { e.emit(ctx, r, on) }).Follow(ctx)
	}
}

// oneAtATime serialises the calls of on, which may be nil. It uses a channel, because
// waiting for a mutex stops the clock of testing/synctest.
func oneAtATime(on func(Event)) func(Event) {
	if on == nil {
		return nil
	}
	turn := make(chan struct{}, 1)
	return func(event Event) {
		turn <- struct{}{}
		defer func() { <-turn }()
		on(event)
	}
}

// replaceUploads sends the offered files in parts. A failure to send is no error, because it
// must not keep the identity registered, and the file stays queued.
func (e *Endpoint) replaceUploads(ctx context.Context) error {
	peers, err := delivery.Uploads(e.node, e.config.Clock).ReplaceOffers(ctx)
	if err != nil {
		return err
	}
	for _, peer := range peers {
		_ = e.runRounds(ctx, peer, e.node.NewFileSender(peer, delivery.HandOver, e.config.Clock()))
	}
	return nil
}

// releaseUploads is a step of upkeep. It reports no failure, because the release stays due
// and the steps before it report an unreachable relay.
func (u *upkeep) releaseUploads(ctx context.Context) error {
	_ = delivery.Uploads(u.node, u.config.Clock).Release(ctx)
	return nil
}

// releaseBeforeClose releases the uploads of the files that have just ended, whichever call
// has ended them. The next pull or upkeep repeats a release that fails.
func (e *Endpoint) releaseBeforeClose() {
	if e.node == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	_ = delivery.Uploads(e.node, e.config.Clock).ReleaseNew(ctx)
}
