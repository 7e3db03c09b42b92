package app

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

const (
	// permitTimeout is how long a refused message waits for the permit of a peer's new key.
	permitTimeout      = 2 * time.Second
	permitPollInterval = 50 * time.Millisecond
)

// FetchPermit fetches the inbox for the permit that a peer sends after a key change, and reports
// whether a valid one is held afterwards. If another process is receiving, it waits for that one.
func (s *Session) FetchPermit(ctx context.Context, peer string) bool {
	limited, cancel := context.WithTimeout(ctx, share(ctx, permitTimeout))
	defer cancel()

	otherReceives := false
	pull := func(e *core.Endpoint, ctx context.Context, most int, on func(core.Event)) (core.PullReport, error) {
		report, err := e.PullMessages(ctx, most, on)
		otherReceives = errors.Is(err, fault.LockBusy)
		return report, err
	}
	_ = s.fetchReceipts(limited, pull) // after a failure, the caller reports the missing permit

	for {
		permitted, err := s.Endpoint().Permitted(ctx, peer)
		if err != nil {
			return false
		}
		if permitted || !otherReceives {
			return permitted
		}

		if err := backoff.Sleep(limited, permitPollInterval); err != nil {
			return false
		}
	}
}
