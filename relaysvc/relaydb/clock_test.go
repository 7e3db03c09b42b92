package relaydb_test

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

const (
	day  = 86400
	week = wire.OfflineWindowSeconds
)

// clockedStore is a store that a test restarts with different clocks. It begins
// with one packet, queued at now for a week.
type clockedStore struct {
	*relaydb.DB
	t                *testing.T
	path             string
	started, elapsed int64
}

func newClockedStore(t *testing.T) *clockedStore {
	s := &clockedStore{t: t, path: filepath.Join(dataDir(t), "relay.db")}
	s.restart(now)
	t.Cleanup(func() { s.Close() })
	registered(t, s.DB, "alice")
	p := packet("alice", "bob", "queued")
	p.Expires = now + week
	enqueue(t, s.DB, p)
	return s
}

func (s *clockedStore) restart(at int64) {
	s.t.Helper()
	if s.DB != nil {
		must(s.t, s.Close())
	}
	s.started, s.elapsed = at, 0
	var err error
	s.DB, err = relaydb.OpenWith(ctx, s.path, at, relaydb.Options{Elapsed: func() int64 { return s.elapsed }})
	must(s.t, err)
}

// sweepAfter lets time pass, sweeps and checks how many packets are left.
func (s *clockedStore) sweepAfter(seconds int64, want int) {
	s.t.Helper()
	s.elapsed += seconds
	must(s.t, s.Sweep(ctx, s.started+s.elapsed))
	if got := len(queue(s.t, s.DB, "alice")); got != want {
		s.t.Fatalf("%d packets after %d s, want %d", got, s.elapsed, want)
	}
}

func TestStartWithTheClockFarAhead(t *testing.T) {
	t.Parallel()
	for name, swept := range map[string]bool{"stored time": true, "no stored time": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newClockedStore(t)
			if swept {
				s.sweepAfter(0, 1)
			}
			for range 2 {
				s.restart(now + 365*day)
				if s.ClockGap() < 364*day {
					t.Errorf("gap of %d s", s.ClockGap())
				}
				s.sweepAfter(3600, 1)
			}
			s.restart(now + 7300) // corrected
			if s.ClockGap() != 0 {
				t.Errorf("gap of %d s with a correct clock", s.ClockGap())
			}
			s.sweepAfter(week-7301, 1)
			s.sweepAfter(1, 0)
		})
	}
}

// After a real outage, deletion catches up within a week of running time, even if
// the relay is restarted in between.
func TestExpiryCatchesUpAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := newClockedStore(t)
	s.sweepAfter(0, 1)
	s.restart(now + 30*day)
	s.sweepAfter(4*day, 1)
	s.restart(now + 34*day)
	s.sweepAfter(3*day-1, 1)
	s.sweepAfter(1, 0)
	s.restart(now + 37*day)
	if s.ClockGap() != 0 {
		t.Errorf("still %d s behind", s.ClockGap())
	}
}

func TestRestartOfAnIdleRelayDelaysNothing(t *testing.T) {
	t.Parallel()
	s := newClockedStore(t)
	s.sweepAfter(6*day, 1)
	s.restart(now + 6*day + 60)
	s.sweepAfter(day-60, 0)
}

func TestNoncesOutliveAStartWithTheClockAhead(t *testing.T) {
	t.Parallel()
	s := newClockedStore(t)
	alice, err := s.Identity(ctx, "alice")
	must(t, err)
	c := caller("alice", alice)
	must(t, s.Spend(ctx, c))
	s.restart(now + 365*day)
	s.sweepAfter(60, 1)
	refused(t, s.Spend(ctx, c), relaydb.Replayed)

	c = caller("alice", alice)
	c.Forget = s.started + 601
	must(t, s.Spend(ctx, c))
	s.sweepAfter(600, 1)
	must(t, s.Spend(ctx, c)) // nonces do not pile up during the hold
}
