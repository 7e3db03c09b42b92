package relaysvc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// MaxChaosDelay limits [Chaos.Delay]. It is below the connection timeouts of
// clients and of the relay.
const MaxChaosDelay = 30 * time.Second

// Chaos configures the faults that a development relay injects for testing
// clients. It simulates a bad network, proxy or busy relay on sends, batches
// and streams. The relay's guarantees still hold: {"ok":true} means that the
// packet is queued durably.
//
// Drop, Dup and Error are probabilities.
type Chaos struct {
	// Drop breaks the connection. A send gets no response; half of the dropped
	// sends are processed first. A stream fails to open, or is cut before or in
	// the middle of an entry.
	Drop float64
	// Dup sends an entry of a stream twice.
	Dup float64
	// Error refuses a send or a stream with one of these, chosen at random: 429
	// rate_limited with Retry-After, 500 internal_error, or a proxy's 503 with
	// Retry-After.
	Error float64
	// Delay is the maximum random wait before a send is processed, before a stream
	// opens and before each of its entries.
	Delay time.Duration
	// Seed makes runs repeatable: with the same seed, the n-th send and the n-th
	// stream get the same faults.
	Seed uint64
}

// check validates the probabilities and the delay. Code: invalid_argument.
func (c *Chaos) check() error {
	for _, p := range []float64{c.Drop, c.Dup, c.Error} {
		if !(p >= 0 && p <= 1) { // also rejects NaN
			return fault.New(fault.InvalidArgument, "chaos: %v is not a probability from 0 to 1", p)
		}
	}
	if c.Delay < 0 || c.Delay > MaxChaosDelay {
		return fault.New(fault.InvalidArgument, "chaos: the delay is %s, but must be from 0 to %s", c.Delay, MaxChaosDelay)
	}
	return nil
}

// Sends and streams use separate random sequences, so neither affects the other.
const (
	diceOfSends = iota
	diceOfStreams
	diceKinds
)

// faults is the handler of a relay with chaos.
type faults struct {
	Chaos
	server         *Server
	sends, streams atomic.Uint64
}

func (f *faults) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method + " " + f.server.routePath(r) {
	case routeSend, routeBatch:
		f.send(w, r)
	case "GET /v1/listen":
		f.listen(w, r)
	default:
		f.server.serve(w, r)
	}
}

func (f *faults) send(w http.ResponseWriter, r *http.Request) {
	d := f.dice(diceOfSends, f.sends.Add(1))
	refused, dropped, late := d.hit(f.Error), d.hit(f.Drop), d.hit(0.5)
	f.pause(r.Context(), d)
	switch {
	case refused:
		f.refuse(w, r, d)
	case dropped && late:
		f.server.serve(&discardWriter{w}, r)
		f.trace(r, "dropped the answer")
		panic(http.ErrAbortHandler)
	case dropped:
		f.trace(r, "dropped the request")
		panic(http.ErrAbortHandler)
	default:
		f.server.serve(w, r)
	}
}

func (f *faults) listen(w http.ResponseWriter, r *http.Request) {
	d := f.dice(diceOfStreams, f.streams.Add(1))
	refused, dropped := d.hit(f.Error), d.hit(f.Drop)
	f.pause(r.Context(), d)
	switch {
	case refused:
		f.refuse(w, r, d)
		return
	case dropped:
		f.trace(r, "dropped the request")
		panic(http.ErrAbortHandler)
	}
	s := &faultyStream{ResponseWriter: w, faults: f, dice: d, ctx: r.Context()}
	f.server.serve(s, r)
	if s.cut {
		f.trace(r, "cut the stream")
		panic(http.ErrAbortHandler) // returning would end the stream cleanly
	}
}

func (f *faults) trace(r *http.Request, what string) {
	f.server.trace(r.Context(), Event{Kind: EventChaos, Detail: requestLine(r) + ": " + what})
}

// refuse writes a random error response.
func (f *faults) refuse(w http.ResponseWriter, r *http.Request, d dice) {
	if r.ContentLength != 0 {
		// A client that is still writing might not see the answer.
		f.server.setReadDeadline(w)
		_, _ = io.CopyN(io.Discard, r.Body, wire.MaxSendBodyBytes)
	}
	delay := int64(1 + d.IntN(3))
	switch d.IntN(3) {
	case 0:
		e := fault.New(relayapi.RateLimited, "chaos")
		e.RetryAfter = delay
		f.server.refuse(w, r, e)
	case 1:
		f.trace(r, "answered 500")
		f.server.write(w, http.StatusInternalServerError, relayapi.ErrorBody(relayapi.InternalError, ""))
	default:
		f.trace(r, "answered 503")
		w.Header().Set("Retry-After", strconv.FormatInt(delay, 10))
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// pause waits for a random part of Delay. It returns early if the client
// disconnects or the relay drains.
func (f *faults) pause(ctx context.Context, d dice) {
	wait := time.Duration(d.Float64() * float64(f.Delay))
	if wait == 0 {
		return
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-f.server.hub.drained:
	}
}

// dice is the random source of one send or stream. Values are drawn in a fixed
// order, whatever the probabilities are.
type dice struct{ *rand.Rand }

func (f *faults) dice(kind, n uint64) dice {
	return dice{rand.New(rand.NewPCG(f.Seed, n*diceKinds+kind))}
}

func (d dice) hit(probability float64) bool { return d.Float64() < probability }

// discardWriter discards a response.
type discardWriter struct{ http.ResponseWriter }

func (*discardWriter) WriteHeader(int)               {}
func (*discardWriter) Write(p []byte) (int, error)   { return len(p), nil }
func (m *discardWriter) Unwrap() http.ResponseWriter { return m.ResponseWriter }

// faultyStream injects faults into a stream. Write must be given whole frames.
type faultyStream struct {
	http.ResponseWriter
	faults *faults
	dice   dice
	ctx    context.Context
	cut    bool
}

var errCut = errors.New("chaos cut the stream")

func (s *faultyStream) Unwrap() http.ResponseWriter { return s.ResponseWriter }

var endOfFrame = []byte("\n\n")

func (s *faultyStream) Write(p []byte) (int, error) {
	for frame := range bytes.SplitAfterSeq(p, endOfFrame) {
		if err := s.frame(frame); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// frame writes one frame. Faults apply only to entries, the frames with an id.
func (s *faultyStream) frame(frame []byte) error {
	if s.cut {
		return errCut
	}
	if !bytes.HasPrefix(frame, []byte("id: ")) {
		_, err := s.ResponseWriter.Write(frame)
		return err
	}
	dropped, amid, twice := s.dice.hit(s.faults.Drop), s.dice.hit(0.5), s.dice.hit(s.faults.Dup)
	s.faults.pause(s.ctx, s.dice)
	switch {
	case dropped && amid:
		_, _ = s.ResponseWriter.Write(frame[:len(frame)/2])
		_ = http.NewResponseController(s.ResponseWriter).Flush()
		fallthrough
	case dropped:
		s.cut = true
		return errCut
	case twice:
		frame = append(frame[:len(frame):len(frame)], frame...)
	}
	_, err := s.ResponseWriter.Write(frame)
	return err
}
