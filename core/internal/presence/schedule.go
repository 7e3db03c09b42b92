package presence

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// UpkeepInterval is the maximum time between upkeep runs, in seconds (05#delivery-permits).
const UpkeepInterval = 3600

// upkeepBackoff is how many seconds [Service.ClaimUpkeep] waits for a claimed run to
// succeed before it offers another. It limits what an unresponsive relay costs.
const upkeepBackoff = 600

// UpkeepClaim is the result of ClaimUpkeep. core.UpkeepClaim documents the fields.
type UpkeepClaim struct {
	Due  bool
	Last int64
}

// ClaimUpkeep reports whether the caller should run upkeep now. That is the case an hour
// after the last successful run, for one caller every ten minutes.
func (s *Service) ClaimUpkeep(ctx context.Context) (c UpkeepClaim, err error) {
	now, err := s.now()
	if err != nil {
		return c, err
	}
	var times store.UpkeepTimes
	read := func(tx *store.Tx) (err error) {
		times, err = tx.UpkeepTimes()
		c.Last = times.Done
		return err
	}
	waits := func() bool {
		return isRecent(times.Done, UpkeepInterval, now) || isRecent(times.Tried, upkeepBackoff, now)
	}
	if err := s.store.View(ctx, read); err != nil || waits() {
		return c, err
	}
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		if err := read(tx); err != nil {
			return err
		}
		own, _, err := tx.Own(store.OwnDescriptor)
		if err != nil {
			return err
		}
		if times.Done == 0 { // a new identity, or a store of an earlier release
			if times.Done = own.IssuedAt; times.Done == 0 {
				times.Done = now
			}
			c.Last = times.Done
			if err := tx.SetUpkeepDone(times.Done); err != nil {
				return err
			}
		}
		if waits() || s.config.TemporaryRelay && own.Relay != s.config.Relay {
			return nil
		}
		c.Due = true
		return tx.SetUpkeepTried(now)
	})
	c.Due = c.Due && err == nil
	return c, err
}

// isRecent reports whether at is less than seconds before now. A time from a clock that
// was ahead is not recent.
func isRecent(at, seconds, now int64) bool {
	return now-at < seconds && at-now <= wire.TimestampWindowSeconds
}

// UpkeepDone records a successful run for ClaimUpkeep.
func (s *Service) UpkeepDone(ctx context.Context, now int64) error {
	return s.store.Update(ctx, func(tx *store.Tx) error { return tx.SetUpkeepDone(now) })
}

// RequestUpkeep makes upkeep due at once in this process, for example because a relay has
// lost the registration.
func (s *Service) RequestUpkeep() { s.upkeepRequested.Store(true) }

// UpkeepRequested reports whether RequestUpkeep was called since TakeUpkeepRequest.
func (s *Service) UpkeepRequested() bool { return s.upkeepRequested.Load() }

// TakeUpkeepRequest is like UpkeepRequested, and clears the request.
func (s *Service) TakeUpkeepRequest() bool { return s.upkeepRequested.Swap(false) }
