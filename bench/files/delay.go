package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"time"
)

// delayRows alternates a transfer on loopback and one in which each side is a round trip
// away from the relay.
func delayRows(ctx context.Context, o options) ([]row, error) {
	const roundTrip = 40 * time.Millisecond
	var near, far []time.Duration
	for range o.rounds {
		s := newStage(ctx, o.ace, 0)
		near = append(near, s.transfer(o.size))
		err := s.close()
		s = newStage(ctx, o.ace, roundTrip)
		far = append(far, s.transfer(o.size))
		if err := cmp.Or(s.close(), err); err != nil {
			return nil, err
		}
	}
	a, b := rate(o.size, median(far)), rate(o.size, median(near))
	return []row{{"bytes a second with a round trip of 40 ms ÷ loopback", "≥ 0.6", a / b, fmt.Sprintf("%.1f MB/s, %.1f MB/s", a, b)}}, nil
}

// delayedRelay starts a proxy that adds a round trip. It returns the relay's arguments.
func (s *stage) delayedRelay(roundTrip time.Duration) []string {
	front, err := net.Listen("tcp", "127.0.0.1:0")
	if s.err = cmp.Or(s.err, err); err != nil {
		return nil
	}
	var copies sync.WaitGroup
	s.stops = append(s.stops, func() { front.Close(); copies.Wait() })
	spare, err := net.Listen("tcp", "127.0.0.1:0")
	if s.err = cmp.Or(s.err, err); err != nil {
		return nil
	}
	back := spare.Addr().String()
	spare.Close()
	copies.Go(func() {
		for {
			client, err := front.Accept()
			if err != nil {
				return
			}
			relay, err := net.Dial("tcp", back)
			if err != nil {
				client.Close()
				continue
			}
			copies.Go(func() { copyDelayed(relay, client, roundTrip/2) })
			copies.Go(func() { copyDelayed(client, relay, roundTrip/2) })
		}
	})
	return []string{"--listen", back, "--public-url", "http://" + front.Addr().String()}
}

// segment is data on its way through the proxy.
type segment struct {
	buffer *[256 << 10]byte
	size   int
	due    time.Time
}

var segments = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// copyDelayed copies until either side closes, and delays each byte. It does not limit
// the bandwidth.
func copyDelayed(dst, src net.Conn, delay time.Duration) {
	queue := make(chan segment, 256)
	go func() {
		defer close(queue)
		for {
			buffer := segments.Get().(*[256 << 10]byte)
			n, err := src.Read(buffer[:])
			if err != nil {
				return
			}
			queue <- segment{buffer, n, time.Now().Add(delay)}
		}
	}()
	defer dst.Close()
	for s := range queue {
		time.Sleep(time.Until(s.due))
		if _, err := dst.Write(s.buffer[:s.size]); err != nil {
			src.Close()
		}
		segments.Put(s.buffer)
	}
}
