// Package inboxloop fetches an identity's entries from its relays, passes them to the
// receive pipeline and acknowledges them (07#inbox, 07#listen). [Pull], [Listen] and [Poll]
// run the same loop for each relay, and differ only in how it waits. Their caller holds the
// receive lock.
package inboxloop

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Config is what the loops work with.
type Config struct {
	Relays   []string // the current relays, the home relay first
	Store    *store.Store
	Client   *relayclient.Client
	Node     *delivery.Node
	Presence *presence.Service
	Clock    func() int64 // returns Unix seconds
	Heard    func()       // if not nil, called after each round of Poll
	// Sequential keeps a stream from being read while one of its events is handled.
	Sequential bool
}

// Observer gets what happens, in order and one call at a time. A pull calls only Result.
type Observer struct {
	Result     func(context.Context, delivery.Result) // after the result is stored
	Connected  func()                                 // a relay has started to work
	Connection func(Connection)                       // the overall state, or a refetch
	Relay      func(Connection)                       // the state of one of several relays
	Backlog    func(Backlog)                          // once, before the first page is processed
	Cursor     func(streamID string)                  // the home relay has accepted an acknowledgement
}

// Connection is the state of the connection to a relay.
type Connection struct {
	State     string
	InSeconds int64 // delay until the next try
	Reason    string
	Relay     string
}

// Values of Connection.State.
const (
	stateConnected    = "connected"
	stateReconnecting = "reconnecting"
	stateRefetching   = "refetching"
)

// Backlog describes the first page of a listener.
type Backlog struct {
	Cursor  string // the last stream ID that an earlier receiver stored, or ""
	Waiting int    // entries on the page
	More    bool   // more entries may be waiting
}

// receiver is one call of Pull, Listen or Poll. It runs a [loop] for each relay.
// The loops fetch concurrently and take turns in the receive pipeline.
type receiver struct {
	Config
	pipeline *delivery.Pipeline
	loops    []*loop // of the current relays, the home relay first
	oneShot  bool    // a pull, which reports no connection events
	on       Observer

	reporting turn // guards the fields below and the calls of on
	report    Report
	quota     int  // entries that may still be fetched; negative means all
	began     bool // the backlog has been reported
	connected bool // the overall state last reported
}

// turn is a mutex whose waiters count as blocked under testing/synctest. Its holder
// may call back into code that sleeps.
type turn chan struct{}

func (t turn) take() (release func()) {
	t <- struct{}{}
	return func() { <-t }
}

func newReceiver(c Config, on Observer) *receiver {
	return &receiver{Config: c, pipeline: c.Node.NewPipeline(), on: on, reporting: make(turn, 1), quota: -1}
}

// now reads the clock. Code: invalid_argument if the time is not a valid wire integer.
func (r *receiver) now() (int64, error) {
	now := r.Clock()
	return now, fault.Wrap(fault.InvalidArgument, wire.CheckTime(now))
}

// startLoops creates the loops of the current relays. The caller must call stop.
func (r *receiver) startLoops(ctx context.Context) (stop func()) {
	for _, relay := range r.Relays {
		r.loops = append(r.loops, r.newLoop(ctx, relay))
	}
	return func() {
		for _, l := range r.loops {
			l.reading.Stop()
		}
	}
}

// setConnection reports a loop's connection state, and the overall state that follows
// from it: connected while any relay is, and reconnecting once none is.
func (r *receiver) setConnection(l *loop, c Connection) {
	defer r.reporting.take()()
	up := c.State == stateConnected
	if r.oneShot || up && l.state == stateConnected {
		return
	}
	l.state, c.Relay = c.State, l.relay
	if up {
		l.ended = nil
		r.on.Connected()
	}
	if len(r.loops) > 1 {
		r.on.Relay(c)
	}
	if up && r.connected {
		return
	}
	for _, other := range r.loops {
		if !up && other.state != stateReconnecting {
			return
		}
	}
	r.connected = up
	r.on.Connection(c)
}

// notify calls f, which reports something that only listeners get.
func (r *receiver) notify(f func()) {
	if !r.oneShot {
		defer r.reporting.take()()
		f()
	}
}

// observer returns the function that reports the pipeline's results.
func (r *receiver) observer(ctx context.Context) func(delivery.Result) {
	return func(result delivery.Result) {
		defer r.reporting.take()()
		r.on.Result(ctx, result)
	}
}
