package delivery

import (
	"slices"
	"sync"
)

const (
	failoverSeconds = 300
	maxFailedRelays = 1024
)

// failoverOrder remembers relays that failed to accept a receipt or contact packet
// which a later relay of the same peer accepted. They are tried last for
// failoverSeconds. Otherwise a peer that lists an unresponsive relay would delay the
// inbox with every message. Unlike the outbox, 06#receipts prescribes no relay order.
type failoverOrder struct {
	mu    sync.Mutex
	until map[peerRelay]int64
}

type peerRelay struct{ peer, relay string }

// order returns relays with the recently failed ones moved to the end.
func (f *failoverOrder) order(peer string, relays []string, now int64) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var good, failing []string
	for _, relay := range relays {
		until := f.until[peerRelay{peer, relay}]
		if now < until && until <= now+failoverSeconds { // ignore entries from before the clock was set back
			failing = append(failing, relay)
		} else {
			good = append(good, relay)
		}
	}
	return append(good, failing...)
}

// record marks as failed the relays that were tried before the one that accepted.
func (f *failoverOrder) record(peer string, tried []string, by string, now int64) {
	failed := tried[:max(slices.Index(tried, by), 0)]
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.until == nil || len(f.until)+len(failed) > maxFailedRelays {
		f.until = map[peerRelay]int64{}
	}
	for _, relay := range failed[:min(len(failed), maxFailedRelays)] {
		f.until[peerRelay{peer, relay}] = now + failoverSeconds
	}
}
