package delivery

import (
	"cmp"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// receiptGraceSeconds is how long an entry may wait for a rate-limited receipt
	// before its fetches count toward quarantine. At the official relay's 120 sends a
	// minute per pair, an hour is enough for 7,200 receipts.
	receiptGraceSeconds = 3600
	// rateLimitPause replaces failPause after a rate limit. It is longer than the wait
	// for the next refetch, which ends it. The oldest entries therefore use the relay's
	// next allowance, and the acknowledgement advances.
	rateLimitPause = 2 * time.Minute
)

// IsRateLimit reports whether a relay, or a proxy in front of it, rate-limited a
// request (07#errors). Further packets to the same peer would be refused too.
func IsRateLimit(err error) bool { return relayerr.RateLimited(err) }

// postponeIfRateLimited makes a peer's other messages wait for Retry-After, up to an
// hour. Attempting them would lengthen their retry delays and use up the relay's
// request limit, which receiving needs too.
func postponeIfRateLimited(tx *store.Tx, peer string, failure error, now int64) error {
	refusal, ok := errors.AsType[*fault.Error](failure)
	if !ok || !IsRateLimit(failure) {
		return nil
	}

	delay := cmp.Or(refusal.RetryAfter, firstDelay)
	return tx.PostponeOutbox(peer, now+min(delay, maxDelay))
}

// awaitsRateLimit reports whether a fetch that ended in retry is exempt from
// MAX_FETCH_ATTEMPTS (06#receive-pipeline): only the entry's receipt is missing, the
// sender's relay is rate-limiting receipts, and the entry's grace period has not ended.
func awaitsRateLimit(tx *store.Tx, entry Entry, result Result, now int64) (bool, error) {
	if !result.Unreceipted {
		return false, nil
	}

	// Another process may have read the clock later, so a time may be ahead of now.
	isRecent := func(at int64) bool { return max(now-at, at-now) < receiptGraceSeconds }

	limitedAt, limited, err := tx.RateLimited(result.From)
	if err != nil {
		return false, err
	}
	if !limited || !isRecent(limitedAt) {
		return false, nil
	}

	firstRetryAt, err := tx.FirstRetry(entry.StreamID, now)
	if err != nil {
		return false, err
	}
	return isRecent(firstRetryAt), nil
}
