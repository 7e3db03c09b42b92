package journey

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var (
	firstSeed  = flag.Uint64("seed", 0, "the first seed; 0 chooses one at random")
	seedCount  = flag.Uint64("seeds", 0, "the number of journeys; 0 runs the fixed seeds")
	stepCount  = flag.Int("steps", 36, "the number of steps in a generated journey")
	maxShrinks = flag.Int("shrink", 150, "the most replays that shrink one failure")
	transcript = flag.Bool("transcript", false, "log every command and its output")
	replayFile = flag.String("replay", "", "run this list of steps instead of those in testdata")
)

func TestMain(m *testing.M) {
	failpoint.CheapKeys()
	testnet.DisableDNS()
	testsize.Tune()
	os.Exit(m.Run())
}

func seeds() (list []uint64) {
	first, count := *firstSeed, *seedCount
	if count == 0 {
		first, count = 1, testsize.Pick[uint64](1, 3)
	} else if first == 0 {
		first = 1 + rand.Uint64N(1e9)
	}
	for i := range count {
		list = append(list, first+i)
	}
	return list
}

// TestJourneys runs generated journeys. It shrinks the first failure of each kind.
func TestJourneys(t *testing.T) {
	testsize.Long(t)
	var seen sync.Map
	runAll(t, seeds(), func(seed uint64) string { return fmt.Sprint("seed ", seed) }, func(t *testing.T, s *site, seed uint64) outcome {
		got := s.generate(t, seed, *stepCount)
		for _, v := range got.violations {
			if _, repeated := seen.LoadOrStore(v.kind(), true); repeated || v.promise == "words" {
				t.Error(v)
				continue
			}
			short, v := shrink(func(steps []step) outcome { return s.replay(t, steps) }, got.steps, v, *maxShrinks)
			t.Errorf("%v\nTo repeat it, save these steps in testdata/NAME.journey:\n%s", v, formatSteps(short))
		}
		return got
	})
}

// TestRegressions replays the journeys that once broke a promise.
func TestRegressions(t *testing.T) {
	testsize.Long(t)
	pattern := "testdata/*.journey"
	if *replayFile != "" {
		pattern = *replayFile
	}
	files, err := filepath.Glob(pattern)
	must(t, err)
	name := func(file string) string { return strings.TrimSuffix(filepath.Base(file), ".journey") }
	runAll(t, files, name, func(t *testing.T, s *site, file string) outcome {
		text, err := os.ReadFile(file)
		must(t, err)
		steps, err := parseSteps(string(text))
		must(t, err)
		got := s.replay(t, steps)
		if len(got.steps) < len(steps) {
			t.Errorf("only these steps were possible:\n%s", formatSteps(got.steps))
		}
		for _, v := range got.violations {
			t.Error(v)
		}
		return got
	})
}

// runAll runs a subtest for each case, and logs how often each exception has applied.
// Each worker prepares one site and reuses it.
func runAll[T any](t *testing.T, cases []T, name func(T) string, run func(*testing.T, *site, T) outcome) {
	if testing.Short() {
		t.Skip("the journeys are too slow for the race detector")
	}
	queue := make(chan T, len(cases))
	for _, c := range cases {
		queue <- c
	}
	close(queue)

	var exceptions tally
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), 1+len(cases)/3) {
		s := newSite(t)
		workers.Go(func() {
			for c := range queue {
				t.Run(name(c), func(t *testing.T) { exceptions.add(run(t, s, c).excused) })
			}
		})
	}
	workers.Wait()
	t.Logf("exceptions in %d journeys:\n%s", len(cases), &exceptions)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
