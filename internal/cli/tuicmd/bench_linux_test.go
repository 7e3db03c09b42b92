package tuicmd

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var largeStore = flag.Int("messages", 100_000, "messages in the large store of BenchmarkLargeInbox")

// BenchmarkLargeInbox starts the real binary in a pty, in turns on a store with 100
// messages and on a large one. It reports medians and their ratios for:
//
//   - paint: from starting the process until the list and the reader show messages
//   - rss: peak resident memory, once connected and after opening a conversation
//   - outbox: from pressing its key until the outbox is shown
//   - hit: from entering a search until its only hit, the newest message, is shown
func BenchmarkLargeInbox(b *testing.B) {
	home := b.TempDir()
	ace, env := os.Getenv("ACE_BENCH_PROGRAM"), environment(home, "TMPDIR="+home)
	if ace == "" {
		ace = filepath.Join(home, "ace")
		if out, err := exec.Command("go", "build", "-o", ace, "../../../cmd/ace").CombinedOutput(); err != nil {
			b.Fatalf("go build: %v\n%s", err, out)
		}
	}
	startInPTY(b, env, ace, "relay", "serve", "--dev").see("ready")
	sizes := map[string]int{"small": 100, "large": testsize.Bench(*largeStore, 100)}
	for name, n := range sizes {
		startInPTY(b, env, ace, "init", "--yes", "--no-input", "--relay", "dev", "--name", name).exits()
		fill(b, home, name, n)
	}
	samples := map[string][]float64{}
	for b.Loop() {
		for name, n := range sizes {
			record := func(metric string, value float64) { samples[name+metric] = append(samples[name+metric], value) }
			start := time.Now()
			p := startInPTY(b, env, ace, "--as", name, "tui").see(fmt.Sprintf("Report %06d", n-1), "untrusted remote content")
			record("paint-ms", milliseconds(start))
			p.see("● live").press("\r").see("esc back")
			record("rss-MB", peakResidentMB(b, p.cmd.Process.Pid))
			start = time.Now()
			p.press("4").see("timeline")
			record("outbox-ms", milliseconds(start))
			p.press("/").see("Query")
			start = time.Now()
			p.press(fmt.Sprintf("%06d\r", n-1)).see("1 of 1", "untrusted remote content")
			record("hit-ms", milliseconds(start))
			p.press(ctrlC).exits()
		}
	}
	for _, metric := range []string{"paint-ms", "rss-MB", "outbox-ms", "hit-ms"} {
		small, large := median(samples["small"+metric]), median(samples["large"+metric])
		what, _, _ := strings.Cut(metric, "-")
		b.ReportMetric(small, "small-"+metric)
		b.ReportMetric(large, "large-"+metric)
		b.ReportMetric(large/small, what+"-ratio")
	}
}

func fill(b *testing.B, home, identity string, n int) {
	env := map[string]string{"HOME": home, "XDG_RUNTIME_DIR": filepath.Join(home, "runtime")}
	getenv := func(name string) (string, bool) { return env[name], env[name] != "" }
	a, err := app.New(app.Options{Process: config.Process{Getenv: getenv}}, app.UI{})
	must(b, err)
	s, err := a.Open(b.Context(), identity, app.Local)
	must(b, err)
	defer s.Close()
	must(b, mailboxtest.Fill(b.Context(), s.Endpoint().Store(), n, s.Now()))
}

func peakResidentMB(b *testing.B, pid int) (kB float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(b, err)
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(value, &kB)
	must(b, err)
	return kB * 1024 / 1e6
}

func milliseconds(since time.Time) float64 { return time.Since(since).Seconds() * 1000 }

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
