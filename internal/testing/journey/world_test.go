package journey

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
)

var (
	personNames = []string{"ann", "bob", "cat", "dan"}
	roomNames   = []string{"team", "ops"}
)

// world is the state of one journey: the relays, the people and the model.
type world struct {
	t      *testing.T
	site   *site
	offset atomic.Int64 // seconds by which the relays' clock is ahead of the system's
	relays [2]*relay
	people []*person
	close  func()

	step       int // the number of the current step, from 1
	messages   []*message
	events     history
	excused    []excused
	violations []violation
}

func newWorld(t *testing.T, s *site) *world {
	w := &world{t: t, site: s}
	must(t, os.MkdirAll(s.workDir(), 0o700))
	for i, address := range s.addresses {
		w.relays[i] = newRelay(w, fmt.Sprint("relay", i+1), address)
	}
	for _, name := range personNames {
		w.people = append(w.people, newPerson(w, name))
	}
	w.close = sync.OnceFunc(func() {
		w.stopServers()
		for _, r := range w.relays {
			r.stop()
			must(t, r.server.Close())
		}
	})
	return w
}

func (w *world) now() int64 { return time.Now().Unix() + w.offset.Load() }

// person returns the person with a name or an ACE ID, or nil.
func (w *world) person(key string) *person {
	for _, p := range w.people {
		if key != "" && (p.name == key || p.id == key) {
			return p
		}
	}
	return nil
}

func (w *world) relaysAreUp() bool { return w.relays[0].isUp() && w.relays[1].isUp() }

func (w *world) stopServers() {
	for _, p := range w.people {
		p.stopAPI()
	}
}

// advance lets time pass. It stops the servers, because their timers follow the system's clock.
func (w *world) advance(seconds int64) {
	w.stopServers()
	w.offset.Add(seconds)
	for _, r := range w.relays {
		r.deleteExpired()
	}
	// An agent's lease starts at its file's modification time.
	leases, err := filepath.Glob(filepath.Join(w.site.workDir(), "*/.local/share/ace/identities/*/store.db-agents/*.lease"))
	must(w.t, err)
	for _, path := range leases {
		info, err := os.Stat(path)
		must(w.t, err)
		must(w.t, os.Chtimes(path, time.Time{}, info.ModTime().Add(-time.Duration(seconds)*time.Second)))
	}
}

// violation is a broken promise.
type violation struct{ promise, rule, detail string }

func (v violation) kind() string   { return v.promise + ": " + v.rule }
func (v violation) String() string { return v.kind() + ": " + v.detail }

// report records the first violation of each rule.
func (w *world) report(promise, rule, format string, args ...any) {
	v := violation{promise, rule, fmt.Sprintf(format, args...)}
	if !slices.ContainsFunc(w.violations, func(earlier violation) bool { return earlier.kind() == v.kind() }) {
		w.violations = append(w.violations, v)
	}
}

func (w *world) log(format string, args ...any) {
	if *transcript {
		w.t.Logf(format, args...)
	}
}

// do runs a step, and reports whether it was possible.
func (w *world) do(s step) bool {
	c := w.bind(s)
	if !c.isPossible() {
		return false
	}
	w.step++
	w.offset.Add(20)
	w.log("== %s", s)
	if s.action.cause != "" {
		w.note(event{cause: s.action.cause, who: c.who, other: c.other, room: c.room})
	}
	if s.action.run != nil {
		s.action.run(c)
	} else {
		c.typeLine()
	}
	w.endEvents()
	return true
}

// finish ends the faults, lets the members meet and checks the promises.
func (w *world) finish() {
	w.step++
	w.log("== the end")
	w.stopServers()
	for _, r := range w.relays {
		r.start()
		r.set(func() { r.stale = false })
	}
	for _, p := range w.people {
		p.machine.skew.Store(0)
	}
	for _, p := range w.people {
		if w.events.of(absence, restore, oldLaptop).by(p).any() {
			p.readRoom("team")
		}
		p.releaseQuarantine()
	}
	w.settle()
	w.checkAgentsGotTheirMail()
	// These checks cost as much as several steps, so they cover only whom the last event affected.
	p := w.people[len(w.messages)%len(w.people)]
	if n := len(w.events); n > 0 {
		p = w.events[n-1].who
	}
	p.compareViews("team")
	for _, other := range w.people {
		if other == p || w.events.of(absence, restore, keyChange).by(other).any() {
			other.followDoctor()
		}
	}
}

// settle lets everybody run ace at growing intervals, until the promises that need time hold.
func (w *world) settle() {
	// A private message that cannot arrive expires after a week.
	pauses := []int64{2 * minute, 2 * hour, day, 2 * day, 5 * day, 2 * minute}
	if w.events.of(endContact, departure).any() { // a withdrawal counts as unconfirmed after 30 days
		pauses = append(pauses, slices.Repeat([]int64{6 * day}, 5)...)
	}

	for i, pause := range pauses {
		w.advance(pause)
		w.pullAll(nil)
		w.pullAll(nil)
		holdings := map[*person]holding{}
		for _, p := range w.people {
			holdings[p] = p.holding()
		}

		violationsBefore := len(w.violations)
		excusedBefore := len(w.excused)
		w.checkArrival(holdings)
		w.checkWithdrawals(holdings)
		w.checkMembersAgree()

		found := w.violations[violationsBefore:]
		queryFailed := slices.ContainsFunc(found, func(v violation) bool { return v.rule == failedQuery })
		if len(found) == 0 || queryFailed || i == len(pauses)-1 {
			return
		}
		w.violations = w.violations[:violationsBefore]
		w.excused = w.excused[:excusedBefore]
	}
}
