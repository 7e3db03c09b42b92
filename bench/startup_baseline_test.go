package bench

import (
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var baseline = flag.String("baseline", "", "absolute path of an earlier ace binary, built with CGO_ENABLED=0")

// BenchmarkStartupAgainstBaseline runs this version and an earlier one in turns,
// each on a home that it created. The ratio is that of the medians.
func BenchmarkStartupAgainstBaseline(b *testing.B) {
	if *baseline == "" {
		b.Skip("needs -baseline")
	}
	ours := newStartupKit(b)
	dir := b.TempDir()
	old := &startupKit{ace: *baseline, env: append(slices.Clone(ours.env), "ACE_HOME="+filepath.Join(dir, "home"), "XDG_CONFIG_HOME="+filepath.Join(dir, "config"))}
	old.run(b, old.ace, "init", "--yes", "--no-publish", "--relay", "https://relay.example")
	for _, args := range [][]string{{"version"}, {"identity", "show"}, {"inbox", "list"}, {"--help"}} {
		b.Run(strings.TrimLeft(args[0], "-"), func(b *testing.B) {
			var now, before []time.Duration
			for b.Loop() {
				before = append(before, old.run(b, old.ace, args...))
				now = append(now, ours.run(b, ours.ace, args...))
			}
			b.ReportMetric(micro(median(now)), "ours-µs")
			b.ReportMetric(micro(median(before)), "baseline-µs")
			b.ReportMetric(micro(median(now))/micro(median(before)), "ratio")
		})
	}
}
