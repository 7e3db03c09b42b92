package delivery

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// The limits in this file keep upkeep cheap for an identity with hundreds of contacts.
const (
	// earlyRenewals is how many renewals that could still wait one upkeep run sends.
	earlyRenewals = 16
	// renewalSlack is how many seconds a due renewal can wait. A permit is then under three
	// days old, which still covers six days between runs and an absence of three weeks.
	renewalSlack = 20 * 3600
	// awayRetries is how many peers one step of upkeep asks although they were away less than
	// repeatAfter ago. Two people who restore their contact thus need not wait between runs.
	awayRetries = 4
)

// NoteAway records that a request has failed because the peer is away. Codes:
// storage_failed, lock_busy.
func (n *Node) NoteAway(ctx context.Context, peer string, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.SetRequestFailed(peer, now) })
}

// isRecentRequest reports whether it is too early to repeat the request made at the given time.
func isRecentRequest(at, now int64) bool {
	clockWentBack := at-now > wire.TimestampWindowSeconds
	return now-at < repeatAfter && !clockWentBack
}

// skipAway splits peers into those to ask now and those that were recently away. Of the
// latter, the awayRetries that have waited longest are asked last.
func skipAway(tx *store.Tx, peers []string, now int64) (ask, away []string, err error) {
	failedAt := map[string]int64{}
	for _, peer := range peers {
		at, err := tx.RequestFailed(peer)
		if err != nil {
			return nil, nil, err
		}

		failedAt[peer] = at
		if isRecentRequest(at, now) {
			away = append(away, peer)
		} else {
			ask = append(ask, peer)
		}
	}

	// The order also lets runs that are cut short reach every peer in turn.
	oldestFailureFirst := func(a, b string) int { return cmp.Compare(failedAt[a], failedAt[b]) }
	slices.SortStableFunc(ask, oldestFailureFirst)
	slices.SortStableFunc(away, oldestFailureFirst)

	retries := min(len(away), awayRetries)
	ask = append(ask, away[:retries]...)
	return ask, away[retries:], nil
}

// PlanRefreshes returns the peers of [Node.RefreshesDue] that one upkeep run asks, and those
// that it skips because they were recently away. The peer with the oldest permit comes first.
// Renewals that become due together are spread over several runs.
func (n *Node) PlanRefreshes(ctx context.Context, now int64) (ask, away []string, err error) {
	due, err := n.RefreshesDue(ctx, now)
	if err != nil {
		return nil, nil, err
	}
	if len(due) == 0 {
		return nil, nil, nil
	}

	err = n.store.View(ctx, func(tx *store.Tx) error {
		var peers []string
		issuedAt := map[string]int64{}
		canWait := map[string]bool{}
		for _, row := range due {
			issuedAt[row.Peer], canWait[row.Peer], err = n.refreshUrgency(tx, row.Peer, now)
			if err != nil {
				return err
			}
			peers = append(peers, row.Peer)
		}

		slices.SortStableFunc(peers, func(a, b string) int { return cmp.Compare(issuedAt[a], issuedAt[b]) })
		peers, away, err = skipAway(tx, peers, now)
		if err != nil {
			return err
		}

		early := 0
		for _, peer := range peers {
			if canWait[peer] {
				if early == earlyRenewals {
					continue
				}
				early++
			}
			ask = append(ask, peer)
		}
		return nil
	})
	return ask, away, err
}

// refreshUrgency returns when a peer's permit was issued, and whether its due refresh is a
// renewal within renewalSlack.
func (n *Node) refreshUrgency(tx *store.Tx, peer string, now int64) (issuedAt int64, canWait bool, err error) {
	issued, _, err := tx.Permit(peer, store.PermitIssued)
	if err != nil {
		return 0, false, err
	}
	held, _, err := tx.Permit(peer, store.PermitHeld)
	if err != nil {
		return 0, false, err
	}

	dueSince := min(issued.ExpiresAt, held.ExpiresAt) - renewAhead
	if now >= dueSince+renewalSlack {
		return issued.IssuedAt, false, nil
	}

	urgent, err := tx.ContactDueARefresh(peer, n.peers.Delegation(), now)
	if err != nil {
		return 0, false, err
	}
	return issued.IssuedAt, !urgent, nil
}
