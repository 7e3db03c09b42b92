package main

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"sync"
	"time"
)

// roundTrip is the delay of the path to the relay in the delayed rows.
const roundTrip = 40 * time.Millisecond

// delayedRows counts the messages to one peer per round trip, for whole commands.
func delayedRows(s *stage, o options, crypto cryptoCost) []row {
	far := newStageWith(s.ctx, o.ace, (*stage).startDelayedRelay)
	defer s.closeOther(far)
	var sent, received []time.Duration
	for round := range o.rounds {
		f := far.batch(o.batch)
		far.expect(f.out, "relayed", o.batch)
		sent = append(sent, f.took/time.Duration(o.batch))
		received = append(received, far.run("--as", "bob", "pull").took/time.Duration(o.batch))
		far.run("--as", "alice", "pull")
		far.expect(far.run("--as", "alice", "outbox", "list", "--jq", ".[].state").out, "delivered", (round+1)*o.batch)
	}
	perTrip := func(name string, each time.Duration) row {
		return row{name: name + " per round trip of 40 ms", goal: "≥ 10", ratio: ratio(roundTrip, each), sides: times(roundTrip, each)}
	}
	return []row{perTrip("messages relayed", median(sent)), perTrip("messages received and confirmed", median(received))}
}

// startDelayedRelay starts a relay behind a proxy that delays each direction by half a
// round trip. The proxy limits no bandwidth, and does not delay the TCP handshake.
func (s *stage) startDelayedRelay() {
	var listeners [2]net.Listener
	for i := range listeners {
		if s.err == nil {
			listeners[i], s.err = net.Listen("tcp", "127.0.0.1:0")
		}
	}
	if s.err != nil {
		return
	}
	front, back := listeners[0], listeners[1].Addr().String()
	listeners[1].Close()
	var links sync.WaitGroup
	s.stops = append(s.stops, func() { front.Close(); links.Wait() })
	links.Go(func() {
		for {
			client, err := front.Accept()
			if err != nil {
				return
			}
			links.Go(func() { link(s.ctx, client, back) })
		}
	})
	s.start("relay", "serve", "--dev", "--data", filepath.Join(s.dir, "relay"), "--listen", back, "--public-url", "http://"+front.Addr().String())
}

// link connects a client to the relay until either side closes.
func link(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	relay, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	var directions sync.WaitGroup
	directions.Go(func() { copyLate(relay, client) })
	copyLate(client, relay)
	directions.Wait()
}

// copyLate copies each chunk half a round trip after it arrived, and then closes to.
func copyLate(to, from net.Conn) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 4096)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 256<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(roundTrip / 2)}
		}
	}()
	for c := range chunks {
		time.Sleep(time.Until(c.due))
		to.Write(c.data) // after a failure, the other direction closes from
	}
	to.Close()
}
