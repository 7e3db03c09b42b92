package upload_test

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// delay copies src to dst, each read after the given time, and then closes both.
func delay(dst, src net.Conn, by time.Duration, buffers *sync.Pool) {
	type segment struct {
		buf *[64 << 10]byte
		n   int
		due time.Time
	}
	segments := make(chan segment, 1024)
	go func() {
		defer close(segments)
		for {
			buf := buffers.Get().(*[64 << 10]byte)
			n, err := src.Read(buf[:])
			if err != nil {
				return
			}
			segments <- segment{buf, n, time.Now().Add(by)}
		}
	}()
	for s := range segments {
		time.Sleep(time.Until(s.due))
		_, _ = dst.Write(s.buf[:s.n]) // the other direction notices a closed connection
		buffers.Put(s.buf)
	}
	dst.Close()
	src.Close()
}

// forward passes the connections of ln to address, with a round trip of the given time.
func forward(ln net.Listener, address string, roundTrip time.Duration) {
	buffers := &sync.Pool{New: func() any { return new([64 << 10]byte) }}
	for {
		near, err := ln.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", address)
		if err != nil {
			near.Close()
			continue
		}
		go delay(far, near, roundTrip/2, buffers)
		go delay(near, far, roundTrip/2, buffers)
	}
}

// BenchmarkTransfer uploads and downloads 256 MiB.
func BenchmarkTransfer(b *testing.B) {
	data := random(testsize.Bench(256<<20, 1<<20))
	for _, roundTrip := range []time.Duration{0, 40 * time.Millisecond} {
		b.Run(roundTrip.String(), func(b *testing.B) {
			var c relaysvc.Config
			ln := listen(b)
			if roundTrip > 0 {
				c.PublicURL = "http://" + ln.Addr().String()
			}
			r := startRelay(b, c)
			go forward(ln, r.address, roundTrip)
			alice := register(b, r.url)
			var up, down time.Duration
			for b.Loop() {
				id, start := upload.NewID(), time.Now()
				must(b, alice.put(b, id, data))
				stored := time.Now()
				body, err := alice.Get(b.Context(), r.url, id, 0, int64(len(data)))
				must(b, err)
				_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, make([]byte, 64<<10))
				must(b, err)
				must(b, body.Close())
				up, down = up+stored.Sub(start), down+time.Since(stored)
				must(b, alice.Release(b.Context(), r.url, id, now()))
			}
			megabytes := float64(b.N*len(data)) / 1e6
			b.ReportMetric(megabytes/up.Seconds(), "up-MB/s")
			b.ReportMetric(megabytes/down.Seconds(), "down-MB/s")
		})
	}
}
