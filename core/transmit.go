package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

const defaultPeersAtOnce = 8

// Transmit attempts the listed messages that are due or newly queued. It calls done once
// for each, with its index, its state afterwards, and why its attempt failed or was not
// made. Such a message stays queued.
//
// Concurrent calls share requests, and an unresponsive relay does not delay messages to
// other relays. If another process is sending to a peer, Transmit waits for its turn.
func (e *Endpoint) Transmit(ctx context.Context, list []Outgoing, done func(i int, o Outgoing, err error)) {
	jobs, turn := messageJobs(list), backoff.NewTurn()
	var busy []sender.Job
	for i := range jobs {
		jobs[i].Report = func(r sender.Result) {
			if !errors.Is(r.Err, fault.LockBusy) {
				turn = backoff.NewTurn()
			} else if !turn.Expired() {
				busy = append(busy, jobs[i])
				return
			}
			out, err := e.attempted(ctx, list[i], r.Entry, r.Err)
			done(i, out, err)
		}
	}
	for next := jobs; len(next) > 0; next, busy = busy, nil {
		_ = e.sender.Do(ctx, append(e.refreshJobs(ctx, next), next...)...) // each job reports a done ctx
		if len(busy) > 0 {
			_ = turn.Sleep(ctx)
		}
	}
}

// RetryDue expires overdue messages, attempts those that are due, and returns
// how many were accepted by a relay. A failed attempt is recorded in its entry's
// LastError.
func (e *Endpoint) RetryDue(ctx context.Context) (accepted int, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	return e.attemptDue(ctx, now, func(due []sender.Job) []sender.Job { return e.refreshJobs(ctx, due) })
}

// attemptDue attempts the due messages after their refreshes. A second pass attempts those that the
// first has made due, such as the posts for a member who has returned.
func (e *Endpoint) attemptDue(ctx context.Context, now int64, refreshes func(due []sender.Job) []sender.Job) (accepted int, err error) {
	due, err := e.dueMessages(ctx, now)
	if err != nil {
		return 0, err
	}
	undecrypted, err := e.node.UndecryptedPeers(ctx)
	if err != nil {
		return 0, err
	}
	resends := peerJobs(undecrypted, func(ctx context.Context, peer string) error { return e.node.Resend(ctx, peer, e.config.Clock()) })
	resumed := e.node.Resumed()
	if accepted, err = e.sendIfIdle(ctx, append(refreshes(due), resends...), due); err != nil || e.node.Resumed() == resumed {
		return accepted, err
	}
	if due, err = e.dueMessages(ctx, e.config.Clock()); err != nil {
		return accepted, err
	}
	more, err := e.sendIfIdle(ctx, nil, due)
	return accepted + more, err
}

// AttemptAll is [Endpoint.RetryDue] for the listed messages, which must be in outbox
// order. It attempts those that are due or newly queued, and returns how many a relay
// accepted. Read each result with [Endpoint.OutboxEntry].
//
// A message is left for a later call if another call or process is sending to its peer,
// or if the peer's relay is unresponsive or rate-limits this sender.
//
// Deprecated: Use [Endpoint.Transmit], which reports the result of each message.
func (e *Endpoint) AttemptAll(ctx context.Context, list []Outgoing) (accepted int, err error) {
	jobs := messageJobs(list)
	return e.sendIfIdle(ctx, e.refreshJobs(ctx, jobs), jobs)
}

// dueMessages expires overdue messages and returns jobs for the due ones. Peers whose attempts
// were never interrupted, or were interrupted longest ago, come first, so that short-lived
// processes reach every peer eventually.
func (e *Endpoint) dueMessages(ctx context.Context, now int64) ([]sender.Job, error) {
	if err := e.expireDue(ctx, now); err != nil {
		return nil, err
	}
	var due []store.Due
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.OutboxDue(now)
		return err
	})
	_, byPeer := groupByPeer(due, func(d store.Due) string { return d.Peer })
	slices.SortStableFunc(due, func(a, b store.Due) int {
		return cmp.Compare(byPeer[a.Peer][0].ClaimedUntil, byPeer[b.Peer][0].ClaimedUntil)
	})
	return dueJobs(due), err
}

// sendIfIdle runs permit refreshes and then attempts messages, except for peers that another
// call is sending to. It returns how many messages a relay accepted. Only a broken store is
// an error, because other failures are recorded in the entries.
func (e *Endpoint) sendIfIdle(ctx context.Context, refreshes, messages []sender.Job) (accepted int, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var broken error
	for i := range messages {
		messages[i].Report = func(r sender.Result) {
			if r.Accepted {
				accepted++
			} else if errors.Is(r.Err, fault.StorageFailed) && !errors.Is(r.Err, store.ErrDamaged) {
				broken = r.Err
				stop(broken)
			}
		}
	}
	err = e.sender.Do(ctx, slices.DeleteFunc(append(refreshes, messages...), func(j sender.Job) bool { return e.sender.Load(j.Peer) > 0 })...)
	return accepted, cmp.Or(broken, err)
}

func messageJobs(list []Outgoing) (jobs []sender.Job) {
	for _, o := range list {
		jobs = append(jobs, sender.Job{Peer: o.To, MessageID: o.MessageID})
	}
	return jobs
}

func dueJobs(due []store.Due) (jobs []sender.Job) {
	for _, d := range due {
		jobs = append(jobs, sender.Job{Peer: d.Peer, MessageID: d.MessageID})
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
func (e *Endpoint) refreshJobs(ctx context.Context, messages []sender.Job) []sender.Job {
	peers, _ := groupByPeer(messages, func(j sender.Job) string { return j.Peer })
	return peerJobs(slices.DeleteFunc(peers, func(peer string) bool {
		isDue, _ := e.node.RefreshDue(ctx, peer, e.config.Clock()) // the attempt reports a broken store
		return !isDue
	}), e.refreshBefore)
}

// RefreshPermits sends the permit refreshes that are due, which is one step of
// [Endpoint.Upkeep]. Call it after publishing a new signing key: a contact cannot send
// until it has a new permit (05#delivery-permits). It returns how many refreshes are
// still due, also when ctx is done first. The next upkeep sends those. Messages that have
// waited for the new key become due.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) RefreshPermits(ctx context.Context) (left int, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	if err := e.node.WakeForOwnKey(context.WithoutCancel(ctx), now); err != nil {
		return 0, err
	}

	due, err := e.node.RefreshesDue(context.WithoutCancel(ctx), now)
	if err != nil {
		return 0, err
	}
	peers, _ := groupByPeer(due, func(c store.Contact) string { return c.Peer })
	var sent atomic.Int64
	_ = e.sender.Do(ctx, peerJobs(peers, func(ctx context.Context, peer string) error { // fails only if ctx is done
		err := e.refreshBefore(ctx, peer)
		if err == nil {
			sent.Add(1)
		}
		return err
	})...)
	return len(peers) - int(sent.Load()), nil
}

// SideBySide calls do for each message: sequentially, in list order, for one
// peer, and concurrently for different peers. An unresponsive relay therefore
// does not delay other recipients. It stops at the first error from do or ctx
// and returns it.
func (e *Endpoint) SideBySide(ctx context.Context, list []Outgoing, do func(ctx context.Context, o Outgoing) error) error {
	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	jobs := messageJobs(list)
	for i, o := range list {
		jobs[i].Run = func(context.Context) (more bool, err error) {
			if err = working.Err(); err == nil {
				err = do(working, o)
			}
			if err != nil {
				stop(err)
			}
			return false, nil
		}
	}
	// do may itself wait for the endpoint's sender.
	_ = sender.New(sender.Config{Clock: e.config.Clock, Slots: e.config.PeersAtOnce}).Do(working, jobs...)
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
