package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/backoff"
)

const (
	defaultPeersAtOnce = 8
	// turnTimeout limits the wait for another process that is sending to the same peer,
	// which usually takes one request.
	turnTimeout = 10 * time.Second
)

// Transmit attempts the listed messages that are due or newly queued. It calls done once
// for each, with its index, its state afterwards, and why its attempt failed or was not
// made. Such a message stays queued.
//
// Concurrent calls share requests, and an unresponsive relay does not delay messages to
// other relays. If another process is sending to a peer, Transmit waits for its turn.
func (e *Endpoint) Transmit(ctx context.Context, list []Outgoing, done func(i int, o Outgoing, err error)) {
	waiting := make(map[int]error, len(list)) // by index, why the message has had no attempt
	for i := range list {
		waiting[i] = nil
	}
	finish := func(i int, entry store.OutboxEntry, failure error) {
		delete(waiting, i)
		out, err := e.viewAttempted(context.WithoutCancel(ctx), list[i], entry)
		done(i, out, cmp.Or(failure, err))
	}
	for tries, since := 1, time.Now(); ; tries++ {
		var due []store.Due
		var indexes []int
		for i, o := range list {
			if _, ok := waiting[i]; ok {
				due, indexes = append(due, store.Due{MessageID: o.MessageID, Peer: o.To}), append(indexes, i)
			}
		}
		refreshes := e.refreshJobs(ctx, due)
		_ = e.sender.Do(ctx, append(refreshes, messageJobs(due)...), func(r sender.Result) { // fails only if ctx is done
			switch i := r.Index - len(refreshes); {
			case i < 0:
			case errors.Is(r.Err, fault.LockBusy):
				waiting[indexes[i]] = r.Err
			default:
				finish(indexes[i], r.Entry, r.Err)
				tries, since = 1, time.Now()
			}
		})
		if len(waiting) == 0 || time.Since(since) >= turnTimeout || backoff.Sleep(ctx, backoff.Delay(tries, time.Millisecond, 50*time.Millisecond)) != nil {
			break
		}
	}
	for i := range list {
		if busy, ok := waiting[i]; ok {
			finish(i, store.OutboxEntry{}, cmp.Or(busy, ctx.Err()))
		}
	}
}

// viewAttempted returns a message's state from its entry, which is zero if it is unknown.
// After an error it returns the earlier state.
func (e *Endpoint) viewAttempted(ctx context.Context, earlier Outgoing, entry store.OutboxEntry) (out Outgoing, err error) {
	if entry.MessageID == "" {
		out, err = e.OutboxEntry(ctx, earlier.MessageID)
	} else {
		out, err = e.viewOutgoing(ctx, entry)
	}
	if err != nil {
		return earlier, err
	}
	return out, nil
}

// RetryDue expires overdue messages, attempts those that are due, and returns
// how many were accepted by a relay. A failed attempt is recorded in its entry's
// LastError.
func (e *Endpoint) RetryDue(ctx context.Context) (accepted int, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	due, err := e.dueMessages(ctx, now)
	if err != nil {
		return 0, err
	}
	return e.sendIfIdle(ctx, e.refreshJobs(ctx, due), due)
}

// AttemptAll is [Endpoint.RetryDue] for the listed messages, which must be in outbox
// order. It attempts those that are due or newly queued, and returns how many a relay
// accepted. Read each result with [Endpoint.OutboxEntry].
//
// A message is left for a later call if another call or process is sending to its peer,
// or if the peer's relay is unresponsive or rate-limits this sender.
func (e *Endpoint) AttemptAll(ctx context.Context, list []Outgoing) (accepted int, err error) {
	due := make([]store.Due, len(list))
	for i, o := range list {
		due[i] = store.Due{MessageID: o.MessageID, Peer: o.To}
	}
	return e.sendIfIdle(ctx, e.refreshJobs(ctx, due), due)
}

// dueMessages expires overdue messages and returns those that are due. Peers whose attempts
// were never interrupted, or were interrupted longest ago, come first, so that short-lived
// processes reach every peer eventually.
func (e *Endpoint) dueMessages(ctx context.Context, now int64) (due []store.Due, err error) {
	if err := e.expireDue(ctx, now); err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.OutboxDue(now)
		return err
	})
	_, byPeer := groupByPeer(due, func(d store.Due) string { return d.Peer })
	slices.SortStableFunc(due, func(a, b store.Due) int {
		return cmp.Compare(byPeer[a.Peer][0].ClaimedUntil, byPeer[b.Peer][0].ClaimedUntil)
	})
	return due, err
}

// sendIfIdle runs permit refreshes and then attempts messages, except for peers that another
// call is sending to. It returns how many messages a relay accepted. Only a broken store is
// an error, because other failures are recorded in the entries.
func (e *Endpoint) sendIfIdle(ctx context.Context, refreshes []sender.Job, due []store.Due) (accepted int, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var broken error
	err = e.sender.DoIfIdle(ctx, append(refreshes, messageJobs(due)...), func(r sender.Result) {
		if r.Accepted {
			accepted++
		}
		if r.Index >= len(refreshes) && errors.Is(r.Err, fault.StorageFailed) && !errors.Is(r.Err, store.ErrDamaged) {
			broken = r.Err
			stop(broken)
		}
	})
	return accepted, cmp.Or(broken, err)
}

func messageJobs(due []store.Due) []sender.Job {
	jobs := make([]sender.Job, len(due))
	for i, d := range due {
		jobs[i] = sender.Job{Peer: d.Peer, MessageID: d.MessageID}
	}
	return jobs
}

// peerJobs returns jobs that call run once for each peer.
func peerJobs(peers []string, run func(ctx context.Context, peer string) error) []sender.Job {
	jobs := make([]sender.Job, len(peers))
	for i, peer := range peers {
		jobs[i] = sender.Job{Peer: peer, Run: func(ctx context.Context) (bool, error) { return false, run(ctx, peer) }}
	}
	return jobs
}

// refreshJobs returns the due permit refreshes of the messages' peers; see
// [Endpoint.refreshBefore].
func (e *Endpoint) refreshJobs(ctx context.Context, due []store.Due) []sender.Job {
	peers, _ := groupByPeer(due, func(d store.Due) string { return d.Peer })
	return peerJobs(slices.DeleteFunc(peers, func(peer string) bool {
		isDue, _ := e.node.RefreshDue(ctx, peer, e.config.Clock()) // the attempt reports a broken store
		return !isDue
	}), e.refreshBefore)
}

// SideBySide calls do for each message: sequentially, in list order, for one
// peer, and concurrently for different peers. An unresponsive relay therefore
// does not delay other recipients. It stops at the first error from do or ctx
// and returns it.
func (e *Endpoint) SideBySide(ctx context.Context, list []Outgoing, do func(ctx context.Context, o Outgoing) error) error {
	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	jobs := make([]sender.Job, len(list))
	for i, o := range list {
		jobs[i] = sender.Job{Peer: o.To, Run: func(context.Context) (bool, error) {
			if working.Err() == nil {
				if err := do(working, o); err != nil {
					stop(err)
				}
			}
			return false, nil
		}}
	}
	// do may itself wait for the endpoint's sender.
	_ = sender.New(e.node, e.config.Clock, e.config.PeersAtOnce).Do(working, jobs, nil)
	return cmp.Or(ctx.Err(), context.Cause(working))
}

// groupByPeer returns the peers of a list in order of appearance, and each peer's items.
func groupByPeer[T any](list []T, peerOf func(T) string) (peers []string, items map[string][]T) {
	items = map[string][]T{}
	for _, item := range list {
		peer := peerOf(item)
		if items[peer] == nil {
			peers = append(peers, peer)
		}
		items[peer] = append(items[peer], item)
	}
	return peers, items
}
