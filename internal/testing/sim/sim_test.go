// Package sim is a deterministic simulation of worlds of agents. It runs real
// endpoints on SQLite files and real relays in one process, while a seed
// controls the clock, the network and the disks. Packets are lost, duplicated,
// delayed and reordered, and responses fail. Hosts die between any two writes
// or are restored from older copies. After each step the test checks the
// specification's rules from outside (rules_*_test.go). At the end the faults
// stop, and every message must reach a final state.
//
// The seed also selects the world's mode (overlap_test.go). In a third of the worlds one
// thing happens at a time, and the seed makes every choice. The others run the endpoints'
// default configuration, in which requests overlap, half of them over slow lines. There the
// order of an endpoint's goroutines can vary, so a failure may need a few runs:
//
//	go test ./internal/testing/sim -run 'TestSim$' -seed 42 -v
//
// For a new endpoint operation, add a row to laterActions (actions_test.go) and a
// row to rules for each of its guarantees.
package sim

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var (
	seedCount = flag.Int("seeds", 0, "how many worlds TestSim plays; 0 means 9, or 160 in a full round")
	firstSeed = flag.Uint64("seed", 0, "the first world; alone when -seeds is 0")
	kept      = flag.String("keep", "", "the steps of the world to play, such as 3,7,12: what a failure was reduced to")
	failures  = flag.Int("failures", 1, "how many worlds may break a rule before the test stops")
	reduce    = flag.Bool("reduce", true, "reduce a world that broke a rule to the steps that matter")
)

// Numbers of worlds. Each takes about 0.3 seconds of CPU time.
const (
	quickSeeds = 9
	fullSeeds  = coveringSeeds
	// From this many worlds on, every kind of event must have occurred.
	coveringSeeds = 160
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(-1) // much garbage, small live heap
	debug.SetMemoryLimit(256 << 20)
	goleak.VerifyTestMain(m)
}

func TestSim(t *testing.T) {
	first, count := *firstSeed, *seedCount
	switch {
	case count > 0:
	case first > 0:
		count = 1
	default:
		first, count = 1, testsize.Pick(quickSeeds, fullSeeds)
	}
	var total tally
	if count >= parallelSeeds && *share == "" {
		total = playShared(t, first, count)
	} else {
		total = playShare(t, first, count)
	}
	t.Log(total.String())
	if count >= coveringSeeds && *share == "" {
		total.check(t)
	}
}

// playShare plays this process's worlds and returns the counts not yet
// reported.
func playShare(t *testing.T, first uint64, count int) tally {
	stages := newStages(t)
	told := &reporter{news: news{Tally: tally{}}, last: time.Now()}
	defer told.report()
	n, of := parseShare(t)
	for ; n < uint64(count); n += of {
		p := drawPlan(first + n)
		p.keep = keptSteps(t)
		w := play(t, stages, p)
		told.add(w)
		if testing.Verbose() && count == 1 {
			t.Log("\n" + strings.Join(w.trace, "\n"))
		}
		if w.broken != nil {
			report(t, stages, p, w)
			if *failures--; *failures <= 0 {
				t.FailNow()
			}
		}
	}
	return told.Tally
}

// report prints a violation and a command that reproduces it in as few steps as
// possible.
func report(t *testing.T, stages *stages, p plan, w *world) {
	again := fmt.Sprintf("go test ./internal/testing/sim -run 'TestSim$' -seed %d -v", p.seed)
	// Print at once: test errors appear only at the end, and a long round may be
	// interrupted.
	fmt.Printf("seed %d broke %s\n", p.seed, w.broken)
	if *reduce && p.keep == nil {
		p, w = reduced(t, stages, p, w)
		again += " -keep " + stepList(p.keep)
	}
	t.Errorf("seed %d broke %s\n%s\n\nagain: %s", p.seed, w.broken, strings.Join(w.trace, "\n"), again)
}

// TestWorldsThatBrokeARule replays seeds that failed in long rounds.
func TestWorldsThatBrokeARule(t *testing.T) {
	testsize.Long(t)
	stages := newStages(t)
	seeds := []uint64{
		500222, 502838, 503606, // receipts sealed in advance were sent under a replaced key
		501416, 506230, 506283, 507155, // a receipted entry is fetched again behind another
		500990, 501860, 505655, // a held request predates its sender's recovery
		502590, 506392, // a descriptor expired by a clock that is ahead
		502637, // approved and abandoned in one step
		503071, // a commit whose sync failed appears after a restart
		504545, // a seed expires after the step's last packet is opened
		508880, // a peer fetches a descriptor whose prekey the restored store lacks
		508928, // one process's sleep was applied to another
	}
	for _, seed := range testsize.Pick(seeds[:1], seeds) {
		if w := play(t, stages, drawBasePlan(seed)); w.broken != nil {
			t.Errorf("seed %d broke %s", seed, w.broken)
		}
	}
	for _, p := range testsize.Pick(nil, []plan{
		drawSequentialPlan(20572044), // a failed batch is repeated as single posts
		drawPlan(31000076),           // a second relay on a slow line was taken for silent
		drawPlan(95),                 // a batch repeats a packet that is in flight to another relay
		drawPlan(61226255),           // a listener stops while an ended stream has unread bytes
		drawPlan(47100053),           // a queued receipt presented the permit of a superseded key
		drawPlan(47100312),           // a failed lookup was reported as the request's expired descriptor
		drawPlan(62000212),           // a receipt to a deleted prekey renews a permit
		drawPlan(62000248),           // the host dies in the commit that queues a file
		drawPlan(59000945),           // a recovery proof replaces the permit that has just left
		drawPlan(65000655),           // a sealed permit makes a message due right after its attempt
		drawPlan(91300314),           // a packet reaches the second relay first, in another packet's batch
		drawPlan(52300042),           // a home relay that missed a recovery serves the old card record
	}) {
		if w := play(t, stages, p); w.broken != nil {
			t.Errorf("seed %d broke %s", p.seed, w.broken)
		}
	}
}

// TestSimIsDeterministic checks that a sequential world always produces the same trace.
func TestSimIsDeterministic(t *testing.T) {
	testsize.Long(t)
	stages := newStages(t)
	for seed := uint64(1); seed <= testsize.Rounds[uint64](1, 2, 6); seed++ {
		first, second := play(t, stages, drawSequentialPlan(seed)), play(t, stages, drawSequentialPlan(seed))
		if slices.Equal(first.trace, second.trace) {
			continue
		}
		for i, line := range first.trace {
			if i >= len(second.trace) || line != second.trace[i] {
				t.Fatalf("seed %d: line %d is %q first and then %q", seed, i, line, strings.Join(second.trace[i:min(i+1, len(second.trace))], ""))
			}
		}
		t.Fatalf("seed %d: the second trace is longer", seed)
	}
}
