package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// queueRows times the three pulls that relay, receive and settle a full outbox. It times
// the cryptography again in each round, because the speed of a shared machine drifts.
func queueRows(s *stage, o options, _ cryptoCost) []row {
	var old *stage
	if o.baseline != "" {
		old = newStage(s.ctx, o.baseline)
		defer s.closeOther(old)
	}
	var now, before, crypto []time.Duration
	for round := range o.rounds {
		if old != nil {
			old.loop(o.queued, "--no-attempt")
			before = append(before, drain(old, (round+1)*o.queued)/time.Duration(o.queued))
		}
		s.batch(o.queued, "--no-attempt")
		now = append(now, drain(s, (round+1)*o.queued)/time.Duration(o.queued))
		cost, err := measureCrypto()
		crypto, s.err = append(crypto, cost.delivery), cmp.Or(s.err, err)
	}
	rows := []row{timeRow("a message relayed, received and settled ÷ its cryptography", "≤ 1.5", now, crypto, median(crypto))}
	if old == nil {
		return rows
	}
	return append(rows, row{
		"queued messages relayed, received and settled a second ÷ baseline", "≥ 0.95",
		ratio(median(before), median(now)), rates(median(now), median(before)), median(now), median(crypto),
	})
}

// baselineSendRows alternates single sends of the two binaries. No upkeep is due.
func baselineSendRows(s *stage, o options, crypto cryptoCost) []row {
	if o.baseline == "" {
		return nil
	}
	old := newStage(s.ctx, o.baseline)
	defer s.closeOther(old)
	var took, cpu [2][]time.Duration
	for range o.singles {
		for i, side := range []*stage{s, old} {
			f := side.run("--as", "alice", "send", "bob", "hello")
			side.expect(f.out, "relayed", 1)
			took[i], cpu[i] = append(took[i], f.took), append(cpu[i], f.cpu)
		}
	}
	return []row{
		timeRow("one ace send with no upkeep due ÷ baseline", "≤ 1.05", took[0], took[1], crypto.send),
		timeRow("the same in CPU time", "-", cpu[0], cpu[1], crypto.send),
	}
}

func drain(s *stage, total int) (took time.Duration) {
	for _, name := range []string{"alice", "bob", "alice"} {
		took += s.run("--as", name, "pull").took
	}
	s.expect(s.run("--as", "alice", "outbox", "list", "--jq", ".[].state").out, "delivered", total)
	return took
}

// batchRows compares a batch with a shell loop, and with a batch ten times its size.
func batchRows(s *stage, o options, crypto cryptoCost) []row {
	perMessage := func(f finished, n int) time.Duration {
		s.expect(f.out, "relayed", n)
		return f.took / time.Duration(n)
	}
	var looped, batched []time.Duration
	var peaks []int64
	for range o.rounds {
		looped = append(looped, perMessage(s.loop(o.singles, ""), o.singles))
		f := s.batch(o.batch)
		batched, peaks = append(batched, perMessage(f, o.batch)), append(peaks, f.peakMemory)
	}
	f := s.batch(10 * o.batch)
	small, large, sizes := median(batched), perMessage(f, 10*o.batch), fmt.Sprintf("batch of %d ÷ of %d", 10*o.batch, o.batch)
	return []row{
		{"send --batch ÷ a shell loop of ace send", "≥ 15", ratio(median(looped), small), rates(small, median(looped)), small, crypto.send},
		{"time per message, " + sizes, "≤ 1.3", ratio(large, small), times(large, small), large, crypto.send},
		{"peak memory, " + sizes, "≤ 1.3", ratio(f.peakMemory, median(peaks)), fmt.Sprintf("%d MiB, %d MiB", f.peakMemory>>20, median(peaks)>>20), 0, 0},
	}
}

// singleRows times whole ace send processes.
func singleRows(s *stage, o options, crypto cryptoCost) []row {
	var version, send, versionCPU, sendCPU, alone, beside []time.Duration
	for range o.singles {
		v, f := s.run("version"), s.run("--as", "alice", "send", "bob", "hello")
		s.expect(f.out, "relayed", 1)
		version, send = append(version, v.took), append(send, f.took)
		versionCPU, sendCPU = append(versionCPU, v.cpu), append(sendCPU, f.cpu)
	}
	s.start("--as", "bob", "listen", "--json")
	waits := func() (took []time.Duration) {
		for range 1 + (o.singles+o.rounds-1)/o.rounds {
			took = append(took, s.run("--as", "alice", "send", "bob", "hello", "--wait").took)
		}
		return took[1:] // the first may overlap the start of a listener
	}
	for range o.rounds {
		alone = append(alone, waits()...)
		stop := s.start("--as", "alice", "listen", "--json")
		beside = append(beside, waits()...)
		stop()
	}
	return []row{
		timeRow("send --wait beside the sender's listener ÷ alone", "≤ 1.3", beside, alone, crypto.delivery),
		timeRow("one ace send ÷ ace version", "≤ 3.3", send, version, crypto.send),
		timeRow("the same in CPU time", "-", sendCPU, versionCPU, crypto.send),
	}
}

func timeRow(name, goal string, first, second []time.Duration, crypto time.Duration) row {
	a, b := median(first), median(second)
	return row{name, goal, ratio(a, b), times(a, b), a, crypto}
}

func median[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }

func ratio[T ~int64](a, b T) float64 { return float64(a) / float64(b) }

func millis(d time.Duration) string { return fmt.Sprintf("%.2f ms", ratio(d, time.Millisecond)) }

func times(a, b time.Duration) string { return millis(a) + ", " + millis(b) }

func rates(a, b time.Duration) string {
	return fmt.Sprintf("%.0f/s, %.0f/s", ratio(time.Second, a), ratio(time.Second, b))
}
