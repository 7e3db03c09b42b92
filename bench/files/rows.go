package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// roles are the processes of a transfer.
var roles = []string{"send", "relay", "listen", "save"}

// speedRows alternates a transfer, its unavoidable work and the baseline's text.
func speedRows(ctx context.Context, o options) ([]row, error) {
	var took, cpu, floors, texts []time.Duration
	for range o.rounds {
		s := newStage(ctx, o.ace, 0)
		took = append(took, s.transfer(o.size))
		floor, err := measureFloor(o.size)
		if err := cmp.Or(s.close(), err); err != nil {
			return nil, err
		}
		var sum time.Duration
		for _, role := range roles {
			sum += s.used[role].cpu
		}
		cpu, floors = append(cpu, sum), append(floors, floor)
		if o.baseline != "" {
			text, err := sendAsText(ctx, o.baseline, o.text)
			if err != nil {
				return nil, err
			}
			texts = append(texts, text)
		}
	}
	rows := []row{{
		fmt.Sprintf("CPU time for %d MiB ÷ that of its encoding and cryptography", o.size), "≤ 2", ratio(median(cpu), median(floors)),
		fmt.Sprintf("%.2f s (in %.2f s), %.2f s", median(cpu).Seconds(), median(took).Seconds(), median(floors).Seconds()),
	}}
	if o.baseline != "" {
		now, before := rate(o.size, median(took)), rate(o.text, median(texts))
		rows = append(rows, row{"bytes a second ÷ Base64 text through --batch of the baseline", "≥ 3", now / before, fmt.Sprintf("%.1f MB/s, %.1f MB/s", now, before)})
	}
	return rows, nil
}

// sendAsText times random bytes as text messages. Each batch waits for its receipts, so
// that it fits the relay's queue.
func sendAsText(ctx context.Context, ace string, mebibytes int64) (time.Duration, error) {
	const chunkBytes, batchMebibytes = 32 << 10, 12 // a text has at most 65,536 characters
	s := newStage(ctx, ace, 0)
	content, chunk := random(), make([]byte, chunkBytes)
	var took time.Duration
	for left := mebibytes; left > 0; left -= batchMebibytes {
		lines := s.write("lines", func(w io.Writer) (err error) {
			for n := min(left, batchMebibytes) << 20; n > 0 && err == nil; n -= chunkBytes {
				content.Read(chunk)
				_, err = fmt.Fprintf(w, "{\"text\":%q}\n", base64.StdEncoding.EncodeToString(chunk))
			}
			return err
		})
		start := time.Now()
		s.run("send", s.send("--batch", lines)...)
		took += time.Since(start)
	}
	return took, s.close()
}

// memoryRows compares each process's peak for two sizes.
func memoryRows(ctx context.Context, o options) (rows []row, err error) {
	var used []map[string]usage
	for _, size := range []int64{o.large, o.small} {
		s := newStage(ctx, o.ace, 0)
		s.transfer(size)
		if err := s.close(); err != nil {
			return nil, err
		}
		used = append(used, s.used)
	}
	for _, role := range roles {
		large, small := used[0][role].peak, used[1][role].peak
		rows = append(rows, row{
			fmt.Sprintf("peak memory of %s, %d MiB ÷ %d MiB", role, o.large, o.small), "≤ 1.2, ≤ 128 MiB",
			ratio(large, small), fmt.Sprintf("%d MiB, %d MiB", large>>20, small>>20),
		})
	}
	return rows, nil
}

// textRows times texts alone, and while a file's parts are flowing to the same peer.
func textRows(ctx context.Context, o options) ([]row, error) {
	s := newStage(ctx, o.ace, 0)
	text := func() time.Duration {
		start := time.Now()
		s.run("", s.send("hello")...)
		return time.Since(start)
	}
	var alone, during []time.Duration
	for range 21 {
		alone = append(alone, text())
	}
	sender := s.command(s.send("--file", s.randomFile(o.size))...)
	exited := make(chan error, 1)
	go func() { exited <- sender.Run() }()
	for len(exited) == 0 && s.run("", "--as", "bob", "file", "list", "--jq", "any(.done > 0)") == "false" {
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
