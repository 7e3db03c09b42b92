package core

import (
	"slices"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
)

// The values of [Handling.LastError] for a message that was given up because of its age.
const (
	SkippedExpired = store.SkippedExpired // the sender's deadline has passed
	SkippedTooOld  = store.SkippedTooOld  // see [Endpoint.BeginHandlingWithin]
)

// IsExpired reports whether the sender's deadline has passed. Pass [Endpoint.DeadlineClock] as now.
func (m Message) IsExpired(now int64) bool { return m.ValidUntil != 0 && now >= m.ValidUntil }

// IsSkipped reports whether the message was given up because of its age, and not after a failure.
func (h Handling) IsSkipped() bool {
	return h.GivenUp && (h.LastError == SkippedExpired || h.LastError == SkippedTooOld)
}

// reasonToSkip returns why no handler may start for m, or "".
func (e *Endpoint) reasonToSkip(tx *store.Tx, m Message, maxAgeSeconds, now int64) (string, error) {
	corrected := now + e.deadlineOffset()
	if m.IsExpired(corrected) {
		return SkippedExpired, nil
	}

	age := corrected - m.WrittenAt
	if m.WrittenAt == m.ReceivedAt { // the time was lowered to the arrival, so it is by our own clock
		age = now - m.ReceivedAt
	}
	if maxAgeSeconds <= 0 || age <= maxAgeSeconds {
		return "", nil
	}

	// A message that was skipped before is in the queue only because somebody has put it back.
	earlier, err := tx.Audits(store.AuditFilter{
		MessageID: m.MessageID,
		Peer:      m.From,
		Events:    []audit.Event{audit.MessageGivenUp},
	})
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(earlier, func(a store.Audit) bool { return a.Code == SkippedTooOld }) {
		return "", nil
	}
	return SkippedTooOld, nil
}
