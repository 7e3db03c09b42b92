package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// Entry is one entry of the inbox at a relay (07#inbox).
type Entry struct {
	StreamID string
	Packet   wire.Value
}

// Net is the set of relay operations that delivery needs. Its results are unverified.
// Errors carry the codes of 07#client-rules.
type Net interface {
	// Lookup asks a relay, anonymously, for the PublishedAgent of an ACE ID.
	Lookup(ctx context.Context, relay, aceID string) (wire.Value, error)
	// Post sends a packet and its permit, which may be nil, to a relay. Both are
	// canonical JSON.
	Post(ctx context.Context, relay string, packet, permit []byte) error
	// Inbox returns up to MAX_INBOX_PAGE entries after a stream ID, in stream order.
	// "-" means the start of the inbox. An empty result means its end.
	Inbox(ctx context.Context, since string, now int64) ([]Entry, error)
	// Ack deletes the entries up to and including a stream ID.
	Ack(ctx context.Context, through string, now int64) error
	// ClockRefused reports whether the home relay refuses a request signed at now
	// because of its timestamp. It returns false if the relay does not respond.
	ClockRefused(ctx context.Context, now int64) bool
}

// BatchNet is an optional interface of a [Net] that can post many packets in one request.
type BatchNet interface {
	// BatchLimit returns the size of the batches that a relay is known to accept. It makes
	// no request.
	BatchLimit(relay string) relayapi.BatchLimit
	// PostBatch returns one result per entry: that of [Net.Post], or [relayapi.ErrSkipped]
	// for an entry that is still to be posted. No entry is queued after a refused or
	// skipped one for the same recipient.
	PostBatch(ctx context.Context, relay string, entries []relayapi.SendEntry) []error
}

// isTransient reports whether a retry can help: err is a transient or local failure
// (06#error-codes).
func isTransient(err error) bool {
	return err != nil && !errors.Is(err, context.Canceled) && fault.CodeOf(err).Retryable()
}
