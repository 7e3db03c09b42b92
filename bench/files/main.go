// Command files measures file transfers through the ace commands and a local relay with
// default limits. It prints each time as a ratio to another from the same run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"
)

// options are the binaries and sizes of a run. Sizes are in MiB.
type options struct {
	ace, baseline, croc, rows string
	size, large               int64
	rounds                    int
}

// row is one line of the report.
type row struct {
	name, goal string
	result     float64
	sides      string // the measurements behind it
}

func main() {
	var o options
	flag.StringVar(&o.ace, "ace", "./ace", "the binary to measure")
	flag.StringVar(&o.baseline, "baseline", "", "an earlier binary that sends files; without it, the row speed is omitted")
	flag.StringVar(&o.croc, "croc", "", "a croc binary; without it, the row croc is omitted. It needs Linux, unshare and ip")
	flag.StringVar(&o.rows, "rows", "wire,speed,croc,delay,memory,text", "the rows to measure")
	flag.Int64Var(&o.size, "size", 256, "MiB of the timed file")
	flag.Int64Var(&o.large, "large", 1024, "MiB of the file whose peak memory is measured")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds of the timed file")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "files:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if min(o.size, o.large, int64(o.rounds)) < 1 {
		return errors.New("every size must be at least 1")
	}
	if args := flag.Args(); len(args) == 4 && args[0] == crocChild {
		return runCroc(ctx, args[1], args[2], args[3])
	}
	measures := map[string]func(context.Context, options) ([]row, error){
		"wire": wireRows, "speed": speedRows, "croc": crocRows, "delay": delayRows, "memory": memoryRows, "text": textRows,
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "BENCHMARK\tRESULT\tGOAL\tMEASURED")
	for name := range strings.SplitSeq(o.rows, ",") {
		measure := measures[name]
		switch {
		case measure == nil:
			return fmt.Errorf("there is no row %q; see -help", name)
		case name == "croc" && o.croc == "", name == "speed" && o.baseline == "":
			continue
		}
		rows, err := measure(ctx, o)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if !(r.result > 0) || math.IsInf(r.result, 0) {
				return fmt.Errorf("a side of %q has not run: %s", r.name, r.sides)
			}
			fmt.Fprintf(w, "%s\t%.3g\t%s\t%s\n", r.name, r.result, r.goal, r.sides)
		}
	}
	return nil
}
