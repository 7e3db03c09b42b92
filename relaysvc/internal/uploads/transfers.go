package uploads

import (
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

const (
	// maxTransfers limits the buffers of all transfers to 64 MiB.
	maxTransfers = 512
	// maxLaneTransfers admits a client's 32 pieces while those of two broken attempts time out.
	maxLaneTransfers = 96
)

var errBusy = &fault.Error{Code: relayapi.RateLimited, Msg: "too many uploads and downloads are in progress", RetryAfter: 1}

// lane is one direction of one identity's uploads.
type lane struct {
	owner    string
	download bool
}

// transfers counts the pieces and downloads in progress.
type transfers struct {
	mu    sync.Mutex
	total int
	lanes map[lane]int
}

// enter admits a transfer. It leaves half of the relay's connections to other requests.
func (t *transfers) enter(l lane, connections int) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.total >= min(maxTransfers, max(1, connections/2)) || t.lanes[l] >= maxLaneTransfers {
		return errBusy
	}
	if t.lanes == nil {
		t.lanes = map[lane]int{}
	}
	t.total++
	t.lanes[l]++
	return nil
}

func (t *transfers) leave(l lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total--
	if t.lanes[l]--; t.lanes[l] == 0 {
		delete(t.lanes, l)
	}
}
