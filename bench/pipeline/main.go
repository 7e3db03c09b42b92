// Command pipeline measures sending and receiving through the ace commands. It prints
// each result as a ratio of two measurements from the same run, beside the cost of the
// cryptography alone.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"
	"time"
)

// options are the binaries and sizes of a run.
type options struct {
	ace, baseline                  string
	rounds, queued, batch, singles int
}

// row is one line of the report.
type row struct {
	name, goal string
	ratio      float64
	sides      string        // the two measurements
	cost       time.Duration // the time per message of the first side, or 0
	crypto     time.Duration // the cryptography in cost
}

func main() {
	var o options
	flag.StringVar(&o.ace, "ace", "./ace", "the binary to measure")
	flag.StringVar(&o.baseline, "baseline", "", "an earlier binary; without it, the rows that compare with it are omitted")
	flag.IntVar(&o.rounds, "rounds", 5, "rounds of the queue and batch measurements")
	flag.IntVar(&o.queued, "queued", 600, "messages in the queue")
	flag.IntVar(&o.batch, "batch", 1000, "messages in the small batch; the large one has ten times as many")
	flag.IntVar(&o.singles, "singles", 101, "runs of each single command")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "pipeline:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if min(o.rounds, o.queued, o.batch, o.singles) < 1 {
		return errors.New("every size must be at least 1")
	}
	crypto, err := measureCrypto()
	if err != nil {
		return err
	}
	var rows []row
	for _, m := range []struct {
		name    string
		measure func(*stage, options, cryptoCost) []row
	}{
		{"a delayed path", delayedRows}, {"queued messages", queueRows}, {"batches", batchRows}, {"single sends", singleRows}, {"sends of both binaries", baselineSendRows},
	} {
		fmt.Fprintln(os.Stderr, "measuring", m.name)
		s := newStage(ctx, o.ace)
		rows = append(rows, m.measure(s, o, crypto)...)
		if err := s.close(); err != nil {
			return err
		}
	}
	for _, r := range rows {
		if !(r.ratio > 0) || math.IsInf(r.ratio, 0) {
			return fmt.Errorf("a side of %q has not run: %s", r.name, r.sides)
		}
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "BENCHMARK\tRATIO\tGOAL\tMEASURED\tCRYPTOGRAPHY\tTIME ÷ CRYPTOGRAPHY")
	for _, r := range rows {
		beside := "-\t-"
		if r.cost > 0 {
			beside = fmt.Sprintf("%s\t%.1f", millis(r.crypto), ratio(r.cost, r.crypto))
		}
		fmt.Fprintf(w, "%s\t%.2f\t%s\t%s\t%s\n", r.name, r.ratio, r.goal, r.sides, beside)
	}
	return w.Flush()
}
