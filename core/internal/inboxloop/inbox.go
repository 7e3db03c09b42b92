package inboxloop

import (
	"context"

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
