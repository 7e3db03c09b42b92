package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// relayNet implements package delivery's network interface over HTTP.
type relayNet struct {
	client *relayclient.Client
	home   string
}

func (n *relayNet) Lookup(ctx context.Context, relay, aceID string) (wire.Value, error) {
	return n.client.Descriptor(ctx, relay, aceID)
}

func (n *relayNet) Post(ctx context.Context, relay string, packet, permit []byte) error {
	return n.client.Post(ctx, relay, packet, permit)
}

func (n *relayNet) BatchLimit(relay string) relayapi.BatchLimit { return n.client.BatchLimit(relay) }

func (n *relayNet) PostBatch(ctx context.Context, relay string, entries []relayapi.SendEntry) []error {
	return n.client.PostBatch(ctx, relay, entries)
}

func (n *relayNet) Inbox(ctx context.Context, since string, now int64) ([]delivery.Entry, error) {
	page, err := n.client.Inbox(ctx, n.home, since, wire.MaxInboxPage, now)
	entries := make([]delivery.Entry, len(page))
	for i, e := range page {
		entries[i] = delivery.Entry(e)
	}
	return entries, err
}

func (n *relayNet) Ack(ctx context.Context, through string, now int64) error {
	return n.client.Ack(ctx, n.home, through, now)
}

// ClockRefused reports whether the relay refuses the local clock, using a
// read-only request.
func (n *relayNet) ClockRefused(ctx context.Context, now int64) bool {
	return relayerr.Remote(n.client.CheckInbox(ctx, n.home, now)) == string(fault.StaleTimestamp)
}
