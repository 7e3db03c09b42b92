package core

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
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
	return deliveryEntries(page), err
}

func deliveryEntries(page []relayapi.Entry) []delivery.Entry {
	entries := make([]delivery.Entry, len(page))
	for i, e := range page {
		entries[i] = delivery.Entry(e)
	}
	return entries
}

// ackGrace is how long an acknowledgement delays a cancelled caller.
const ackGrace = 5 * time.Second

// Ack is sent even if ctx is done. The entries are already processed and would
// otherwise return as duplicates.
func (n *relayNet) Ack(ctx context.Context, through string, now int64) error {
	acking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(ackGrace):
			cancel()
		case <-acking.Done():
		}
	})()
	return n.client.Ack(acking, n.home, through, now)
}

// ClockRefused reports whether the relay refuses the local clock, using a
// read-only request.
func (n *relayNet) ClockRefused(ctx context.Context, now int64) bool {
	return remoteError(n.client.CheckInbox(ctx, n.home, now)) == string(fault.StaleTimestamp)
}
