package relaycmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc/loadgen"
)

// relayBench holds the flags that both benchmarks share.
type relayBench struct {
	app              *command.Invocation
	url              string
	mine             bool
	pid              int
	clients          int
	recipients, size int
	duration         time.Duration
	rate             float64
}

func newRelayBenchCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use: "bench", Short: "Measure a relay's throughput and latency",
		Long: `Generate load and measure a relay as its clients see it. Without --url, the
command starts a temporary relay and removes it afterwards.

The benchmark registers identities, fills their queues and unregisters them at
the end. Use it only on a relay that you operate.`,
	}, newRelayBenchSendCmd(a), newRelayBenchListenCmd(a))
}

func (o *relayBench) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.url, "url", "", "public `URL` of the relay (default: start a temporary relay)")
	f.BoolVar(&o.mine, "my-relay", false, "confirm that you operate the remote relay at --url")
	f.IntVar(&o.pid, "pid", 0, "`PID` of a local relay at --url, to measure its CPU and memory")
	f.IntVar(&o.size, "size", 14_000, "`BYTES` per send, including the permit")
	command.DurationVar(f, &o.duration, "duration", 10*time.Second, "`DURATION` of the measurement")
}

func newRelayBenchSendCmd(a *command.Invocation) *cobra.Command {
	o, count, warmup := relayBench{app: a}, int64(0), time.Duration(0)
	c := &cobra.Command{
		Use:   "send [flags]",
		Short: "Measure send throughput and latency",
		Long: `Send packets with permits. Each client waits for a response before its next
send. With --rate, sends follow a fixed schedule instead, and latency is
measured from the scheduled time.`,
		Example: `  ace relay bench send
  ace relay bench send --url http://127.0.0.1:8420 --clients 32`,
	}
	o.addFlags(c)
	f := c.Flags()
	f.IntVar(&o.clients, "clients", 8, "`NUMBER` of clients, each with its own connection")
	f.IntVar(&o.recipients, "recipients", 64, "`NUMBER` of recipients; each has a limited queue")
	f.Float64Var(&o.rate, "rate", 0, "total `SENDS` per second (default: unlimited)")
	f.Int64Var(&count, "count", 0, "stop after this `NUMBER` of sends")
	command.DurationVar(f, &warmup, "warmup", time.Second, "`DURATION` of the warm-up, which is not measured")
	return a.Leaf(c, 0, 0, []any{benchSendResult{}}, func(ctx context.Context, _ []string) error {
		return o.run(ctx, func(ctx context.Context, own bool, l *loadgen.Load) error {
			r, err := l.Send(ctx, loadgen.Pace{Clients: o.clients, Duration: o.duration, Warmup: warmup, Count: count, Rate: o.rate, PID: o.pid})
			if err != nil {
				return asUsage(err)
			}
			return o.report(newBenchSendResult(&o, own, l.BodySize(), r), r.Accepted, r.Errors)
		})
	})
}

func newRelayBenchListenCmd(a *command.Invocation) *cobra.Command {
	o, streams := relayBench{app: a}, 0
	c := &cobra.Command{
		Use:   "listen [flags]",
		Short: "Measure the latency and memory use of listen streams",
		Long: `Open listen streams, send packets to their recipients, and measure the time from
each send to its event. With --rate 0, the streams stay idle.`,
		Example: `  ace relay bench listen --streams 1000 --rate 200
  ace relay bench listen --streams 4000 --rate 0`,
	}
	o.addFlags(c)
	f := c.Flags()
	f.IntVar(&streams, "streams", 100, "`NUMBER` of streams")
	f.IntVar(&o.clients, "clients", 4, "`NUMBER` of sending clients")
	f.IntVar(&o.recipients, "recipients", 0, "`NUMBER` of recipients (default: one per 8 streams)")
	f.Float64Var(&o.rate, "rate", 100, "total `SENDS` per second")
	return a.Leaf(c, 0, 0, []any{benchListenResult{}}, func(ctx context.Context, _ []string) error {
		if o.recipients == 0 {
			o.recipients = min(max(1, streams/8), loadgen.MaxRecipients)
		}
		return o.run(ctx, func(ctx context.Context, own bool, l *loadgen.Load) error {
			r, err := l.Listen(ctx, loadgen.Listening{Streams: streams, Rate: o.rate, Duration: o.duration, PID: o.pid})
			if err != nil {
				return asUsage(err)
			}
			return o.report(newBenchListenResult(&o, own, r), int64(r.Streams), r.Errors)
		})
	})
}

// run sets up a load, calls do and always cleans up.
func (o *relayBench) run(ctx context.Context, do func(ctx context.Context, own bool, l *loadgen.Load) error) (err error) {
	o.app.IO.CatchSignals()
	ctx, cancel := o.app.GivenDeadline(ctx)
	defer cancel()
	if err := o.checkURL(); err != nil {
		return err
	}
	// loadgen would replace 0 with a default, and the result would show the wrong
	// value.
	if o.recipients == 0 || o.size == 0 {
		return apperr.Usagef("--recipients and --size must be at least 1")
	}
	own := o.url == ""
	if own {
		r, err := startThrowaway(ctx, o.app)
		if err != nil {
			return err
		}
		defer r.stop()
		o.url, o.pid = r.URL, r.PID
	}
	l, err := loadgen.Open(ctx, loadgen.Config{
		URL: o.url, Senders: o.clients, Recipients: o.recipients, Size: o.size, Clock: o.app.Now,
	})
	if err != nil {
		return asUsage(err)
	}
	if !own { // a temporary relay is deleted as a whole
		defer func() {
			if failed := l.Close(context.WithoutCancel(ctx)); failed != nil {
				err = errors.Join(err, fault.Wrapf(fault.CodeOf(failed), failed, "cannot unregister the benchmark's identities"))
			}
		}()
	}
	if err := do(ctx, own, l); err != nil {
		return err
	}
	return apperr.SetHint(context.Cause(ctx), "the printed results cover only the time before the interruption")
}

// checkURL refuses a remote relay unless --my-relay is set.
func (o *relayBench) checkURL() error {
	if o.app.Options.Relay != "" {
		return apperr.SetHint(apperr.Usagef("ace relay bench does not use --relay"), "pass --url URL, or omit both to use a temporary relay")
	}
	if o.url == "" {
		if o.pid != 0 || o.mine {
			return apperr.Usagef("--pid and --my-relay require --url")
		}
		return nil
	}
	relay, err := wire.NormalizeRelayURL(userinput.Trim(o.url))
	if err == nil {
		err = wire.CheckRelayURL(relay, wire.Development)
	}
	if err != nil {
		return apperr.Usagef("--url %q: %v", o.url, err)
	}
	o.url = relay
	u, err := url.Parse(relay)
	if err != nil {
		return apperr.Usagef("--url: %v", err)
	}
	if !o.mine && !wire.IsLoopbackName(u.Hostname()) {
		return apperr.SetHint(apperr.Usagef("%s is not on this machine, and a benchmark fills the relay's queues", relay), "if you operate that relay, add --my-relay")
	}
	return nil
}

// asUsage converts an out-of-range value to a usage error.
func asUsage(err error) error {
	var e *fault.Error
	if errors.As(err, &e) && e.Code == fault.InvalidArgument && e.Status == 0 {
		return apperr.Usagef("%v", err)
	}
	return err
}

// report prints the result. It fails if no operation succeeded.
func (o *relayBench) report(r view.Result, succeeded int64, failures []loadgen.ErrorCount) error {
	if err := o.app.Print(r); err != nil || succeeded > 0 {
		return err
	}
	return fault.New(fault.RelayUnavailable, "the relay accepted nothing: %s", showErrors(failures))
}

func showErrors(failures []loadgen.ErrorCount) string {
	if len(failures) == 0 {
		return "none"
	}
	var all []string
	for _, e := range failures {
		all = append(all, fmt.Sprintf("%d × %s", e.Count, termtext.Line(e.Code)))
	}
	return strings.Join(all, ", ")
}
