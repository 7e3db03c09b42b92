package custody

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/faultdisk"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// syncsPerAcceptance counts SQLite's syncs once the file exists.
func syncsPerAcceptance(t testing.TB, frames, size int) float64 {
	o, syncs := newOptions(t), 0
	defer faultdisk.Watch(filepath.Dir(o.Path), func(op faultdisk.Op) int32 {
		if op.Kind == faultdisk.Sync {
			syncs++
		}
		return faultdisk.OK
	})()
	s, _ := restore(t, o, startMS)
	defer s.Close()
	deposit(s, "creates the file", "ann")
	syncs = 0
	for i := range frames {
		want(t, "refusal", must(s.Deposit(candidate(fmt.Sprint(i), "ann", size), startMS)).Refusal, Refusal(""))
	}
	return float64(syncs) / float64(frames)
}

// BenchmarkAccept reports the syncs per accepted 50 KB frame, including
// evictions and SQLite's checkpoints. The target is 1.
func BenchmarkAccept(b *testing.B) {
	b.ReportMetric(syncsPerAcceptance(b, b.N, 50_000), "syncs/frame")
}

// BenchmarkRestore restores 512 and 5,120 records of 32 KB. Linear growth gives
// a ratio of 10.
func BenchmarkRestore(b *testing.B) {
	sizes := testsize.Bench([2]int{512, 5120}, [2]int{1, 10})
	var stores [2]Options
	for i, records := range sizes {
		stores[i] = newOptions(b)
		f := must(openFile(stores[i].Path, must(newSealer(stores[i].VaultKey, stores[i].Owner))))
		frame := make([]byte, 32_000)
		must(0, f.update(func() error {
			for n := range records {
				id := fmt.Sprint(n)
				must(0, f.insert(&Record{ID: id, MessageID: id, AcceptedAtMS: startMS, SignedAt: startMS / 1000}, frame))
			}
			return nil
		}))
		f.conn.Close()
	}
	var elapsed [2]time.Duration
	for b.Loop() {
		for i, o := range stores {
			start := time.Now()
			s, restored := restore(b, o, startMS)
			elapsed[i] += time.Since(start)
			want(b, "kept", restored.Kept, sizes[i])
			s.Close()
		}
	}
	b.ReportMetric(elapsed[0].Seconds()*1000/float64(b.N), "ms/512")
	b.ReportMetric(elapsed[1].Seconds()*1000/float64(b.N), "ms/5120")
	b.ReportMetric(float64(elapsed[1])/float64(elapsed[0]), "ratio")
}
