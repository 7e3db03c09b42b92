package commerce

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
)

// The bounds and the retention of commerce#bounds-and-retention.
const (
	maxOpenThreads = 1000 // per peer

	// maxHistory limits a thread's length. Only counter-offers can make a thread
	// long, so only they are refused, and a full thread can still finish.
	maxHistory = 1000

	retentionSeconds = 2_592_000
)

// checkBounds refuses a message that would exceed a limit. It never discards
// anything to make room.
func checkBounds(threads profile.Threads, t profile.Thread, peer, messageType string) error {
	switch {
	case messageType == Offer && t.Length >= maxHistory:
		return fault.New(LimitExceeded, "the thread has reached its limit of %d messages for offers", maxHistory)
	case messageType != RFQ:
		return nil
	}
	open, err := threads.CountOpen(peer)
	if err == nil && open >= maxOpenThreads {
		err = fault.New(LimitExceeded, "the limit of %d open threads with this peer is reached", maxOpenThreads)
	}
	return err
}

// DeletableBefore returns the retention cutoff for a thread's last message. An
// older thread may be deleted if it is in a final state or the local agent has
// sent nothing in it.
func DeletableBefore(now int64) int64 { return now - retentionSeconds }
