package sim

import (
	"bytes"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// outages records the attempts that a relay did not answer, and whether it has answered since.
type outages struct {
	unanswered map[*relay][]nthAttempt
	ended      map[nthAttempt]bool
}

func newOutages() outages {
	return outages{unanswered: map[*relay][]nthAttempt{}, ended: map[nthAttempt]bool{}}
}

// noteFailure records a call that got no usable response.
func (o outages) noteFailure(c *call) {
	if c.message != "" {
		o.unanswered[c.to] = append(o.unanswered[c.to], nthAttempt{c.message, c.attempt})
	}
	for _, entry := range c.entries {
		o.noteFailure(entry)
	}
}

// noteAnswer records that a relay has answered a request.
func (o outages) noteAnswer(r *relay) {
	for _, attempt := range o.unanswered[r] {
		o.ended[attempt] = true
	}
	delete(o.unanswered, r)
}

// mayRetryEarly reports whether the host has news that allows an attempt ahead of the schedule.
func (h *host) mayRetryEarly(e store.OutboxEntry, before, after *view) bool {
	switch fault.Code(e.LastError) {
	case fault.RelayUnavailable:
		return h.outages.ended[nthAttempt{e.MessageID, e.Attempts}]
	case fault.NotPermitted:
		return !bytes.Equal(before.held[e.Peer].Raw, after.held[e.Peer].Raw)
	case "": // the packet was in flight when the host announced its new key
		return before.issued[e.Peer].Delegation != after.issued[e.Peer].Delegation
	}
	return false
}
