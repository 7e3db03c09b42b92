package core

import (
	"context"

	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// A packet that this installation has fetched no longer reaches another one. So a fetch is followed
// by a search for another installation, and an idle receiver makes no such request.

// installationSeconds is the shortest time between two searches of a listener.
const installationSeconds = 60

// findOtherInstallation ignores a failure, because the next fetch or upkeep searches again.
func (e *Endpoint) findOtherInstallation(ctx context.Context) {
	ctx, cancel := progress.WithTimeout(ctx, afterPullTimeout)
	defer cancel()
	_, _ = e.presence.FindOtherInstallation(ctx, e.config.Clock())
}

// noteFetched makes a listener search for another installation. It searches in the background.
// If Config.PeersAtOnce asks for one request at a time, it searches at once or leaves the search
// to the next fetch or upkeep.
func (e *Endpoint) noteFetched(ctx context.Context) {
	if e.config.PeersAtOnce == 1 {
		if now := e.config.Clock(); now-e.searchedAt.Load() >= installationSeconds {
			e.searchedAt.Store(now)
			e.findOtherInstallation(ctx)
		}
		return
	}
	select {
	case e.fetched <- struct{}{}:
	default:
	}
}

// watchInstallations searches after each call of [Endpoint.noteFetched], until ctx is done.
func (e *Endpoint) watchInstallations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.fetched:
		}
		e.findOtherInstallation(ctx)
		if backoff.Sleep(ctx, installationSeconds*failpoint.Second()) != nil {
			return
		}
	}
}
