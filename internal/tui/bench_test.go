package tui

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// BenchmarkKeyPress measures the time from a key to the finished frame, in turns in
// three conversations: 20 messages, 20,000 messages, and one message of 1 MiB. Each
// has the same text, so the frames are alike. The keys scroll, select, jump and type.
// It reports ratios of medians, for all keys and for g and G alone.
func BenchmarkKeyPress(b *testing.B) {
	w := newWorld(b)
	names := []string{"short", "20000", "1MiB"}
	drivers, samples := map[string]driver{}, map[string][]float64{}
	for name, texts := range map[string][]string{
		"short": slices.Repeat([]string{report}, 20),
		"20000": slices.Repeat([]string{report}, testsize.Bench(20000, 20)),
		"1MiB":  {strings.Repeat(report+"\n\n", testsize.Bench(1<<20/len(report), 20))},
	} {
		identity := "a" + strings.ToLower(name)
		var messages []mailboxtest.Text
		for _, text := range texts {
			messages = append(messages, mailboxtest.Text{Peer: mailboxtest.Peer(0), Text: text})
		}
		w.join(identity).add(messages...)
		drivers[name] = w.open(Options{Identity: identity}).see("● live").resize(160, 50).press("enter")
	}
	keys := strings.Fields("j j j j ctrl+d ctrl+d J J K k k > < G ctrl+u k k g r a backspace esc")
	for b.Loop() {
		for _, name := range names {
			for _, key := range keys {
				d, msg := drivers[name], keyOf(key)
				start := time.Now()
				d.Update(msg)
				d.until("the key's result", func() bool { return !d.waiting() }).View()
				elapsed := float64(time.Since(start).Microseconds())
				if samples[name] = append(samples[name], elapsed); key == "g" || key == "G" {
					samples[name+"-jump"] = append(samples[name+"-jump"], elapsed)
				}
				d.settle()
			}
		}
	}
	median := func(name string) float64 { return slices.Sorted(slices.Values(samples[name]))[len(samples[name])/2] }
	b.ReportMetric(median("short"), "short-µs")
	for _, name := range names[1:] {
		b.ReportMetric(median(name)/median("short"), name+"-ratio")
		b.ReportMetric(median(name+"-jump")/median("short-jump"), name+"-jump-ratio")
	}
}
