package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// request posts the first of its parcels, with as many others as a batch takes. Failover
// may run it at several relays concurrently.
type request struct {
	router *Router

	mu      sync.Mutex
	parcels []*Parcel
}

// postToRelays completes the first parcel, and the others that a relay accepts with it.
func (r *Router) postToRelays(ctx context.Context, relays []string, parcels []*Parcel) {
	p, q, size := parcels[0], &request{router: r, parcels: parcels}, 0
	_, entries := q.batch(relays[0], r.Capacity(relays))
	for _, e := range entries {
		size += len(e.Packet) + len(e.Permit)
	}
	release, err := r.line.acquire(ctx, relays[0], size)
	if err != nil {
		p.Done, p.Err = true, err
		return
	}
	by, failures := r.Try(ctx, relays, p.Packet.Timestamp, q.postTo)
	release(by != "")
	p.Done, p.Relay = true, by
	switch {
	case by != "":
	case ctx.Err() != nil:
		p.Err = ctx.Err()
	default:
		p.Failures = failures
		p.Relay, p.Err = summarize(failures)
	}
}

// postTo returns a relay's answer to the first parcel. A packet joins one batch per relay
// at most. If that gives no answer, it is posted alone.
func (q *request) postTo(ctx context.Context, relay string) error {
	p, net := q.parcels[0], q.router.config.Net
	if batch, entries := q.batch(relay, q.router.batchLimit(relay)); len(batch) > 1 {
		q.note(relay, batch, net.(batchNet).PostBatch(ctx, relay, entries))
	}
	q.mu.Lock()
	err, asked := p.answers[relay]
	q.mu.Unlock()
	if !asked || errors.Is(err, relayapi.ErrSkipped) {
		return net.Post(ctx, relay, p.Packet.Raw(), p.Permit)
	}
	return err
}

// batch returns the parcels of the next request to a relay, and their entries.
func (q *request) batch(relay string, limit relayapi.BatchLimit) (batch []*Parcel, entries []relayapi.SendEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := map[string]bool{} // recipients with a packet that cannot join
	for i, p := range q.parcels[:min(len(q.parcels), max(1, limit.Entries))] {
		_, asked := p.answers[relay]
		to := p.Packet.To
		waiting[to] = waiting[to] || i > 0 && !p.Done && (asked || p.BeforeRelays != nil)
		if !p.Done && !waiting[to] {
			batch, entries = append(batch, p), append(entries, relayapi.SendEntry{Packet: p.Packet.Raw(), Permit: p.Permit})
		}
		if asked && i == 0 {
			break
		}
	}
	n := max(1, limit.Fit(entries))
	return batch[:n], entries[:n]
}

// note records a relay's answers to a batch.
func (q *request) note(relay string, batch []*Parcel, answers []error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, p := range batch {
		if p.answers == nil {
			p.answers = map[string]error{}
		}
		p.answers[relay] = answers[i]
		if answers[i] == nil && i > 0 {
			p.Done, p.Relay = true, relay
		}
	}
}

// summarize returns the relay whose failure decides the error code, and an error that
// also names the failures of the others.
func summarize(failures []Failure) (relay string, err error) {
	deciding := slices.MaxFunc(failures, func(a, b Failure) int { return weight(a.Err) - weight(b.Err) })
	err = deciding.Err
	for _, f := range failures {
		if f.Relay != deciding.Relay {
			err = fmt.Errorf("%w; at %s: %v", err, f.Relay, f.Err)
		}
	}
	return deciding.Relay, err
}

// weight ranks failures. A transient one ranks highest, because that relay may accept the
// packet later. A refused clock ranks lowest, because another kind of failure suggests
// that the clock is right.
func weight(failure error) int {
	switch {
	case relayerr.ClockRefused(failure):
		return 1
	case isTransient(failure):
		return 3
	}
	return 2
}

// Unreachable reports whether every relay failed with a transient error.
func (r Result) Unreachable() bool {
	return len(r.Failures) > 0 && !slices.ContainsFunc(r.Failures, func(f Failure) bool { return !isTransient(f.Err) || relayerr.ClockRefused(f.Err) })
}

func isTransient(err error) bool {
	return !errors.Is(err, context.Canceled) && fault.CodeOf(err).Retryable()
}
