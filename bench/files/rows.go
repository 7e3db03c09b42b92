package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// roles are the processes of a transfer.
var roles = []string{"send", "relay", "listen", "save"}

// wireRows counts the bytes of all connections to the relay, including their HTTP headers.
func wireRows(ctx context.Context, o options) ([]row, error) {
	const recipients = 5
	size := min(20_000_000, o.size<<20)
	line := &proxy{}
	s := newStage(ctx, o.ace, line)
	source := s.randomFile(size)
	line.take()
	s.run("", s.send("--file", source)...)
	up, down := line.take()

	send := []string{"--as", "alice", "send", "--file", source, "--to", s.bob, "--wait", "--timeout", "5m"}
	for i := range recipients - 1 {
		send = append(send, "--to", s.addContact(fmt.Sprint("carol", i)))
	}
	line.take()
	s.run("", send...)
	upAll, _ := line.take()
	sides := func(a, b int64) string { return fmt.Sprintf("%d bytes, %d bytes", a, b) }
	return []row{
		{"bytes to the relay per byte of the file", "≤ 1.05", ratio(up, size), sides(up, size)},
		{"bytes from the relay per byte of the file", "≤ 1.05", ratio(down, size), sides(down, size)},
		{"bytes to the relay for five recipients ÷ for one", "≤ 1.1", ratio(upAll, up), sides(upAll, up)},
	}, s.close()
}

// timeInTurns times a transfer on each kind of stage in turn, and returns their median rates.
func timeInTurns(o options, stages ...func() *stage) (rates []float64, err error) {
	took := make([][]time.Duration, len(stages))
	for range o.rounds {
		for i, start := range stages {
			s := start()
			took[i] = append(took[i], s.transfer(o.size))
			if err := s.close(); err != nil {
				return nil, err
			}
		}
	}
	for _, times := range took {
		rates = append(rates, rate(o.size, median(times)))
	}
	return rates, nil
}

func rateRow(name, goal string, a, b float64) row {
	return row{name, goal, a / b, fmt.Sprintf("%.1f MB/s, %.1f MB/s", a, b)}
}

// speedRows compares a transfer with one by the baseline.
func speedRows(ctx context.Context, o options) ([]row, error) {
	rates, err := timeInTurns(o, func() *stage { return newStage(ctx, o.ace, nil) }, func() *stage { return newStage(ctx, o.baseline, nil) })
	if err != nil {
		return nil, err
	}
	return []row{rateRow("bytes a second ÷ the baseline", "", rates[0], rates[1])}, nil
}

// delayRows compares a transfer on loopback with one in which each side is a round trip away
// from the relay. The proxy needs CPU time too, so a third transfer uses it without a delay.
func delayRows(ctx context.Context, o options) ([]row, error) {
	rates, err := timeInTurns(o,
		func() *stage { return newStage(ctx, o.ace, &proxy{roundTrip: 40 * time.Millisecond}) },
		func() *stage { return newStage(ctx, o.ace, nil) },
		func() *stage { return newStage(ctx, o.ace, &proxy{}) })
	if err != nil {
		return nil, err
	}
	return []row{
		rateRow("bytes a second with a round trip of 40 ms ÷ loopback", "≥ 0.6", rates[0], rates[1]),
		rateRow("the same ÷ the proxy without a delay", "", rates[0], rates[2]),
	}, nil
}

// memoryRows reports each process's peak.
func memoryRows(ctx context.Context, o options) (rows []row, err error) {
	s := newStage(ctx, o.ace, nil)
	s.transfer(o.large)
	if err := s.close(); err != nil {
		return nil, err
	}
	for _, role := range roles {
		used := s.used[role]
		rows = append(rows, row{
			fmt.Sprintf("peak memory of %s for %d MiB, in MiB", role, o.large), "≤ 100",
			ratio(used.peak, 1<<20), fmt.Sprintf("%.1f s of CPU time", used.cpu.Seconds()),
		})
	}
	return rows, nil
}

// textRows times texts alone, and while a file is on its way to the same peer.
func textRows(ctx context.Context, o options) ([]row, error) {
	s := newStage(ctx, o.ace, nil)
	text := func() time.Duration {
		start := time.Now()
		s.run("", s.send("hello")...)
		return time.Since(start)
	}
	var alone, during []time.Duration
	for range 7 * o.rounds {
		alone = append(alone, text())
	}
	sender := s.command(s.send("--file", s.randomFile(o.size<<20))...)
	exited := make(chan error, 1)
	go func() { exited <- sender.Run() }()
	for len(exited) == 0 && s.run("", "--as", "alice", "file", "list", "--jq", "length > 0") == "false" {
		time.Sleep(20 * time.Millisecond)
	}
	for s.err == nil && len(exited) == 0 {
		if took := text(); len(exited) == 0 {
			during = append(during, took)
		}
	}
	s.record("send", sender, <-exited)
	if err := s.close(); err != nil || len(during) == 0 {
		return nil, cmp.Or(err, errors.New("the transfer ended before a text did; raise -size"))
	}
	a, b := median(during), median(alone)
	return []row{{
		"send --wait of a text during a transfer ÷ alone", "≤ 5", ratio(a, b),
		fmt.Sprintf("%d ms, %d ms (slowest of %d: %d ms)", a.Milliseconds(), b.Milliseconds(), len(during), slices.Max(during).Milliseconds()),
	}}, nil
}

func median[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }

func ratio[T ~int64](a, b T) float64 { return float64(a) / float64(b) }

// rate returns MB a second.
func rate(mebibytes int64, took time.Duration) float64 {
	return float64(mebibytes<<20) / 1e6 / took.Seconds()
}
