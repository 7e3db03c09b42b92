package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/internal/sender"
)

// RefreshPermits sends the permit refreshes that are due, which is one step of
// [Endpoint.Upkeep]. Call it after publishing a new signing key: a contact cannot send
// until it has a new permit (05#delivery-permits). It returns how many refreshes are
// still due, also when ctx is done first. The next upkeep sends those.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) RefreshPermits(ctx context.Context) (left int, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	due, err := e.node.RefreshesDue(context.WithoutCancel(ctx), now)
	if err != nil {
		return 0, err
	}
	peers := make([]string, len(due))
	for i, row := range due {
		peers[i] = row.Peer
	}
	left = len(peers)
	_ = e.sender.Do(ctx, peerJobs(peers, e.refreshBefore), func(r sender.Result) { // fails only if ctx is done
		if r.Err == nil {
			left--
		}
	})
	return left, nil
}
