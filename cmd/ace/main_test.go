//go:build !race

// The race detector changes what a program allocates.

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Allocations stand in for start-up time, because they do not depend on the machine's
// load. If a limit is exceeded, first move the new work to where it is needed, for
// example with sync.OnceValue. docs/performance.md says how to measure the time.
const (
	maxInitAllocs    = 7_000
	maxVersionAllocs = 1_000 // after initialisation
	maxSendAllocs    = 6_500
	maxSendBytes     = 3_500_000
)

// roleVariable makes the test binary play a role instead of running the tests.
const roleVariable = "START_TEST_ROLE"

// usage is what a process has allocated and collected.
type usage struct{ initAllocs, allocs, bytes, collections uint64 }

const usageFormat = "usage: %d %d %d %d\n"

func TestMain(m *testing.M) {
	switch os.Getenv(roleVariable) {
	case "ace":
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		status := run()
		runtime.ReadMemStats(&after)
		fmt.Printf(usageFormat, before.Mallocs, after.Mallocs-before.Mallocs, after.TotalAlloc, after.NumGC)
		os.Exit(status)
	case "collector":
		delayFirstCollection()
		first := gcPercent()
		runtime.GC()
		for end := time.Now().Add(time.Minute); os.Getenv("GOGC") == "" && gcPercent() == first && time.Now().Before(end); {
			runtime.Gosched() // the cleanup runs in another goroutine
		}
		fmt.Print(first, gcPercent())
	default:
		os.Exit(m.Run())
	}
}

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestOnlyTheFirstCollectionIsDelayed(t *testing.T) {
	for gogc, want := range map[string]string{"": "200 100", "50": "50 50"} {
		cmd := exec.Command(os.Args[0])
		cmd.Env = []string{roleVariable + "=collector", "GOGC=" + gogc}
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("GOGC=%s: the percentages before and after a collection are %q (%v), want %q", gogc, out, err, want)
		}
	}
}

func TestStartStaysWithinItsBudget(t *testing.T) {
	testsize.Long(t)
	home := t.TempDir()
	if err := os.Chmod(home, 0o700); err != nil {
		t.Fatal(err)
	}
	ace := func(args ...string) *exec.Cmd {
		cmd := exec.Command(os.Args[0], args...)
		// The runtime allocates for each processor.
		cmd.Env = []string{roleVariable + "=ace", "HOME=" + home, "XDG_RUNTIME_DIR=" + home, "GOMAXPROCS=2"}
		return cmd
	}
	measure := func(want string, args ...string) (u usage) {
		t.Helper()
		out, err := ace(args...).CombinedOutput()
		at := strings.LastIndex(string(out), "usage: ")
		if err != nil || at < 0 || !strings.Contains(string(out), want) {
			t.Fatalf("ace %v: %v, want %q in:\n%s", args, err, want, out)
		}
		if _, err := fmt.Sscanf(string(out[at:]), usageFormat, &u.initAllocs, &u.allocs, &u.bytes, &u.collections); err != nil {
			t.Fatal(err)
		}
		return u
	}
	serve(t, ace("relay", "serve", "--dev", "--echo", "--listen", "127.0.0.1:0"))
	measure("ace:sha256:", "init", "--yes", "--relay", "dev")
	measure("delivered", "send", "--connect", "echo", "hello", "--wait")

	version, send := measure("ace", "version"), measure("relayed", "send", "echo", "hello")
	for _, c := range []struct {
		name       string
		got, limit uint64
	}{
		{"allocations during initialisation (GODEBUG=inittrace=1 lists them)", version.initAllocs, maxInitAllocs},
		{"allocations of ace version", version.allocs, maxVersionAllocs},
		{"allocations of ace send", send.allocs, maxSendAllocs},
		{"bytes allocated by ace send", send.bytes, maxSendBytes},
		{"garbage collections of ace send", send.collections, 0},
	} {
		report := t.Logf
		if c.got > c.limit {
			report = t.Errorf
		}
		report("%s: %d, limit %d", c.name, c.got, c.limit)
	}
}

// serve starts a relay, waits until it is ready and stops it after the test.
func serve(t *testing.T, relay *exec.Cmd) {
	t.Helper()
	out, err := relay.StdoutPipe()
	if err == nil {
		err = relay.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = relay.Process.Signal(syscall.SIGTERM)
		_ = relay.Wait()
	})
	if line, err := bufio.NewReader(out).ReadString('\n'); !strings.Contains(line, `"ready"`) {
		t.Fatalf("the relay printed %q: %v", line, err)
	}
}
