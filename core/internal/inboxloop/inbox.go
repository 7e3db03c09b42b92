package inboxloop

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/relayclient"
)

// inbox is a loop's relay for [delivery.Node.Pull], which only fetches and acknowledges.
// Its pages are processed as they arrive.
type inbox struct {
	delivery.Net // nil
	loop         *loop
	pages        *relayclient.InboxReader
}

func (i inbox) Inbox(ctx context.Context, since string, now int64) ([]delivery.Entry, error) {
	page, err := i.pages.Next(ctx, since, now)
	entries := make([]delivery.Entry, len(page))
	for n, e := range page {
		entries[n] = delivery.Entry(e)
	}
	return entries, err
}

func (i inbox) Ack(ctx context.Context, through string, now int64) error {
	return i.loop.ack(ctx, through, now)
}

// ackGrace is how long an acknowledgement delays a cancelled caller.
const ackGrace = 5 * time.Second

// ack acknowledges entries even if ctx is done. The entries are already processed and would
// otherwise return as duplicates.
func (l *loop) ack(ctx context.Context, through string, now int64) error {
	acking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(ackGrace):
			cancel()
		case <-acking.Done():
		}
	})()
	return l.Client.Ack(acking, l.relay, through, now)
}
