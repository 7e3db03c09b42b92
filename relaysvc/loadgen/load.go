package loadgen

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// MaxRecipients bounds the identities of one load.
const MaxRecipients = 1000

// Config configures a [Load]. A zero field has the default that its comment
// gives.
type Config struct {
	URL string // the relay's canonical public URL
	// Senders bounds the clients of later runs. Default: 1.
	Senders int
	// Recipients is the number of identities to register, up to MaxRecipients.
	// Default: 64. With only a few, their queues soon reach the relay's limit.
	Recipients int
	// Size is the bytes of a send's body, its permit included. Default: 14,000.
	Size int
	// Clock returns the time in Unix seconds. Default: the system clock.
	Clock func() int64
}

func (c *Config) check() error {
	setDefault(&c.Senders, 1)
	setDefault(&c.Recipients, 64)
	setDefault(&c.Size, 14_000)
	if c.Clock == nil {
		c.Clock = func() int64 { return time.Now().Unix() }
	}
	switch {
	case wire.CheckRelayURL(c.URL, wire.Development) != nil:
		return fault.New(fault.InvalidArgument, "%q is not the canonical URL of a relay", c.URL)
	case c.Senders < 1 || c.Senders > MaxClients:
		return fault.New(fault.InvalidArgument, "cannot use %d clients; the range is 1 to %d", c.Senders, MaxClients)
	case c.Recipients < 1 || c.Recipients > MaxRecipients:
		return fault.New(fault.InvalidArgument, "cannot use %d recipients; the range is 1 to %d", c.Recipients, MaxRecipients)
	case c.Size < 1 || c.Size > wire.MaxSendBodyBytes:
		return fault.New(fault.InvalidArgument, "cannot use a body of %d bytes; the range is 1 to %d", c.Size, wire.MaxSendBodyBytes)
	}
	return nil
}

func setDefault(field *int, value int) {
	if *field == 0 {
		*field = value
	}
}

// Load holds the recipients registered at a relay and the packets for them. It
// supports one run at a time.
type Load struct {
	target     target
	clock      func() int64
	recipients []*recipient
	senders    [][]*flow // the flows of each sender
	sent       atomic.Int64
}

// setupWorkers is the number of concurrent setup requests.
const setupWorkers = 8

// Open registers recipients at a relay and prepares their packets. If it fails,
// it unregisters them. Codes: invalid_argument, and those of 07#client-rules.
func Open(ctx context.Context, c Config) (*Load, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	t, err := newTarget(c.URL)
	if err != nil {
		return nil, err
	}
	l := &Load{target: t, clock: c.Clock, recipients: make([]*recipient, c.Recipients)}
	if err := l.prepare(ctx, c); err != nil {
		return nil, errors.Join(err, l.Close(context.WithoutCancel(ctx)))
	}
	return l, nil
}

func (l *Load) prepare(ctx context.Context, c Config) error {
	// Backdate by a few seconds, so that an immediate unregister has a later
	// timestamp (07#registration).
	now := c.Clock() - 5
	if err := l.makeRecipients(ctx, now); err != nil {
		return err
	}
	return l.makeFlows(ctx, c, now)
}

func (l *Load) makeRecipients(ctx context.Context, now int64) error {
	return each(ctx, len(l.recipients), func(ctx context.Context, i int) error {
		r, err := newRecipient(now)
		if err != nil {
			return err
		}
		l.recipients[i] = r
		return r.register(ctx, l.target.url, now)
	})
}

// makeFlows pairs senders and recipients evenly, so that each has at least one
// flow.
func (l *Load) makeFlows(ctx context.Context, c Config, now int64) error {
	names := make([]string, c.Senders)
	for i := range names {
		names[i] = wire.ACEID(suite.Hex256(suite.RandomBytes(32)))
	}
	flows := make([]*flow, max(c.Senders, c.Recipients))
	err := each(ctx, len(flows), func(_ context.Context, i int) (err error) {
		to := i % c.Recipients
		flows[i], err = newFlow(l.target, names[i%c.Senders], l.recipients[to], c.Size, now)
		if err == nil {
			flows[i].recipient = to
		}
		return err
	})
	l.senders = make([][]*flow, c.Senders)
	for i, flow := range flows {
		l.senders[i%c.Senders] = append(l.senders[i%c.Senders], flow)
	}
	return err
}

// closeTimeout limits Close. Each unregister deletes a whole queue.
const closeTimeout = 2 * time.Minute

// Close unregisters the recipients, which deletes their queues. It returns the
// first error, with a code of 07#client-rules.
func (l *Load) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	now := l.clock()
	failures := make([]error, len(l.recipients)+1)
	failures[len(l.recipients)] = each(ctx, len(l.recipients), func(ctx context.Context, i int) error {
		if r := l.recipients[i]; r != nil {
			failures[i] = r.unregister(ctx, l.target.url, now)
		}
		return nil // continue with the other recipients
	})
	for _, err := range failures {
		if err != nil {
			return err
		}
	}
	return nil
}

// BodySize returns the bytes of the body of one send.
func (l *Load) BodySize() int { return l.senders[0][0].bodySize() }

// each calls do for 0 to n-1 concurrently, until a call fails or ctx is done. It
// waits for running calls and returns the first error.
func each(ctx context.Context, n int, do func(context.Context, int) error) error {
	going, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var group sync.WaitGroup
	var next atomic.Int64
	for range min(setupWorkers, n) {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && going.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					fail(err)
				}
			}
		})
	}
	group.Wait()
	if err := context.Cause(going); fault.CodeOf(err) == "" {
		return fault.Wrap(fault.RelayUnavailable, err)
	}
	return context.Cause(going)
}
