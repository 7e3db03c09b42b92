package main

import (
	"cmp"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// proxy stands before the relay. It counts the bytes, and may delay them.
type proxy struct {
	roundTrip time.Duration
	up, down  atomic.Int64
}

// take returns the bytes to and from the relay since the last call.
func (p *proxy) take() (up, down int64) { return p.up.Swap(0), p.down.Swap(0) }

// startProxy starts a proxy and returns the arguments for the relay behind it.
func (s *stage) startProxy(p *proxy) []string {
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
			copies.Go(func() { copyDelayed(relay, client, p.roundTrip/2, &p.up) })
			copies.Go(func() { copyDelayed(client, relay, p.roundTrip/2, &p.down) })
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
func copyDelayed(dst, src net.Conn, delay time.Duration, count *atomic.Int64) {
	queue := make(chan segment, 256)
	go func() {
		defer close(queue)
		for {
			buffer := segments.Get().(*[256 << 10]byte)
			n, err := src.Read(buffer[:])
			if err != nil {
				return
			}
			count.Add(int64(n))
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
