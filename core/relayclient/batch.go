package relayclient

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// batchPenalty is how long a failed batch limits the later ones to that relay.
	batchPenalty = 10 * time.Minute
	// maxBatchRelays limits the relays whose announcements are remembered.
	maxBatchRelays = 1024
	// maxBatchResponse allows about 2 KiB per result.
	maxBatchResponse = 256 << 10
)

// batchRoutes remembers which relays accept batches.
type batchRoutes struct {
	mu     sync.Mutex
	relays map[string]batchRoute
}

type batchRoute struct {
	announced relayapi.BatchLimit
	ceiling   int // of the bytes of a batch
	until     time.Time
}

func (b *batchRoutes) announce(relay string, limit relayapi.BatchLimit) {
	b.mu.Lock()
	defer b.mu.Unlock()
	route, known := b.relays[relay]
	if route.announced == limit {
		return
	}
	if !known && len(b.relays) >= maxBatchRelays {
		clear(b.relays)
	}
	route.announced = limit
	b.relays[relay] = route
}

func (b *batchRoutes) restrict(relay string, ceiling int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if route, known := b.relays[relay]; known {
		route.ceiling, route.until = ceiling, time.Now().Add(batchPenalty)
		b.relays[relay] = route
	}
}

// BatchLimit returns the size of the batches that a relay is known to accept. It is zero
// until the relay has announced the batch route in its response to [Client.Post], and is
// reduced for ten minutes after a batch has failed.
func (c *Client) BatchLimit(relay string) relayapi.BatchLimit {
	c.batches.mu.Lock()
	defer c.batches.mu.Unlock()
	route := c.batches.relays[relay]
	limit := route.announced
	if time.Now().Before(route.until) {
		limit.Bytes = min(limit.Bytes, route.ceiling)
	}
	if limit.Bytes == 0 {
		return relayapi.BatchLimit{}
	}
	return limit
}

// PostBatch submits entries in one request; they should fit [Client.BatchLimit]. It
// returns one result per entry: what [Client.Post] would have returned, or
// [relayapi.ErrSkipped] for an entry that the caller must pass to Post instead.
//
// An entry is skipped after a refused one for the same recipient. All are skipped if the
// request fails other than by a rate limit, because a proxy may pass only single
// posts. The relay may have queued them, and then recognises the duplicates.
func (c *Client) PostBatch(ctx context.Context, relay string, entries []relayapi.SendEntry) []error {
	body := relayapi.BatchBody(entries)
	results, err := c.exchangeBatch(ctx, relay, body, len(entries))
	if err != nil {
		return slices.Repeat([]error{c.batchFailed(ctx, relay, len(body), err)}, len(entries))
	}
	errs := make([]error, len(entries))
	for i, r := range results {
		c.rooms.note(entries[i].Packet, r.Room)
		if r.Status == 0 {
			errs[i] = relayapi.ErrSkipped
		} else if r.Status != http.StatusOK {
			refused := wire.NewObject(wire.M("error", wire.NewString(string(r.Code))), wire.M("message", wire.NewString(r.Message)))
			errs[i] = refusalError(r.Status, refused.Canonical(), wire.Decimal(r.RetryAfter))
		}
	}
	return errs
}

func (c *Client) exchangeBatch(ctx context.Context, relay string, body []byte, n int) ([]relayapi.BatchResult, error) {
	response, err := c.exchange(ctx, relay, request{
		method: http.MethodPost, path: relayapi.BatchPath, body: body, limit: maxBatchResponse,
		timeout: c.timeout / 3, // single posts follow a timeout
	}, 0)
	if err != nil {
		return nil, err
	}
	return relayapi.ParseBatchResponse(response, n)
}

// batchFailed limits later batches after a failed request of the given size, and returns
// the result of its entries.
func (c *Client) batchFailed(ctx context.Context, relay string, size int, err error) error {
	var f *fault.Error
	switch {
	case ctx.Err() != nil || !errors.As(err, &f):
	case f.Status == http.StatusTooManyRequests:
		return err
	case f.Status == http.StatusRequestEntityTooLarge || f.Code == fault.RelayUnavailable:
		c.batches.restrict(relay, size/2)
	default:
		c.batches.restrict(relay, 0)
	}
	return relayapi.ErrSkipped
}
