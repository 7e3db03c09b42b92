package bench

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// BenchmarkIdleListenerAgainstBaseline runs idle listeners of this version and of an
// earlier one concurrently, each version with its own home and relay. It compares their
// processor time over two minutes, which includes every periodic task but upkeep.
func BenchmarkIdleListenerAgainstBaseline(b *testing.B) {
	if *baseline == "" {
		b.Skip("needs -baseline")
	}
	count, settle, idle := testsize.Bench(5, 1), testsize.Bench(40*time.Second, 0), testsize.Bench(2*time.Minute, 3*time.Second)
	ours := newStartupKit(b)
	dir := b.TempDir()
	old := &startupKit{ace: *baseline, env: append(slices.Clone(ours.env), "ACE_HOME="+filepath.Join(dir, "home"), "XDG_CONFIG_HOME="+filepath.Join(dir, "config"))}
	pids := map[*startupKit][]int{}
	for _, k := range []*startupKit{ours, old} {
		k.serve(b)
		k.env = append(k.env, "ACE_RELAY=dev", "ACE_ALLOW_LOOPBACK=1")
		for n := range count {
			name := fmt.Sprint("agent", n)
			k.run(b, k.ace, "init", "--name", name, "--yes")
			l := k.listen(b, name)
			b.Cleanup(func() { kill(l) })
			pids[k] = append(pids[k], l.Process.Pid)
		}
	}
	time.Sleep(settle)
	for b.Loop() {
		now, before := -runTime(b, pids[ours]), -runTime(b, pids[old])
		time.Sleep(idle)
		now, before = now+runTime(b, pids[ours]), before+runTime(b, pids[old])
		b.ReportMetric(micro(now)/float64(count)/idle.Minutes(), "ours-µs/minute")
		b.ReportMetric(micro(before)/float64(count)/idle.Minutes(), "baseline-µs/minute")
		b.ReportMetric(micro(now)/micro(before), "ratio")
	}
	b.ReportMetric(0, "ns/op")
}

func kill(c *exec.Cmd) {
	_ = c.Process.Kill()
	_ = c.Wait()
}

// runTime is the processor time of some processes. Clock ticks would be too coarse.
func runTime(b *testing.B, pids []int) (sum time.Duration) {
	b.Helper()
	for _, pid := range pids {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		if err != nil || len(threads) == 0 {
			b.Skip("needs /proc/PID/schedstat")
		}
		for _, path := range threads {
			stat, err := os.ReadFile(path)
			must(b, err)
			n, err := strconv.ParseInt(strings.Fields(string(stat))[0], 10, 64)
			must(b, err)
			sum += time.Duration(n)
		}
	}
	return sum
}

// BenchmarkFollowerLatency measures the time from the commit of a message in this process
// until ace inbox --follow has printed it in another.
func BenchmarkFollowerLatency(b *testing.B) {
	const pause = 250 * time.Millisecond // lets the follower become idle
	k := newStartupKit(b)
	k.serve(b)
	k.env = append(k.env, "ACE_RELAY=dev", "ACE_ALLOW_LOOPBACK=1")
	k.run(b, k.ace, "init", "--name", "bob", "--yes")
	listener := k.listen(b, "bob")
	defer kill(listener)
	follower := exec.Command(k.ace, "--as", "bob", "inbox", "--follow", "--json")
	follower.Env = k.env
	out, err := follower.StdoutPipe()
	must(b, err)
	must(b, follower.Start())
	defer kill(follower)
	s := k.open(b, "bob")
	defer s.Close()
	time.Sleep(2 * time.Second) // a follower polls during its first second

	var delays []time.Duration
	for lines := bufio.NewReader(out); b.Loop(); time.Sleep(pause) {
		m := store.Message{
			Peer: s.ACEID(), MessageID: fmt.Sprintf("00000000-0000-4000-8000-%012d", len(delays)),
			Type: config.ProfileText, Body: []byte(`{"message":"hello"}`), ReceivedAt: s.Now(),
		}
		must(b, s.Endpoint().Store().Update(b.Context(), func(tx *store.Tx) error { return tx.AddMessage(m) }))
		committed := time.Now()
		if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, m.MessageID) {
			b.Fatalf("the follower printed %q: %v", line, err)
		}
		delays = append(delays, time.Since(committed))
	}
	b.ReportMetric(micro(median(delays)), "median-µs")
	b.ReportMetric(micro(slices.Max(delays)), "max-µs")
	b.ReportMetric(0, "ns/op")
}

// open opens an identity of the kit in this process.
func (k *startupKit) open(b *testing.B, name string) *app.Session {
	b.Helper()
	env := map[string]string{}
	for _, variable := range k.env {
		key, value, _ := strings.Cut(variable, "=")
		env[key] = value
	}
	getenv := func(key string) (string, bool) {
		value, ok := env[key]
		return value, ok
	}
	a, err := app.New(app.Options{Home: env["ACE_HOME"], Process: config.Process{Getenv: getenv}}, app.UI{})
	must(b, err)
	s, err := a.Open(b.Context(), name, app.Local)
	must(b, err)
	return s
}
